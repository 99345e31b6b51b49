"""What the tests derive from passphrases.

Argon2id takes most of a second of a core, by design. Most tests are not about it: there a plain hash of the
same passphrase and salt makes the key. Whoever opens keys that were made so must use it as well; a program of
the product cannot.
"""

from __future__ import annotations

import functools

from lms_desktop.trust import keyring
from lms_desktop.trust.derive import derive_in_child
from lms_desktop.trust.primitives import KdfParams, hash_

derive_once = functools.lru_cache(maxsize=1024)(derive_in_child)
"""The real thing; the same passphrase and salt are derived once in a process."""


def derive_quickly(passphrase: bytes, salt: bytes, params: KdfParams) -> bytes:
    """A key of the right form, at once."""
    params.check()
    return hash_(b"tests", salt, passphrase)


def use(derive: keyring.Derive) -> None:
    """Substitute `derive` for the Argon2id subprocess. The product deliberately has no such setting."""
    vars(keyring)["derive_in_child"] = derive


def in_use() -> str:
    """Return which derivation is in use: "quick" or "argon2"."""
    return "quick" if vars(keyring)["derive_in_child"] is derive_quickly else "argon2"
