"""Checks that the CPU can run the installed Qt and numpy, without importing either.

Their x86-64 wheels need SSE4.2 and POPCNT (x86-64-v2). On an older CPU, such as a Core 2, the process ends
while Qt loads, before the app could show anything.
"""

import ctypes
import sys
from typing import Final

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _

_REQUIRED_ECX_BITS: Final = {"SSSE3": 9, "SSE4.1": 19, "SSE4.2": 20, "POPCNT": 23}
"""Feature flags in register ECX of CPUID leaf 1 (Intel Software Developer's Manual, volume 2)."""
_ACTIVE_ECX: Final = 6
"""The position of that register's usable flags in glibc's `struct cpuid_feature` (<sys/platform/x86.h>)."""
_PF_SSE4_2_INSTRUCTIONS_AVAILABLE: Final = 38
_FIRST_WINDOWS_BUILD_WITH_SSE42_QUERY: Final = 19041


def unsupported_cpu_error() -> UserFacingError:
    """Return the error that says what this CPU lacks and what to do."""
    return UserFacingError(
        _("This computer's processor is too old for LMS Desktop: it does not support {features}.").format(
            features=", ".join(missing_features())
        ),
        hint=_("Use a computer with an Intel Core i3, i5 or i7, an AMD FX, or a later processor."),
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
