"""Guest machines, whose disks are reset at boot and whose membership lasts one day."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.lifecycle import next_rules_version
from lms_desktop.school.machines.machines import (
    GuestTokenAdd,
    MachineAddress,
    MachineJoin,
    MachineRegistration,
    MachineUpdate,
    TokenRevoke,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.trust.statements import (
    join_statement,
)
from tests.school.first_week import add_guest_room
from tests.school.world import ADMIN, DAY, MACHINE_A, NEXT_RULES_VERSION, World, seed, signing_key_for


def join(world: World, token: int, name: str, hardware_name: str) -> MachineJoin:
    """Build the join command of a freshly reset machine: new keys on the same hardware."""
    key, curve, hardware = signing_key_for(name), seed(name + " curve"), seed(hardware_name)
    facts = MachineRegistration(key.public, curve, name, "10.0.0.9", 5501, 5502, bytes(16), hardware)
    return MachineJoin(facts, join_statement(world.genesis.cluster_id, token, facts).sign(key))


def active(world: World) -> list[str]:
    """The names of the machines that are not retired."""
    return [row.name for row in machines.list_machines(world.db) if row.active]


@pytest.mark.parametrize("release", ["new image", "revoked"])
def test_guest_room_holds_back_an_upgrade_after_its_guests_have_expired(world: World, release: str) -> None:
    token = add_guest_room(world)
    world.accept(token, join(world, token, "Friday", "PC"))
    world.now += 2 * DAY
    world.accept(MACHINE_A, MachineAddress("10.0.0.9", 1, 2, bytes(16), NEXT_RULES_VERSION))
    assert next_rules_version(world.db, world.now) is None
    if release == "revoked":
        world.accept(ADMIN, TokenRevoke(token))
    else:
        command = join(world, token, "Monday", "PC")
        world.accept(token, replace(command, info=replace(command.info, rules=NEXT_RULES_VERSION)))
    assert next_rules_version(world.db, world.now) == NEXT_RULES_VERSION


def test_guests_never_become_storage_nodes(world: World) -> None:
    token = add_guest_room(world)
    for number in range(4):
        world.accept(token, join(world, token, f"PC {number}", f"hardware {number}"))
    guests = [row for row in machines.list_machines(world.db) if row.is_guest]
    assert len(guests) == 4
    assert {(row.storage_node, row.room, row.token) for row in guests} == {(False, token, token)}
    assert guests[-1].expires == world.now + DAY
    (row,) = machines.list_tokens(world.db)
    assert (row.is_guest_token, row.uses, row.used) == (True, None, 4)
    provisioning = world.add_token()
    machine = world.add_machine(provisioning, "B")
    assert machines.list_machines(world.db)[-1].machine == machine
    assert machines.list_machines(world.db)[-1].storage_node, "guests do not count among the first three"
    assert not machines.list_tokens(world.db)[0].is_guest_token


def test_active_guests_per_token_are_limited(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_GUESTS", 2)
    token, other = add_guest_room(world), add_guest_room(world, "Room 2")
    world.accept(token, join(world, token, "PC 1", "hardware 1"))
    world.accept(token, join(world, token, "PC 2", "hardware 2"))
    assert world.reject(token, join(world, token, "PC 3", "hardware 3")) is Outcome.TOKEN_EXHAUSTED
    world.accept(token, join(world, token, "PC 2 again", "hardware 2"))
    world.accept(other, join(world, other, "PC 3", "hardware 3"))
    world.now += DAY
    world.accept(token, join(world, token, "PC 4", "hardware 4"))


def test_reset_guest_replaces_its_previous_identity(world: World) -> None:
    token, other = add_guest_room(world), add_guest_room(world, "Room 2")
    world.accept(token, join(world, token, "PC 1", "hardware 1"))
    world.accept(other, join(world, other, "Elsewhere", "hardware 1"))
    previous = machines.list_machines(world.db)[1].machine
    applied = world.apply(token, join(world, token, "PC 1 again", "hardware 1"))
    _, storage_node, retired = applied.result.effects
    assert storage_node is False
    assert retired == (previous,)
    assert active(world) == ["A", "Elsewhere", "PC 1 again"]
    assert len(machines.list_machines(world.db)) == len(machines.list_machine_identities(world.db, ())) == 3
    identity = machines.MachineIdentityRow(previous, "PC 1", signing_key_for("PC 1").public, False)
    assert identity in machines.list_machine_identities(world.db, (previous,))
    machines.require_known_machine(world.db, previous)  # Its queued work is still accepted.


def test_joining_retires_expired_guests(world: World) -> None:
    token, other = add_guest_room(world), add_guest_room(world, "Room 2")
    world.accept(token, join(world, token, "PC 1", "hardware 1"))
    world.accept(token, join(world, token, "PC 2", "hardware 2"))
    world.now += DAY - 120_000  # the first guest expires at the next command, the second a minute later
    world.accept(other, join(world, other, "PC 3", "hardware 3"))
    assert active(world) == ["A", "PC 2", "PC 3"]
    world.accept(token, join(world, token, "PC 4", "hardware 4"))
    assert active(world) == ["A", "PC 3", "PC 4"]


def test_expired_guest_cannot_send_commands(world: World) -> None:
    token = add_guest_room(world)
    guest = world.add_machine(token, "PC 1")
    world.accept(guest, MachineAddress("10.0.0.4", 5501, 5502, bytes(16)))
    world.now += DAY
    moved = MachineAddress("10.0.0.5", 5501, 5502, bytes(16))
    assert world.reject(guest, moved) is Outcome.MACHINE_RETIRED


@pytest.mark.parametrize(("storage_node", "gpu_host"), [(True, None), (None, True)])
def test_guest_can_be_renamed_or_retired_but_not_given_a_role(
    world: World, storage_node: bool | None, gpu_host: bool | None
) -> None:
    guest = world.add_machine(add_guest_room(world), "PC 1")
    assert (
        world.reject(ADMIN, MachineUpdate(guest, None, storage_node, gpu_host, False))
        is Outcome.GUEST_MACHINE
    )
    world.accept(ADMIN, MachineUpdate(guest, "By the door", False, False, False))
    world.accept(ADMIN, MachineUpdate(guest, None, None, None, True))
    assert active(world) == ["A"]


def test_revoked_expired_or_duplicate_guest_token_is_rejected(world: World) -> None:
    token, other = add_guest_room(world), add_guest_room(world, "Room 2", ttl_ms=DAY)
    world.accept(ADMIN, TokenRevoke(token))
    assert world.reject(token, join(world, token, "S", "s")) is Outcome.TOKEN_REVOKED
    world.now += DAY
    assert world.reject(other, join(world, other, "S", "s")) is Outcome.TOKEN_EXPIRED
    past = GuestTokenAdd("Old", signing_key_for("Old").public, seed("Old curve"), world.now)
    assert world.reject(ADMIN, past) is Outcome.TOKEN_EXPIRED
    taken = GuestTokenAdd("Twice", signing_key_for("Room 1").public, seed("x"), world.now + DAY)
    assert world.reject(ADMIN, taken) is Outcome.KEY_TAKEN


def test_joining_deletes_removed_guests_but_not_removed_machines(world: World) -> None:
    token = add_guest_room(world)
    removed = world.add_machine(token, "PC 1"), world.add_machine(world.add_token(), "B")
    for machine in removed:
        world.accept(ADMIN, MachineUpdate(machine, None, None, None, True))
    world.accept(token, join(world, token, "PC 2", "hardware 2"))
    assert [row.name for row in machines.list_machines(world.db)] == ["A", "B", "PC 2"]
    assert "PC 1" in [row.name for row in machines.list_machine_identities(world.db, removed)]
