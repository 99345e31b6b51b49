"""Join tokens, machine roles and retirement."""

from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.school.machines import machines
from lms_desktop.school.machines.machines import MachineAddress, MachineUpdate, TokenAdd, TokenRevoke
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import people
from tests.school.world import ADMIN, DAY, MACHINE_A, World, seed, signing_key_for


def _update(machine: int, **changes: Any) -> MachineUpdate:
    return replace(MachineUpdate(machine, None, None, None, False), **changes)


def test_token_use_limit_is_enforced(world: World) -> None:
    token = world.add_token(uses=2)
    b, c = world.add_machine(token, "B"), world.add_machine(token, "C")
    assert [row.machine for row in machines.list_machines(world.db)] == [MACHINE_A, b, c]
    assert world.reject(token, world.make_join(token, "D")) is Outcome.TOKEN_EXHAUSTED
    (row,) = machines.list_tokens(world.db)
    assert (row.uses, row.used) == (2, 2)


def test_expired_or_revoked_token_admits_nobody(world: World) -> None:
    token = world.add_token(ttl_ms=2 * 60_000)
    world.add_machine(token, "B")
    world.now += DAY
    assert world.reject(token, world.make_join(token, "C")) is Outcome.TOKEN_EXPIRED
    other = world.add_token("Lab 2")
    world.accept(ADMIN, TokenRevoke(other))
    assert world.reject(other, world.make_join(other, "C")) is Outcome.TOKEN_REVOKED
    assert [row.active for row in machines.list_tokens(world.db)] == [False, True]


def test_already_expired_token_cannot_be_created(world: World) -> None:
    late = TokenAdd("Late", signing_key_for("Late").public, seed("Late curve"), 1, world.now)
    assert world.reject(ADMIN, late) is Outcome.TOKEN_EXPIRED


def test_revoking_unknown_token_is_rejected(world: World) -> None:
    assert world.reject(ADMIN, TokenRevoke(MACHINE_A)) is Outcome.UNKNOWN_TOKEN


@pytest.mark.parametrize("field", ["signing", "curve"])
def test_token_and_machine_keys_must_be_unique(world: World, field: str) -> None:
    token = world.add_token()
    world.add_machine(token, "B")
    keys = {"signing": signing_key_for("B").public, "curve": seed("B curve")}
    used: dict[str, Any] = {field: keys[field]}
    fresh = TokenAdd("New", signing_key_for("New").public, seed("New curve"), 1, world.now + DAY)
    assert world.reject(ADMIN, replace(fresh, **used)) is Outcome.KEY_TAKEN
    join = world.make_join(token, "C")
    info = replace(join.info, **{f"{field}_public": keys[field]})
    assert world.reject(token, replace(join, info=info)) is Outcome.KEY_TAKEN


def test_join_requires_proof_of_possession(world: World) -> None:
    token = world.add_token()
    join = world.make_join(token, "B")
    for changed in (
        replace(join.info, signing_public=signing_key_for("X").public),
        replace(join.info, hardware=seed("other hardware")),
        replace(join.info, incarnation=bytes(15) + b"\1"),
    ):
        assert world.reject(token, replace(join, info=changed)) is Outcome.BAD_KEY_PROOF


def test_first_three_machines_become_storage_nodes(world: World) -> None:
    token = world.add_token()
    joined = [MACHINE_A] + [world.add_machine(token, name) for name in "BCDE"]
    assert machines.storage_node_ids(world.db) == joined[:3]


def test_administrator_can_rename_and_assign_roles(world: World) -> None:
    token = world.add_token()
    b, c, d, e = (world.add_machine(token, name) for name in "BCDE")
    world.accept(ADMIN, _update(e, storage_node=True, name="Library", gpu_host=True))
    world.accept(ADMIN, _update(b, storage_node=False))
    assert machines.storage_node_ids(world.db) == [MACHINE_A, c, e]
    row = next(row for row in machines.list_machines(world.db) if row.machine == e)
    assert (row.name, row.gpu_host, row.storage_node) == ("Library", True, True)
    world.accept(ADMIN, _update(e))
    assert row in machines.list_machines(world.db)
    assert d not in machines.storage_node_ids(world.db)


def test_retired_machine_loses_roles_but_keeps_key_record(world: World) -> None:
    b = world.add_machine(world.add_token(), "B")
    world.accept(ADMIN, _update(b, retire=True))
    assert machines.storage_node_ids(world.db) == [MACHINE_A]
    address = MachineAddress("10.0.0.7", 6001, 6002, bytes(16))
    assert world.reject(b, address) is Outcome.MACHINE_RETIRED
    assert world.reject(ADMIN, _update(b, storage_node=True)) is Outcome.MACHINE_RETIRED
    assert [row.public for row in people.list_signing_keys(world.db, b)] == [signing_key_for("B").public]


def test_last_storage_node_cannot_be_removed(world: World) -> None:
    assert world.reject(ADMIN, _update(MACHINE_A, storage_node=False)) is Outcome.LAST_STORAGE_NODE
    assert world.reject(ADMIN, _update(MACHINE_A, retire=True)) is Outcome.LAST_STORAGE_NODE


def test_updating_unknown_machine_is_rejected(world: World) -> None:
    assert world.reject(ADMIN, _update(ADMIN, storage_node=True)) is Outcome.UNKNOWN_MACHINE


def test_machine_can_report_new_address(world: World) -> None:
    world.accept(MACHINE_A, MachineAddress("lab-a.local", 6001, 6002, bytes(15) + b"\1"))
    (row,) = machines.list_machines(world.db)
    assert (row.host, row.port, row.files_port) == ("lab-a.local", 6001, 6002)
    assert row.incarnation == bytes(15) + b"\1"


def test_the_choice_of_a_model_lasts_as_long_as_the_gpu_host_role(world: World) -> None:
    def choose(**changes: Any) -> bool | None:
        world.accept(ADMIN, _update(MACHINE_A, **changes))
        return machines.host_gets_model(world.db, MACHINE_A)

    assert choose(gpu_host=True, gets_model=True) is True
    assert choose(name="Library") is True
    assert choose(gpu_host=True, gets_model=False) is False
    assert choose(gpu_host=False, gets_model=True) is None
    assert choose(gpu_host=True) is None
