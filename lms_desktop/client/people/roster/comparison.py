"""Compare a roster with the school to find new, changed and departed people. Nothing is written."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from textwrap import shorten

from msgspec import structs

from lms_desktop.client.cohorts.cohorts import titles_by_member
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.people.names import sort_name, surname_of
from lms_desktop.client.people.people import ROLE_LABELS, NewPerson
from lms_desktop.client.people.roster.columns import NAME_FIELDS, ColumnMapping, suggest_mapping
from lms_desktop.client.people.roster.files import RosterTable
from lms_desktop.client.people.roster.matching import (
    AccountMatcher,
    UsernameGenerator,
    UsernameSource,
    identifier_hash,
)
from lms_desktop.client.people.roster.name_columns import warn_of_partial_names
from lms_desktop.client.people.roster.rows import RosterEntry, read_entries, read_entries_above
from lms_desktop.client.people.roster.year_classes import YearClasses
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import CohortRow
from lms_desktop.school.people.people import AccountRow, PersonRename, Role

_NAMES_SHOWN = 3
_ROW_WIDTH = 40


@dataclass(frozen=True, slots=True)
class RosterOptions:
    """The user's choices.

    Attributes:
        default_role: For new people whose row has no role.
        mapping: None uses the suggested one.
        keeps_ids: Store students' IDs in readable form. `preview_table` takes it from the card settings.
        extra_class: A class for everyone in the file.
        same_person: The answers to uncertain matches, by `UncertainMatch.key`.
        year: The ID of the school year whose classes the roster fills, or 0 for the current one.
        regroups: The user confirms that whole classes change during the year.
        erasures_checked: The user confirms that the rosters no longer list anyone who has been erased.
    """

    default_role: Role | None = None
    mapping: ColumnMapping | None = None
    extra_class: str = ""
    same_person: Mapping[tuple[int, int], bool] = field(default_factory=dict)
    year: int = 0
    regroups: bool = False
    erasures_checked: bool = False
    keeps_ids: bool = False


@dataclass(frozen=True, slots=True)
class UncertainMatch:
    """A row that may or may not mean an existing account. It is left out while `is_same` is None."""

    entry: RosterEntry
    account: AccountRow
    is_same: bool | None

    @property
    def key(self) -> tuple[int, int]:
        """The row's line and the account's ID."""
        return self.entry.line, self.account.person


@dataclass(frozen=True, slots=True)
class Newcomer:
    """A person without an account. Unless `has_role`, their role has yet to be chosen."""

    person: NewPerson
    classes: tuple[str, ...]
    has_role: bool
    username_source: UsernameSource = UsernameSource.FILE


@dataclass(frozen=True, slots=True)
class AccountChange:
    """How an account differs from the roster. None means unchanged. An inactive account is reactivated."""

    account: AccountRow
    rename: PersonRename | None
    role: Role | None
    joins: tuple[str, ...]
    leaves: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Leaver:
    """Someone whom the roster marks as inactive, or omits although it covers one of their classes.

    A listed student who would lose her courses also counts, because a blank or mistyped cell causes that.
    `deactivate` is false for her, for administrators, for omitted people who are still in another class, and
    while the roster's year is only being prepared.
    """

    account: AccountRow
    leaves: tuple[str, ...]
    deactivate: bool


@dataclass(slots=True)
class RosterPlan:
    """What importing a roster would change.

    Attributes:
        year: The ID of the school year whose classes change, or 0 if the school has none.
        confirmed: Students' IDs with their tentative classes that the roster confirms.
        replaced_classes: Classes with courses in which most students would be replaced by others, as happens
            when next year's roster is imported into this year.
        unchecked_erasure: The log index of the latest erasure that a new row might undo, or 0.
        warnings: What the user should check, although it does not prevent the import.
    """

    new: list[Newcomer] = field(default_factory=list)
    changed: list[AccountChange] = field(default_factory=list)
    unchanged: list[AccountRow] = field(default_factory=list)
    departed: list[Leaver] = field(default_factory=list)
    skipped: list[RosterEntry] = field(default_factory=list)
    uncertain: list[UncertainMatch] = field(default_factory=list)
    options: RosterOptions = field(default_factory=RosterOptions)
    year: int = 0
    confirmed: list[tuple[int, tuple[str, ...]]] = field(default_factory=list)
    replaced_classes: list[str] = field(default_factory=list)
    unchecked_erasure: int = 0
    warnings: list[str] = field(default_factory=list)

    @property
    def refusal(self) -> str:
        """Why the roster cannot be imported into this year, or ""."""
        if not self.replaced_classes or self.options.regroups:
            return ""
        return _(
            "This roster replaces most of the students of {classes}. If it is next year's, use Start next "
            "year first, and import it into that year."
        ).format(classes=summarize_names(self.replaced_classes))

    @property
    def unconfirmed(self) -> list[UncertainMatch]:
        """The uncertain matches that still need an answer."""
        return [match for match in self.uncertain if match.is_same is None]

    @property
    def needs_role(self) -> bool:
        """Whether a default role must be chosen before importing."""
        return not all(newcomer.has_role for newcomer in self.new)

    @property
    def existing(self) -> list[AccountRow]:
        """The accounts of the people that the roster lists as active."""
        return [*self.unchanged, *(change.account for change in self.changed)]

    def changes_staff(self, confirmed_leavers: Collection[int]) -> bool:
        """Return whether the import changes a role, or adds, deactivates or reactivates a staff member."""
        roles = {newcomer.person.role for newcomer in self.new}
        roles |= {change.account.role for change in self.changed if not change.account.active}
        roles |= {
            leaver.account.role
            for leaver in self.departed
            if leaver.deactivate and leaver.account.person in confirmed_leavers
        }
        return bool(roles - {Role.STUDENT}) or any(change.role is not None for change in self.changed)


def plan_import(
    table: RosterTable,
    options: RosterOptions,
    cluster_id: bytes,
    accounts: Sequence[AccountRow],
    year: YearClasses,
    unchecked_erasure: int = 0,
) -> RosterPlan:
    """Work out what an import would change. Classes are identified by title, ignoring case.

    Raises:
        InvalidInputError: No column is mapped to a name.
    """
    mapping = _choose_mapping(table, options)
    entries = read_entries(table, mapping, options.extra_class)
    _unify_class_titles(entries, year.cohorts)
    covered = {title for entry in entries for title in entry.classes}
    matcher = AccountMatcher(
        cluster_id, accounts, options.default_role, year, covered, regroups=options.regroups
    )
    matches, uncertain = _match(matcher, entries, options)
    imported = _imported_classes(entries, matches, options.default_role)
    plan = RosterPlan(uncertain=uncertain, options=options, year=year.year_id)
    taken = [account.username for account in accounts] + [entry.username for entry in entries]
    planner = _Planner(
        plan=plan,
        cluster_id=cluster_id,
        default_role=options.default_role,
        usernames=UsernameGenerator(taken, [entry.student_number for entry in entries]),
        memberships=titles_by_member(year.cohorts),
        year=year,
        unchecked_erasure=unchecked_erasure,
        imported=imported,
    )
    listed = {account.person for account in matches.values()}
    unconfirmed = {match.entry.line for match in plan.unconfirmed}
    for entry in entries:
        if entry.line in unconfirmed:
            continue
        account = matches.get(entry.line)
        if entry.problem:
            listed |= matcher.possible_accounts(entry)
            plan.skipped.append(entry)
        elif not entry.active:
            planner.add_inactive(entry, account)
        else:
            planner.add_active(entry, account, "" if matcher.is_username_taken(entry) else entry.username)
    # Sorting a sheet can move people above its headings. They have not left.
    for entry in read_entries_above(table, mapping):
        listed |= matcher.possible_accounts(entry)
    unlisted = [account for account in accounts if account.active and account.person not in listed]
    plan.departed += _find_leavers(unlisted, planner.memberships, imported)
    if not year.can_deactivate:
        plan.departed = [replace(leaver, deactivate=False) for leaver in plan.departed if leaver.leaves]
    if year.has_started:
        plan.replaced_classes = _find_replaced_classes(plan, entries, year.cohorts, accounts)
    plan.warnings = list(_find_warnings(table, plan.new, has_classes=bool(covered)))
    plan.warnings += warn_of_partial_names(table, mapping)
    plan.warnings += _warn_of_namesakes(matcher, entries, matches)
    return plan


def _warn_of_namesakes(
    matcher: AccountMatcher, entries: Sequence[RosterEntry], matches: Mapping[int, AccountRow]
) -> list[str]:
    """Report the rows that were matched by name without asking.

    A newcomer who replaces a namesake in the same class looks exactly like an unchanged row.
    """
    names = []
    for entry in entries:
        account = matches.get(entry.line)
        if account and matcher.is_certain(entry, account) and not matcher.shares_identifier(entry, account):
            names.append(entry.name)
    text = _(
        "Matched to existing accounts by name alone: {names}. If a row is a new person with the same name, "
        "give it an unused username."
    )
    return [text.format(names=summarize_names(names, shown=_NAMES_SHOWN))] if names else []


def _find_warnings(table: RosterTable, new: Sequence[Newcomer], *, has_classes: bool) -> Iterator[str]:
    if table.above:
        rows = [shorten(" ".join(cells), _ROW_WIDTH) for _line, cells in table.above]
        text = _("Row {line} is read as the headings, so the rows above it are not imported: {rows}.")
        yield text.format(line=table.heading_lines[0], rows=summarize_names(rows, shown=_NAMES_SHOWN))
    names = [each.person.name for each in new if each.person.role is Role.STUDENT and not each.classes]
    if names and has_classes:
        text = _("New students who have no class: {names}.")
        yield text.format(names=summarize_names(names, shown=_NAMES_SHOWN))


def _find_replaced_classes(
    plan: RosterPlan,
    entries: Sequence[RosterEntry],
    cohorts: Sequence[CohortRow],
    accounts: Sequence[AccountRow],
) -> list[str]:
    """Return the classes with courses that lose most of their students, and gain others."""
    students = {account.person for account in accounts if account.active and account.role is Role.STUDENT}
    removed = {(title, change.account.person) for change in plan.changed for title in change.leaves}
    removed |= {(title, leaver.account.person) for leaver in plan.departed for title in leaver.leaves}
    listed = Counter(title for entry in entries if entry.active for title in entry.classes)
    replaced = []
    for cohort in cohorts:
        members = students.intersection(cohort.members)
        leaving = sum((cohort.title, person) in removed for person in members)
        staying = len(members) - leaving
        if cohort.courses and leaving > max(staying, 1) and listed[cohort.title] > staying:
            replaced.append(cohort.title)
    return replaced


def _choose_mapping(table: RosterTable, options: RosterOptions) -> ColumnMapping:
    mapping = suggest_mapping(table.headings) if options.mapping is None else options.mapping
    if not any(map(mapping.get, NAME_FIELDS)):
        raise InvalidInputError(
            _("The name column is missing. A roster needs a full name, or a first and last name.")
        )
    return mapping


def _unify_class_titles(entries: Sequence[RosterEntry], cohorts: Sequence[CohortRow]) -> None:
    """Spell each entry's classes as the school does, or else as their first row does."""
    titles = {cohort.title.casefold(): cohort.title for cohort in cohorts}
    for entry in entries:
        classes = [titles.setdefault(title.casefold(), title) for title in entry.classes]
        entry.classes = tuple(dict.fromkeys(classes))


