"""Argon2id key derivation in a subprocess.

Run as `python -m lms_desktop.trust.kdf_subprocess`, or `lms-desktop derive` in a frozen build. Derivation
needs 269 MB, so a subprocess keeps the app small and its threads responsive. The request is passed on stdin,
never in arguments or the environment. The 32-byte key is written to stdout. Exit status 1 means that the
request was rejected.
"""

import subprocess
import sys

from lms_desktop.errors import UserFacingError, translatable
from lms_desktop.system.subprocesses import run_subprocess
from lms_desktop.trust.primitives import KEY_BYTES, KdfParams, derive_key
from lms_desktop.wire import DEFAULT_MAX_BYTES, InvalidDataError, Record, decode, encode

TIMEOUT_S = 60.0


class DeriveRequest(Record):
    """The request that the subprocess reads from stdin."""

    passphrase: bytes
    salt: bytes
    memory_kib: int
    passes: int


class KeyDerivationError(UserFacingError, InvalidDataError):
    """The subprocess returned no key, because it was killed, ran out of memory or could not start."""


def kdf_command_line() -> list[str]:
    """Return the command line that starts the key derivation subprocess."""
    if getattr(sys, "frozen", False):
        return [sys.executable, "derive"]
    return [sys.executable, "-P", "-m", "lms_desktop.trust.kdf_subprocess"]


def derive_key_in_subprocess(passphrase: bytes, salt: bytes, params: KdfParams) -> bytes:
    """Derive a 32-byte Argon2id key in a subprocess.

    Blocks for about half a second, so call it from a worker thread.

    Raises:
        KdfParamsError: The cost is out of range. No subprocess is started.
        KeyDerivationError: The subprocess failed or timed out.
    """
    params.validate()
    request = encode(DeriveRequest(passphrase, salt, params.memory_kib, params.passes))
    try:
        process = run_subprocess(kdf_command_line(), timeout_s=TIMEOUT_S, request=request)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise KeyDerivationError(
            translatable("The passphrase could not be checked: {reason}. Try again.", reason=error)
        ) from error
    if process.returncode != 0 or len(process.stdout) != KEY_BYTES:
        raise KeyDerivationError(
            translatable(
                "Checking your passphrase needs about 300 MB of free memory. Close other programs"
                " and try again."
            )
        )
    return process.stdout


def main() -> int:
    """Serve one request from stdin and return the exit status."""
    try:
        request = decode(DeriveRequest, sys.stdin.buffer.read(DEFAULT_MAX_BYTES + 1))
        params = KdfParams(request.memory_kib, request.passes)
        sys.stdout.buffer.write(derive_key(request.passphrase, request.salt, params))
        return 0
    except InvalidDataError, MemoryError, RuntimeError:
        pass  # the parent reports the error; never print anything about a passphrase
    return 1


if __name__ == "__main__":
    sys.exit(main())
