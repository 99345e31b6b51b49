"""Gives a program the host's time zone. WASI's C library knows only UTC."""

import datetime
import functools
import importlib
import json
import logging
import math
import re
import sys
import time
import types
from typing import NamedTuple

from wit_world import call

ZONE_STEP_S = 900
"""Clocks change only at a multiple of this."""
DAY_S = 86_400
utc_strftime = time.strftime
utc_asctime = time.asctime


class Zone(NamedTuple):
    offset_s: int
    is_dst: int
    name: str


@functools.lru_cache(1_024)
def ask_zone(step: int) -> Zone:
    return Zone(*json.loads(call("zone", str(step * ZONE_STEP_S))))


def zone_at(seconds: float) -> Zone:
    return ask_zone(int(seconds // ZONE_STEP_S))


def localtime(seconds: float | None = None) -> time.struct_time:
    seconds = math.floor(time.time() if seconds is None else seconds)
    zone = zone_at(seconds)
    return time.struct_time(
        (*time.gmtime(seconds + zone.offset_s)[:8], zone.is_dst, zone.name, zone.offset_s)
    )


def mktime(moment: tuple[int, ...]) -> float:
    years, month = divmod(moment[1] - 1, 12)  # Programs add to a month and let it overflow.
    first_day = datetime.datetime(moment[0] + years, month + 1, 1, tzinfo=datetime.UTC)
    day, hour, minute, second = moment[2:6]
    wall_s = first_day.timestamp() + (day - 1) * DAY_S + hour * 3_600 + minute * 60 + second
    zones = [zone_at(wall_s - DAY_S), zone_at(wall_s + DAY_S)]
    fitting = [zone for zone in zones if zone_at(wall_s - zone.offset_s) == zone] or zones
    zone = next((zone for zone in fitting if zone.is_dst == moment[8]), fitting[0])
    return wall_s - zone.offset_s


def strftime(layout: str, moment: tuple[int, ...] | None = None) -> str:
    moment = localtime() if moment is None else moment

    def expand(directive: re.Match[str]) -> str:
        offset_s = getattr(moment, "tm_gmtoff", None)
        if directive[0] == "%%" or offset_s is None:
            return directive[0]
        if directive[0] == "%Z":
            return moment.tm_zone or ""
        hours, minutes = divmod(abs(offset_s) // 60, 60)
        return f"{'-' if offset_s < 0 else '+'}{hours:02}{minutes:02}"

    return utc_strftime(re.sub("%[%zZ]", expand, layout), moment)


def asctime(moment: tuple[int, ...] | None = None) -> str:
    return utc_asctime(localtime() if moment is None else moment)


def ctime(seconds: float | None = None) -> str:
    return utc_asctime(localtime(seconds))


class DatetimeFinder:
    """Provides `datetime` from its Python version, because the C version would not call our `localtime`."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> object:
        if name != "datetime" or importlib.machinery.PathFinder.find_spec(name):
            return None
        return importlib.util.spec_from_loader(name, self)

    def create_module(self, _spec: object) -> None:
        return None

    def exec_module(self, module: types.ModuleType) -> None:
        source = importlib.import_module("_pydatetime")
        module.__all__ = source.__all__
        for name in source.__all__:
            value = getattr(source, name)
            if isinstance(value, type):
                value.__module__ = "datetime"
            setattr(module, name, value)


def install() -> None:
    seconds = time.time()
    standard, daylight = sorted((zone_at(seconds), zone_at(seconds + 182 * DAY_S)))
    if standard.offset_s == daylight.offset_s == 0:
        return
    time.timezone = -standard.offset_s
    time.altzone = -daylight.offset_s
    time.daylight = int(standard != daylight)
    time.tzname = standard.name, daylight.name
    for function in (localtime, mktime, strftime, asctime, ctime):
        setattr(time, function.__name__, staticmethod(function))  # Like a built-in, it must not bind.
    logging.Formatter.converter = time.localtime
    for name in ("datetime", "calendar", "_strptime"):  # They hold the C version's classes.
        sys.modules.pop(name, None)
    sys.meta_path.insert(0, DatetimeFinder())
