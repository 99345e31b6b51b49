"""Alarms: their restrictions, translations and message parameters."""

import ast
import string
from pathlib import Path

import pytest

import lms_desktop
from lms_desktop.i18n import set_language
from lms_desktop.node.machine.alarms import AlarmRegistry, make_alarm
from lms_desktop.protocol.alarms import LEFT_OUT_ALARMS, Alarm, Capability
from lms_desktop.protocol.local import ActiveAlarm, NodeStatus, QuorumShortfall
from lms_desktop.wire import decode, encode

SOURCES = Path(lms_desktop.__file__).parent


def alarm_call_sites() -> list[tuple[Alarm, set[str | None], str]]:
    """Return the (alarm, parameter names, location) of each call that raises an alarm."""
    return [
        (Alarm[call.args[0].attr], {keyword.arg for keyword in call.keywords}, f"{path.name}:{call.lineno}")
        for path in SOURCES.glob("node/**/*.py")
        for call in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(call, ast.Call)
        and call.args
        and isinstance(call.args[0], ast.Attribute)
        and isinstance(call.args[0].value, ast.Name)
        and call.args[0].value.id == "Alarm"
        and (call.keywords or ast.unparse(call.func).endswith(".set"))
    ]


@pytest.mark.lint
def test_alarms_are_raised_with_the_parameters_of_their_messages() -> None:
    for alarm, values, location in alarm_call_sites():
        placeholders = {name for _, name, _, _ in string.Formatter().parse(alarm.message) if name}
        assert values == placeholders, f"{location}: {alarm}"


def test_every_alarm_has_a_remedy() -> None:
    assert not [alarm for alarm in Alarm if not alarm.message or not alarm.remedy]


def test_clearing_an_alarm_lifts_its_restrictions() -> None:
    alarms = AlarmRegistry()
    alarms.set(Alarm.CLOCK_SKEW, minutes=2)
    alarms.set(Alarm.VOTERS_SPLIT, machines="2, 3", index=9)
    assert [duty for duty in Capability if alarms.allows(duty)] == [
        Capability.REPORT_DIVERGENCE,
    ]
    alarms.clear(Alarm.VOTERS_SPLIT)
    assert [duty for duty in Capability if not alarms.allows(duty)] == [Capability.LEAD]
    alarms.clear(Alarm.CLOCK_SKEW)
    assert not alarms
    assert all(map(alarms.allows, Capability))


def test_alarm_is_translated_by_the_receiver() -> None:
    alarm = decode(ActiveAlarm, encode(make_alarm(Alarm.STATE_DIVERGED, index=96)))
    assert "at log entry 96" in alarm.message
    try:
        set_language("fr")
        assert "à l’entrée 96" in alarm.message
        assert "lms-desktop admin repair" in alarm.remedy
    finally:
        set_language("en")


def test_unknown_alarm_decodes_as_newer_version() -> None:
    assert decode(ActiveAlarm, encode(("of next year", (("count", "3"),)))).alarm is Alarm.UNKNOWN


@pytest.mark.parametrize("lost", [False, True])
def test_rebuild_is_not_advised_after_a_majority_rollback(lost: bool) -> None:
    alarms = AlarmRegistry()
    alarms.set(Alarm.STATE_DIVERGED, index=7)
    if lost:
        alarms.set(Alarm.MAJORITY_ROLLBACK, machine="C", index=19)
    status = NodeStatus("voter", None, 1, 9, 9, b"", b"", 0, False, tuple(alarms))
    assert ("admin repair" in status.alarm_text) is not lost


def stalled_status(*alarms: Alarm) -> NodeStatus:
    active = tuple(make_alarm(alarm, index=7, reason="damage", machines="2", machine="C") for alarm in alarms)
    return NodeStatus(
        "voter", None, 1, 9, 9, b"", b"", 0, False, active, quorum_shortfall=QuorumShortfall(0, ())
    )


@pytest.mark.parametrize("alarm", Alarm)
def test_only_a_node_that_applies_the_schools_entries_promises_to_sync(alarm: Alarm) -> None:
    promises_to_sync = "will sync later" in stalled_status(alarm).offline_message
    assert promises_to_sync == (Capability.APPLY not in alarm.disables and alarm not in LEFT_OUT_ALARMS)


def test_halted_node_is_cut_off_unless_the_whole_school_is_affected() -> None:
    assert stalled_status(Alarm.HALTED).is_cut_off
    assert stalled_status(Alarm.STATE_DIVERGED).is_cut_off
    assert not stalled_status(Alarm.VOTERS_SPLIT).is_cut_off
    assert not stalled_status(Alarm.STATE_DIVERGED, Alarm.MAJORITY_ROLLBACK).is_cut_off