@dataclass(frozen=True, slots=True)
class _Planner:
    """Sorts the valid entries of a roster into the lists of `plan`, such as new, changed or unchanged.

    `imported` has the titles of the classes that the file covers, by role.
    """

    plan: RosterPlan
    cluster_id: bytes
    default_role: Role | None
    usernames: UsernameGenerator
    memberships: Mapping[int, list[str]]
    imported: dict[Role, set[str]]
    year: YearClasses
    unchecked_erasure: int

    def add_inactive(self, entry: RosterEntry, account: AccountRow | None) -> None:
        if account is not None and account.active and account.role is not Role.ADMINISTRATOR:
            classes = tuple(self.memberships[account.person])
            self.plan.departed.append(Leaver(account, classes, deactivate=True))
        else:
            entry.problem = _("the file marks this person as inactive")
            self.plan.skipped.append(entry)

    def add_active(self, entry: RosterEntry, account: AccountRow | None, username: str) -> None:
        """Add an active person to the plan as new, changed or unchanged.

        `username` is the one in the roster, or empty if an existing account already has it.
        """
        hashes = (
            identifier_hash(self.cluster_id, entry.external_id),
            identifier_hash(self.cluster_id, entry.email),
        )
        is_student = (entry.role or (account.role if account else self.default_role)) in (Role.STUDENT, None)
        number = entry.student_number if self.plan.options.keeps_ids and is_student else ""
        if account is None:
            self.plan.unchecked_erasure = self.unchecked_erasure
            if self.unchecked_erasure and not self.plan.options.erasures_checked:
                entry.problem = _("this new person may be someone whose data was erased")
                self.plan.skipped.append(entry)
                return
            role = entry.role or self.default_role
            source = UsernameSource.FILE
            if not username:
                username, source = self.usernames.generate(entry)
            person = NewPerson(username, entry.name, role or Role.STUDENT, *hashes, entry.surname, number)
            self.plan.new.append(Newcomer(person, entry.classes, role is not None, source))
            return
        classes = self.memberships[account.person]
        replaced = self.imported[account.role]
        if account.role is Role.STUDENT:
            replaced = replaced | self.year.replaced_by(account.person, entry.classes)
        change = _compare(replace(entry, username=username), account, hashes, number, classes, replaced)
        if confirmed := set(entry.classes).intersection(self.year.tentative.get(account.person, ())):
            self.plan.confirmed.append((account.person, tuple(sorted(confirmed))))
        if self._loses_courses(change):
            self.plan.departed.append(Leaver(account, change.leaves, deactivate=False))
            change = replace(change, leaves=())
        if change.rename or change.role or change.joins or change.leaves or not account.active:
            self.plan.changed.append(change)
        else:
            self.plan.unchanged.append(account)

    def _loses_courses(self, change: AccountChange) -> bool:
        """Return whether a student leaves a class with courses for none that has any, or her last class."""
        if change.account.role is not Role.STUDENT or not change.leaves:
            return False
        if not change.joins and len(change.leaves) == len(self.memberships[change.account.person]):
            return True
        taught = {cohort.title for cohort in self.year.cohorts if cohort.courses}
        return not taught.isdisjoint(change.leaves) and taught.isdisjoint(change.joins)


