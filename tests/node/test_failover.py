"""Replication and leader failover with three real node processes."""

from lms_desktop.school.people import PersonRow
from tests.node.processes import Lab, until


def test_a_killed_leader_is_replaced_and_no_write_is_lost(three: Lab) -> None:
    for number, node in enumerate(three.machines):
        three.add_person(node, f"before{number}")
    leader = three.leader()
    survivor = next(node for node in three.machines if node is not leader)

    leader.kill()
    three.add_person(survivor, "after")
    assert three.leader() is not leader

    leader.start()
    three.agree(survivor.status.applied)
    until(lambda: leader.votes)
    for node in three.machines:
        usernames = {person.login for person in node.rows(PersonRow, "people")}
        assert usernames >= {"before0", "before1", "before2", "after"}
