"""Carries forward the files that a backup drive has and the computer has lost.

Rotation deletes the parts that no remaining index lists, and a computer cannot decrypt its backups to see
what they hold. Every index therefore says which parts each file needs. If the ledger refers to a file that
the computer lacks, the new index takes over those parts. An erased file is not referred to, so it expires.
"""

from collections.abc import Iterable, Mapping

from lms_desktop.backup.format import BackedUpFile, BackupIndex, BackupPart, PartKind


class FileTable:
    """Collects the `files` and `carried` fields of a new index.

    Attributes:
        lacking: The names of the files that the computer could not supply in full.
        carried: The parts taken over from earlier backups, in order.
    """

    def __init__(self) -> None:
        self.lacking: set[bytes] = set()
        self.carried: dict[BackupPart, None] = {}
        self._parts_of: dict[bytes, list[BackupPart]] = {}
        self._with_manifest: set[bytes] = set()

    def add(self, name: bytes, parts: list[BackupPart], *, is_complete: bool) -> None:
        """Record the parts that hold a file's manifest and its available chunks."""
        self._parts_of[name] = parts
        if not is_complete:
            self.lacking.add(name)
            self._with_manifest.add(name)

    def carry_from(self, earlier: BackupIndex, own: Mapping[bytes, BackupPart]) -> None:
        """Take over what an earlier backup has of the lacking files. `own` has the new parts by name.

        The signer need not be trusted: it is often a lost computer that has since been removed. A false part
        cannot displace a true one, because every version is kept.
        """
        earlier_parts = earlier.all_parts
        for file in earlier.files:
            if file.name not in self.lacking:
                continue
            parts = dict.fromkeys(self._parts_of.get(file.name, ()))
            for position in file.parts:
                part = earlier_parts[position]
                if part.name in own:
                    parts[own[part.name]] = None
                elif part.kind is PartKind.CHUNK or file.name not in self._with_manifest:
                    parts[part] = None
                    self.carried[part] = None
            self._parts_of[file.name] = list(parts)

    def rows(self, own: Iterable[BackupPart]) -> list[BackedUpFile]:
        """Return the files, given the index's own parts in order."""
        positions = {part: position for position, part in enumerate((*own, *self.carried))}
        return [
            BackedUpFile(name, tuple(positions[part] for part in parts))
            for name, parts in self._parts_of.items()
        ]
