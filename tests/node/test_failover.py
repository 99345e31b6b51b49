"""Replication and leader failover with three real node processes."""

from lms_desktop.school.people.people import list_people
from tests.node.processes import ProcessCluster
from tests.support.polling import until


def test_a_killed_leader_is_replaced_and_no_write_is_lost(three_nodes: ProcessCluster) -> None:
    for number, node in enumerate(three_nodes.machines):
        three_nodes.add_person(node, f"before{number}")
    leader = three_nodes.leader()
    survivor = next(node for node in three_nodes.machines if node is not leader)

    leader.kill()
    three_nodes.add_person(survivor, "after")
    assert three_nodes.leader() is not leader

    leader.start()
    three_nodes.wait_for_convergence(survivor.status.applied)
    until(lambda: leader.is_voter)
    for node in three_nodes.machines:
        usernames = {person.username for person in node.rows(list_people)}
        assert usernames >= {"before0", "before1", "before2", "after"}