def _match(
    matcher: AccountMatcher, entries: Sequence[RosterEntry], options: RosterOptions
) -> tuple[dict[int, AccountRow], list[UncertainMatch]]:
    """Return the accounts by line, except those that the user has rejected, and the uncertain matches."""
    matches = matcher.match(entries)
    uncertain = []
    for entry in entries:
        account = matches.get(entry.line)
        if account and (entry.active or account.active) and not matcher.is_certain(entry, account):
            is_same = options.same_person.get((entry.line, account.person))
            uncertain.append(UncertainMatch(entry, account, is_same))
            if is_same is False:
                del matches[entry.line]
    return matches, uncertain


def _find_leavers(
    unlisted: Sequence[AccountRow], memberships: Mapping[int, list[str]], imported: dict[Role, set[str]]
) -> Iterator[Leaver]:
    for account in unlisted:
        classes = memberships[account.person]
        leaves = tuple(title for title in classes if title in imported[account.role])
        if leaves:
            deactivate = len(leaves) == len(classes) and account.role is not Role.ADMINISTRATOR
            yield Leaver(account, leaves, deactivate)


def _imported_classes(
    entries: Sequence[RosterEntry], matches: dict[int, AccountRow], default_role: Role | None
) -> dict[Role, set[str]]:
    """Return the classes that the file covers for each role. A list of students says nothing about staff."""
    staff: set[str] = set()
    classes = {Role.STUDENT: set[str](), Role.INSTRUCTOR: staff, Role.ADMINISTRATOR: staff}
    for entry in entries:
        role = entry.role or (matches[entry.line].role if entry.line in matches else default_role)
        if role is not None and entry.active and not entry.problem:
            classes[role].update(entry.classes)
    return classes


