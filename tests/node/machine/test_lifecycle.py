"""Only the listed lifecycle transitions are allowed."""

import asyncio

import pytest

from lms_desktop.node.machine.lifecycle import InvalidMachineStateError, Lifecycle, MachineState
from tests.support.async_tests import async_test

TRANSITIONS = {
    MachineState.FRESH: "joining, member, guest, left behind, rebuilding",
    MachineState.JOINING: "member, guest, rebuilding",
    MachineState.MEMBER: "left behind, removed, rebuilding",
    MachineState.GUEST: "left behind, rebuilding",
    MachineState.LEFT_BEHIND: "removed, rebuilding",
    MachineState.REMOVED: "rebuilding",
    MachineState.REBUILDING: "",
}


@pytest.mark.parametrize("before", MachineState, ids=lambda state: state.value)
def test_only_listed_transitions_are_allowed(before: MachineState) -> None:
    for after in MachineState:
        lifecycle = Lifecycle(before)
        if after is before or after.value in TRANSITIONS[before].split(", "):
            lifecycle.transition_to(after)
            assert lifecycle.state is after
        else:
            with pytest.raises(InvalidMachineStateError) as caught:
                lifecycle.transition_to(after)
            assert caught.value.message == str(before.message), "the error must describe the current state"
            assert lifecycle.state is before


@async_test
async def test_requesting_a_restart_ends_the_lifecycle() -> None:
    lifecycle = Lifecycle(MachineState.MEMBER)
    lifecycle.restart()
    assert lifecycle.state is MachineState.REBUILDING
    async with asyncio.timeout(60):
        await lifecycle.wait_for_stop()
