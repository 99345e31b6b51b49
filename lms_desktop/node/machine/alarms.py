"""The alarms that stand on this machine, which every room of its node raises, clears and heeds."""

import logging
from collections.abc import Iterator

from lms_desktop.protocol.alarms import Alarm, Duty
from lms_desktop.protocol.local import RaisedAlarm

_log = logging.getLogger(__name__)


class Alarms:
    """Iterates over those that stand, the oldest first."""

    def __init__(self) -> None:
        self._raised: dict[Alarm, RaisedAlarm] = {}

    def set(self, alarm: Alarm, **values: str | int) -> None:
        """It stands from now on, with these values in its words."""
        if alarm not in self._raised:
            # Names and reasons may tell of people, numbers do not.
            numbers = {name: value for name, value in values.items() if isinstance(value, int)}
            _log.warning("alarm: %s %s", alarm.value, numbers or "")
        self._raised[alarm] = raised(alarm, **values)

    def clear(self, alarm: Alarm) -> None:
        """It stands no more, if it did."""
        if self._raised.pop(alarm, None) is not None:
            _log.info("alarm over: %s", alarm.value)

    def allow(self, duty: Duty) -> bool:
        """Whether none of them forbids this."""
        return not self._raised or not any(duty in alarm.forbids for alarm in self._raised)

    def __contains__(self, alarm: Alarm) -> bool:
        return alarm in self._raised

    def __getitem__(self, alarm: Alarm) -> RaisedAlarm:
        return self._raised[alarm]

    def __iter__(self) -> Iterator[RaisedAlarm]:
        return iter(tuple(self._raised.values()))

    def __len__(self) -> int:
        return len(self._raised)


def raised(alarm: Alarm, **values: str | int) -> RaisedAlarm:
    """An alarm as it is told."""
    return RaisedAlarm(alarm, tuple((name, str(value)) for name, value in values.items()))
