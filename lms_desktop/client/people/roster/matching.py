"""Match roster entries with existing accounts, and generate usernames for the others."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from enum import Enum, auto
from itertools import chain, count, product

from lms_desktop.client.cohorts.cohorts import titles_by_member
from lms_desktop.client.people.names import fold_name
from lms_desktop.client.people.roster.rows import RosterEntry, strip_leading_zeros
from lms_desktop.client.people.roster.year_classes import YearClasses
from lms_desktop.i18n import _
from lms_desktop.school.people.people import ROSTER_HASH_BYTES, AccountRow, Role
from lms_desktop.text.folding import is_word_character
from lms_desktop.trust.hashes import hash_roster_identifier

_MAX_STEM_LENGTH = 40
_FIRST_SERIAL = 9001


def identifier_hash(cluster_id: bytes, identifier: str) -> bytes:
    """Return what is stored in place of an email address or external ID. Empty text gives empty bytes."""
    return hash_roster_identifier(cluster_id, identifier)[:ROSTER_HASH_BYTES] if identifier else b""


def _words(name: str) -> tuple[str, ...]:
    return tuple(fold_name(name).replace(",", " ").split())


class UsernameSource(Enum):
    """Where a new account's username comes from."""

    FILE = auto()
    NAME_OR_EMAIL = auto()
    STUDENT_NUMBER = auto()
    SERIAL_NUMBER = auto()


class UsernameGenerator:
    """Derives unused usernames from an email address or a name ("mia.larsen", "mia.larsen2").

    A name in another script gets the student number, or else a serial number. Any keyboard has digits.
    """

    def __init__(self, taken: Collection[str], student_numbers: Collection[str]) -> None:
        self._taken = set(map(strip_leading_zeros, taken))
        self._suffixes: defaultdict[str, count[int]] = defaultdict(lambda: count(2))
        reserved = {strip_leading_zeros(username_stem(number)) for number in student_numbers}
        self._serials = (number for number in map(str, count(_FIRST_SERIAL)) if number not in reserved)

    def generate(self, entry: RosterEntry) -> tuple[str, UsernameSource]:
        """Reserve and return a username."""
        stem = username_stem(entry.email.rpartition("@")[0]) or username_stem(entry.name)
        if stem:
            candidates = chain([stem], (f"{stem}{number}" for number in self._suffixes[stem]))
            return self._reserve(candidates), UsernameSource.NAME_OR_EMAIL
        if username := self._reserve([username_stem(entry.student_number)]):
            return username, UsernameSource.STUDENT_NUMBER
        return self._reserve(self._serials), UsernameSource.SERIAL_NUMBER

    def _reserve(self, candidates: Iterable[str]) -> str:
        """Take the first candidate that is free, or return ""."""
        username = next((name for name in candidates if strip_leading_zeros(name) not in self._taken), "")
        self._taken.add(strip_leading_zeros(username))
        return username


def username_stem(text: str) -> str:
    """Return the text in the characters of a username, or "" if that would lose most of it."""
    folded = fold_name(text)
    parts = re.findall("[a-z0-9][a-z0-9_-]*", folded)
    if 2 * sum(map(len, parts)) <= sum(map(is_word_character, folded)):
        return ""
    return ".".join(parts)[:_MAX_STEM_LENGTH]


