"""The active alarms of this machine, shared by all components of the node."""

import logging
from collections.abc import Iterator

from lms_desktop.errors import Text, as_text
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.protocol.local import ActiveAlarm

_log = logging.getLogger(__name__)


class AlarmRegistry:
    """The set of active alarms. Iteration yields the oldest first."""

    def __init__(self) -> None:
        self._active: dict[Alarm, ActiveAlarm] = {}

    def set(self, alarm: Alarm, **values: Text | int) -> None:
        """Raise or update an alarm. `values` fill the placeholders in its message."""
        if alarm not in self._active:
            # Log only numbers, because strings may contain personal data.
            numbers = {name: value for name, value in values.items() if isinstance(value, int)}
            _log.warning("alarm raised: %s %s", alarm.value, numbers or "")
        self._active[alarm] = make_alarm(alarm, **values)

    def clear(self, alarm: Alarm) -> None:
        """Clear an alarm if it is active."""
        if self._active.pop(alarm, None) is not None:
            _log.info("alarm cleared: %s", alarm.value)

    def set_if(self, condition: bool, alarm: Alarm, **values: Text | int) -> None:
        """Raise or update an alarm if `condition` holds, and otherwise clear it."""
        if condition:
            self.set(alarm, **values)
        else:
            self.clear(alarm)

    def allows(self, duty: Capability) -> bool:
        """Return True unless an active alarm forbids `duty`."""
        return not self._active or not any(duty in alarm.disables for alarm in self._active)

    def __contains__(self, alarm: Alarm) -> bool:
        return alarm in self._active

    def __getitem__(self, alarm: Alarm) -> ActiveAlarm:
        return self._active[alarm]

    def __iter__(self) -> Iterator[ActiveAlarm]:
        return iter(tuple(self._active.values()))

    def __len__(self) -> int:
        return len(self._active)


def make_alarm(alarm: Alarm, **values: Text | int) -> ActiveAlarm:
    """Build the wire representation of an alarm."""
    return ActiveAlarm(alarm, tuple((name, as_text(value)) for name, value in values.items()))
