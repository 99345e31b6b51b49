"""Checks that the CPU can run the installed Qt and numpy, without importing either.

Their x86-64 wheels need SSE4.2 and POPCNT (x86-64-v2) since PySide6 6.10 and numpy 2.4. On an older CPU, such
as a Core 2, the process ends while Qt loads, before the app could show anything.
"""

import ctypes
import re
import sys
from typing import Final

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _

FIRST_VERSIONS_WITH_SSE42: Final = {"PySide6-Essentials": (6, 10), "numpy": (2, 4)}
_REQUIRED_ECX_BITS: Final = {"SSSE3": 9, "SSE4.1": 19, "SSE4.2": 20, "POPCNT": 23}
"""Feature flags in register ECX of CPUID leaf 1 (Intel Software Developer's Manual, volume 2)."""
_ACTIVE_ECX: Final = 6
"""The position of that register's usable flags in glibc's `struct cpuid_feature` (<sys/platform/x86.h>)."""
_PF_SSE4_2_INSTRUCTIONS_AVAILABLE: Final = 38
_FIRST_WINDOWS_BUILD_WITH_SSE42_QUERY: Final = 19041


def is_supported() -> bool:
    """Return whether the installed Qt and numpy can run on this CPU."""
    return not missing_features() or not _libraries_need_sse42()


def unsupported_cpu_error() -> UserFacingError:
    """Return the error that says what this CPU lacks and what to do."""
    return UserFacingError(
        _("This computer's processor is too old for LMS Desktop: it does not support {features}.").format(
            features=", ".join(missing_features())
        ),
        hint=_(
            "Use a computer with an Intel Core i3, i5 or i7, an AMD FX, or a later processor. To keep this "
            "one, follow “Install on an older processor” in the guide “Run from source”."
        ),
    )


def missing_features() -> list[str]:
    """Return the names of the required x86 instruction sets that the CPU lacks. Empty if that is unknown."""
    if sys.platform == "win32":
        can_tell = sys.getwindowsversion().build >= _FIRST_WINDOWS_BUILD_WITH_SSE42_QUERY
        is_present = ctypes.windll.kernel32.IsProcessorFeaturePresent(_PF_SSE4_2_INSTRUCTIONS_AVAILABLE)
        return ["SSE4.2"] if can_tell and not is_present else []
    # Under emulation, /proc/cpuinfo describes the host. glibc has executed CPUID itself.
    get_leaf = getattr(ctypes.CDLL(None), "__x86_get_cpuid_feature_leaf", None)
    if get_leaf is None:  # not x86, or not glibc
        return []
    get_leaf.restype = ctypes.POINTER(ctypes.c_uint32)
    flags = get_leaf(0)[_ACTIVE_ECX]
    return [name for name, bit in _REQUIRED_ECX_BITS.items() if not flags & (1 << bit)]


def _libraries_need_sse42() -> bool:
    if getattr(sys, "frozen", False):
        return True
    from importlib.metadata import PackageNotFoundError, version  # slow to import, and rarely needed

    for package, first_version in FIRST_VERSIONS_WITH_SSE42.items():
        try:
            installed = tuple(map(int, re.findall(r"\d+", version(package))))
        except PackageNotFoundError:  # A distribution's own build supports all of its CPUs.
            continue
        if installed >= first_version:
            return True
    return False