class AccountMatcher:
    """Finds accounts by username, then external ID, then email address, then name.

    A wrong match would give one person another's work. IDs from two systems can collide and siblings can
    share an address, so the name has to agree in part too. `covered` are the classes that the file names.
    With `regroups`, whole classes change, so the file may really be next year's.
    """

    def __init__(
        self,
        cluster_id: bytes,
        accounts: Sequence[AccountRow],
        default_role: Role | None,
        year: YearClasses,
        covered: Collection[str],
        *,
        regroups: bool,
    ) -> None:
        self._regroups = regroups
        self._year = year
        self._covered = set(covered)
        self._classes = titles_by_member(year.cohorts)
        self._cluster_id = cluster_id
        self._default_role = default_role
        self._index: defaultdict[object, list[AccountRow]] = defaultdict(list)
        for account in accounts:
            keys = {
                strip_leading_zeros(account.username),
                account.id_hash,
                account.email_hash,
                _words(account.name),
            }
            for key in filter(None, keys):
                self._index[key].append(account)

    def match(self, entries: Sequence[RosterEntry]) -> dict[int, AccountRow]:
        """Return the accounts by line number, and set `problem` on entries that are ambiguous."""
        matches: dict[int, AccountRow] = {}
        finders = (self._by_username, self._by_id, self._by_email, self._by_name)
        for only_certain, find in product((True, False), finders):
            claimed = {account.person for account in matches.values()}
            candidates = []
            for entry in _unmatched(entries, matches):
                accounts = [account for account in find(entry) if account.person not in claimed]
                if only_certain:
                    accounts = [account for account in accounts if self.is_certain(entry, account)]
                candidates.append((entry, accounts))
            matches |= _match_unambiguous(candidates)
        for entry in _unmatched(entries, matches):
            if owners := self._username_owners(entry):
                entry.problem = _("the username {username} belongs to {name}").format(
                    username=owners[0].username, name=owners[0].name
                )
        return matches

    def is_certain(self, entry: RosterEntry, account: AccountRow) -> bool:
        """Return whether a match needs no confirmation.

        Schools reuse usernames and addresses, so only an ID vouches for a new name.
        """
        same_id = self._agrees(entry.external_id, account.id_hash)
        same_email = self._agrees(entry.email, account.email_hash)
        if _words(entry.name) != _words(account.name):
            return bool(same_id) and _share_first_name(entry, account) and same_email is not False
        if same_id is not None:
            return same_id
        if same_email is not None:
            return same_email
        return account.active and (account.role is not Role.STUDENT or self._fits_classes(entry, account))

    def _fits_classes(self, entry: RosterEntry, account: AccountRow) -> bool:
        """Return whether a row without an ID puts a student where she is expected, unlike a namesake's."""
        classes = set(self._classes[account.person])
        has_username = account in self._username_owners(entry)
        if not classes:
            is_leaver = account.person in self._year.promoted
            return not is_leaver and (has_username or account.person not in self._year.earlier_members)
        is_class_absent = bool(entry.classes) and classes.isdisjoint(self._covered)
        if is_class_absent and account.person in self._year.promoted and not self._regroups:
            return False  # Her class may have left, although it was moved up, as in a school with one level.
        if has_username or classes.issuperset(entry.classes):
            return True
        if self._regroups:  # A newcomer to 7A can have the name of someone who is leaving 12A.
            return False
        if classes.intersection(entry.classes):
            return True
        # During the year, someone whom the file moves between two of its classes is the same student.
        return self._year.has_started and not classes.isdisjoint(self._covered)

    def shares_identifier(self, entry: RosterEntry, account: AccountRow) -> bool:
        """Return whether a row has an account's username, ID or email address, and not just its name."""
        return any(account in find(entry) for find in (self._by_username, self._by_id, self._by_email))

    def is_username_taken(self, entry: RosterEntry) -> bool:
        """Return whether any account has the entry's username."""
        return bool(self._username_owners(entry))

    def _username_owners(self, entry: RosterEntry) -> list[AccountRow]:
        return self._index[strip_leading_zeros(entry.username)]

    def _agrees(self, identifier: str, stored: bytes) -> bool | None:
        return self._hash(identifier) == stored if identifier and stored else None

    def possible_accounts(self, entry: RosterEntry) -> set[int]:
        """Return the IDs of everyone whom an invalid row might mean."""
        keys = (
            strip_leading_zeros(entry.username),
            self._hash(entry.external_id),
            self._hash(entry.email),
            _words(entry.name),
        )
        return {account.person for key in keys for account in self._index[key]}

    def _hash(self, identifier: str) -> bytes:
        return identifier_hash(self._cluster_id, identifier)

    def _by_username(self, entry: RosterEntry) -> list[AccountRow]:
        same_id = self._index[self._hash(entry.external_id)]
        accounts = [
            account
            for account in self._username_owners(entry)
            if account in same_id or _share_first_name(entry, account)
        ]
        return _prefer_same_name(entry, accounts)

    def _by_id(self, entry: RosterEntry) -> list[AccountRow]:
        accounts = [
            account
            for account in self._index[self._hash(entry.external_id)]
            if (_words(account.name) == _words(entry.name) or not self._has_other_role(entry, account))
            and _share_word(entry, account)
        ]
        return _prefer_same_name(entry, accounts)

    def _by_email(self, entry: RosterEntry) -> list[AccountRow]:
        owners = self._index[self._hash(entry.email)] or self._index[entry.email]
        accounts = [account for account in owners if _share_first_name(entry, account)]
        return _prefer_same_name(entry, accounts)

    def _by_name(self, entry: RosterEntry) -> list[AccountRow]:
        return [
            account
            for account in self._index[_words(entry.name)]
            if not (
                (entry.username and not self.is_username_taken(entry))
                or (entry.external_id and account.id_hash)
                or (entry.email and account.email_hash)
                or self._has_other_role(entry, account)
            )
        ]

    def _has_other_role(self, entry: RosterEntry, account: AccountRow) -> bool:
        role = entry.role or self._default_role or account.role
        return (role is Role.STUDENT) != (account.role is Role.STUDENT)


def _unmatched(entries: Sequence[RosterEntry], matches: dict[int, AccountRow]) -> list[RosterEntry]:
    return [entry for entry in entries if not entry.problem and entry.line not in matches]


def _match_unambiguous(candidates: Sequence[tuple[RosterEntry, list[AccountRow]]]) -> dict[int, AccountRow]:
    """Return the matches, by line, in which one entry and one account fit only each other.

    Every other entry that has candidate accounts gets a `problem`, which says that it is ambiguous.
    """
    claims = Counter(account.person for _entry, accounts in candidates for account in accounts)
    matches = {}
    for entry, accounts in candidates:
        if len(accounts) == 1 and claims[accounts[0].person] == 1:
            matches[entry.line] = accounts[0]
        elif accounts:
            problem = _("it is unclear whether this is {usernames}. Add the exact username to the row")
            entry.problem = problem.format(usernames=", ".join(account.username for account in accounts[:5]))
    return matches


def _share_first_name(entry: RosterEntry, account: AccountRow) -> bool:
    return _words(entry.name)[:1] == _words(account.name)[:1]


def _share_word(entry: RosterEntry, account: AccountRow) -> bool:
    return not set(_words(entry.name)).isdisjoint(_words(account.name))


def _prefer_same_name(entry: RosterEntry, accounts: list[AccountRow]) -> list[AccountRow]:
    return [account for account in accounts if account.name == entry.name] or accounts