def _compare(
    entry: RosterEntry,
    account: AccountRow,
    hashes: tuple[bytes, bytes],
    student_number: str,
    classes: Sequence[str],
    imported: set[str],
) -> AccountChange:
    """Return the changes, if any. A file never grants or revokes an existing account's administrator role."""
    keeps_surname = entry.surname in ("", surname_of(entry.name, account.surname))
    current = PersonRename(
        account.person,
        account.name,
        account.username,
        account.id_hash,
        account.email_hash,
        account.surname,
        student_number=account.student_number,
    )
    rename = PersonRename(
        account.person,
        entry.name,
        entry.username or account.username,
        hashes[0] or account.id_hash,
        hashes[1] or account.email_hash,
        account.surname if keeps_surname else entry.surname,
        student_number=student_number if entry.external_id else account.student_number,
    )
    keeps_role = entry.role is account.role or Role.ADMINISTRATOR in (entry.role, account.role)
    return AccountChange(
        account,
        None
        if rename == current
        else structs.replace(rename, sort_name=sort_name(rename.name, rename.surname)),
        None if keeps_role else entry.role,
        tuple(title for title in entry.classes if title not in classes),
        tuple(title for title in classes if title in imported and title not in entry.classes),
    )


def describe_change(change: AccountChange) -> str:
    """Say on one line what an import will do to an account."""
    account = change.account
    rename = change.rename
    parts = []
    if rename is not None:
        if rename.name != account.name:
            parts.append(_("Renamed to {name}").format(name=rename.name))
        elif rename.surname != account.surname:
            parts.append(_("Last name: {name}").format(name=rename.surname))
        if rename.username != account.username:
            parts.append(_("New username: {username}").format(username=rename.username))
        identifiers = (account.id_hash, account.email_hash, account.student_number)
        if (rename.id_hash, rename.email_hash, rename.student_number) != identifiers:
            parts.append(_("New ID or email"))
    if change.role is not None:
        parts.append(_("New role: {role}").format(role=_(ROLE_LABELS[change.role])))
    if not account.active:
        parts.append(_("Reactivated"))
    for text, classes in ((_("Joins {classes}"), change.joins), (_("Leaves {classes}"), change.leaves)):
        if classes:
            parts.append(text.format(classes=", ".join(classes)))
    return " · ".join(parts)
