"""Who this machine is: its keys, incarnation, boot counter and boot nonce.

`machine.key` (JSON, readable by the node's account only) holds the secrets and is replaced durably at every
start with the boot counter raised. A disk image that lands on other hardware gets a new identity before it
speaks. A disk that is back in its own computer has its own again.
"""

import contextlib
import json
import logging
import os
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import psutil

from lms_desktop import files
from lms_desktop.node.errors import IdentityUnreadable
from lms_desktop.node.machine.folder import dated, replace_file
from lms_desktop.translation import N_
from lms_desktop.trust.genesis import FirstMachine
from lms_desktop.trust.primitives import CurveKeys, SigningKey, hash_, random_bytes

FILE = "machine.key"
_TRAIT = b"LMS/v1/hardware-trait\0"
_HARDWARE = b"LMS/v1/hardware\0"
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Identity:
    """One start of one machine. `incarnation` changes when its ledger is lost; `nonce` at every start."""

    signing: SigningKey
    curve: CurveKeys
    incarnation: bytes
    boot: int
    nonce: bytes
    traits: tuple[bytes, ...]
    """Hashes of what identifies the hardware (network cards), as at the making of the key."""
    confirmed: int = 0
    """The boot counter of its last start that most voters knew (`runs`); above `boot` after `catch_up`."""

    @property
    def next_boot(self) -> int:
        """The boot counter of the next start: above those that this disk has forgotten too."""
        return max(self.boot, self.confirmed) + 1

    @property
    def hardware(self) -> bytes:
        """32 bytes that stand for this hardware, told to the school at joining. A virtual machine has made-up
        addresses only, which then stand for it; where there are none, its key does."""
        return hash_(_HARDWARE, *(self.traits or _hashed(_cards()) or (self.signing.public,)))

    def facts(self, name: str = "", host: str = "", port: int = 0, files_port: int = 0) -> FirstMachine:
        """What the machine says of itself."""
        signing, curve = self.signing.public, self.curve.public
        return FirstMachine(signing, curve, name, host, port, files_port, self.incarnation, self.hardware)


def start(folder: Path, traits: tuple[bytes, ...] | None = None) -> Identity:
    """Load or make this machine's identity and count this start.

    `traits` default to those of this computer. Raises IdentityUnreadable when the file is damaged: a machine
    must not silently become another one.
    """
    here = hardware_traits() if traits is None else traits
    path = folder / FILE
    if path.exists():
        known = _read(path)
        if not known.traits or not here or set(known.traits) & set(here):
            return _write(path, replace(known, boot=known.next_boot))
        aside = _put_aside(path, "other-hardware")
        before = next((each for each, key in former(folder) if set(key.traits) & set(here)), None)
        if before is not None:
            _log.warning(
                "this disk is back in its own computer, whose machine key was kept as %s", before.name
            )
            files.replace(before, path)
            return start(folder, here)
        _log.warning(
            "this disk comes from another computer: new machine key made, old one kept as %s", aside.name
        )
    return _write(
        path,
        Identity(
            SigningKey(random_bytes(32)),
            CurveKeys(random_bytes(32)),
            random_bytes(16),
            1,
            random_bytes(16),
            here,
        ),
    )


def last_boot(folder: Path) -> int:
    """The number that `start` counted last on this disk; 0 before the first. Raises IdentityUnreadable."""
    path = folder / FILE
    return _read(path).boot if path.exists() else 0


def next_boot(folder: Path) -> int:
    """The number that `start` will count. Raises IdentityUnreadable."""
    path = folder / FILE
    return _read(path).next_boot if path.exists() else 1


def renew_incarnation(folder: Path, identity: Identity, *, above_boot: int = 0) -> Identity:
    """A new incarnation, durable on return: for a machine whose ledger is new or was set back, so that it
    votes for nothing old. `above_boot`: the highest boot counter that others know of it."""
    boot = max(identity.boot, above_boot)
    return _write(folder / FILE, replace(identity, incarnation=random_bytes(16), boot=boot, confirmed=boot))


def catch_up(folder: Path, identity: Identity, boot: int) -> None:
    """Let the next start come after that one, which others know of and this disk has forgotten."""
    _write(folder / FILE, replace(identity, confirmed=max(identity.boot, boot)))


def confirm(folder: Path, identity: Identity) -> None:
    """Note, durably on return, that most voters know this start. Raises OSError."""
    _write(folder / FILE, replace(identity, confirmed=identity.boot))


def give_up(folder: Path) -> None:
    """Put this machine's key aside, because another computer runs with it: the next start makes a new one."""
    aside = _put_aside(folder / FILE, "copied")
    _log.warning("another computer runs with this machine's key; it was kept as %s", aside.name)


def former(folder: Path) -> Iterator[tuple[Path, Identity]]:
    """The identities that were put aside in this folder, and where they lie, the latest first."""
    for path in sorted(folder.glob(f"{FILE}.*-*"), reverse=True):
        with contextlib.suppress(IdentityUnreadable):
            yield path, _read(path)


def _put_aside(path: Path, why: str) -> Path:
    aside = dated(path.with_name(f"{FILE}.{why}"))
    files.replace(path, aside)
    return aside


def hardware_traits() -> tuple[bytes, ...]:
    """Hashed addresses of the network cards, sorted; made-up (locally administered) addresses do not count.

    Several, of which one must match: a card may be added or changed without the machine becoming another one.
    """
    return _hashed(card for card in _cards() if not int(card[:2], 16) & 2)


def _cards() -> list[str]:
    """The addresses of the network cards, sorted."""
    cards = {
        address.address.replace("-", ":").lower()
        for addresses in psutil.net_if_addrs().values()
        for address in addresses
        if address.family == psutil.AF_LINK
    }
    return sorted(card for card in cards if len(card) == 17 and card.strip("0:"))


def _hashed(cards: Iterable[str]) -> tuple[bytes, ...]:
    return tuple(hash_(_TRAIT, card.encode("ascii")) for card in cards)


def _read(path: Path) -> Identity:
    if os.name == "posix" and stat.S_IMODE(path.stat().st_mode) & 0o077:
        _log.warning("%s could be read by other accounts; tightened to 0600", path)
        path.chmod(0o600)
    try:
        document = json.loads(files.read(path))
        if document["version"] != 1:
            raise ValueError(f"version {document['version']}")
        return Identity(
            signing=SigningKey(_hex(document["ed25519"], 32)),
            curve=CurveKeys(_hex(document["curve"], 32)),
            incarnation=_hex(document["incarnation"], 16),
            boot=int(document["boot"]),
            confirmed=int(document["confirmed"]),
            nonce=random_bytes(16),
            traits=tuple(_hex(trait, 32) for trait in document["hardware"]),
        )
    except (ValueError, KeyError, TypeError) as error:
        raise IdentityUnreadable(
            f"The key of this machine cannot be read ({error})",
            where=str(path),
            next_step=N_("Restore the file, or move it away and let the machine join the school again."),
        ) from error


def _hex(text: str, size: int) -> bytes:
    data = bytes.fromhex(text)
    if len(data) != size:
        raise ValueError(f"{len(data)} bytes where {size} belong")
    return data


def _write(path: Path, identity: Identity) -> Identity:
    document = {
        "version": 1,
        "ed25519": identity.signing.seed.hex(),
        "curve": identity.curve.seed.hex(),
        "incarnation": identity.incarnation.hex(),
        "boot": identity.boot,
        "confirmed": identity.confirmed,
        "hardware": [trait.hex() for trait in identity.traits],
    }
    replace_file(path, json.dumps(document, indent=1).encode("ascii"), 0o600)
    return identity
