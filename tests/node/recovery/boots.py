"""The identity and boot number of the machine whose boots the tests report."""

from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.trust.primitives import CurveKeys, SigningKey

ME, BOOT = 1, 7
LATER_NONCE = bytes([9]) * 16
IDENTITY = MachineIdentity(SigningKey(bytes(32)), CurveKeys(bytes(32)), bytes(16), BOOT, bytes(16), ())
