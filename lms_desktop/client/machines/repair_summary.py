"""What the app and the command line tell someone who is about to repair the school."""

from dataclasses import dataclass
from typing import Final

from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.protocol.repair import (
    Closure,
    ClosureKind,
    History,
    LostErasures,
    OtherMachine,
    RepairAction,
    RepairPlan,
)
from lms_desktop.school.people.people import Role

CONFLICT_WARNING: Final = N_(
    "The school's records exist in different versions, which cannot be merged. Choose the one to continue. "
    "Work in the others is set aside. Its authors can send it again if a computer or drive has it."
)
UNDO_WARNING: Final = N_(
    "If passphrases were changed, access was ended or data was erased in records that no computer or drive "
    "has, repeat that after the repair."
)
CLOSURES_HEADING: Final = N_("This access ended in the records that are set aside, and stays closed.")
WORKING_SCHOOL_WARNING: Final = N_("Closing this access in a working school needs an administrator.")
WORKING_SCHOOL_HINT: Final = N_("Search again with an administrator's username and passphrase as well.")
_CLOSURE_TEXTS: Final = {
    ClosureKind.NEW_KIT: N_("The new recovery kit {name} stays cancelled."),
    ClosureKind.DEVICE: N_("The device “{title}” of {name} stays removed."),
    ClosureKind.COURSE_STAFF: N_("{name} stays off the staff of “{title}”."),
    ClosureKind.PASSPHRASE: N_("The old passphrase of {name} stays invalid."),
    ClosureKind.INVITATION: N_("The old invitation of {name} stays invalid."),
    ClosureKind.ROLE: N_("{name} stays an instructor, and not an administrator."),
    ClosureKind.ACCOUNT: N_("The account of {name} stays deactivated."),
    ClosureKind.MACHINE: N_("The computer “{name}” stays removed."),
    ClosureKind.KIT: N_("The recovery kit {name} was replaced or suspended, and stays suspended."),
}
OPEN_ACCESS_HEADING: Final = N_(
    "These changes ended someone's access in other records, but this repair does not repeat them. Do so "
    "yourself, unless a thief made them."
)
_OPEN_ACCESS_TEXTS: Final = {
    ClosureKind.NEW_KIT: N_("The new recovery kit {name} was cancelled."),
    ClosureKind.DEVICE: N_("The device “{title}” of {name} was removed."),
    ClosureKind.COURSE_STAFF: N_("{name} left the staff of “{title}”."),
    ClosureKind.PASSPHRASE: N_("The passphrase of {name} was changed or reset."),
    ClosureKind.INVITATION: N_("The invitation of {name} was cancelled."),
    ClosureKind.ROLE: N_("{name} was given a lower role."),
    ClosureKind.ACCOUNT: N_("The account of {name} was deactivated."),
    ClosureKind.MACHINE: N_("The computer “{name}” was removed."),
    ClosureKind.KIT: N_("The recovery kit {name} was replaced or suspended."),
}
DAMAGED_STATE_WARNING: Final = N_(
    "The computer that made this backup had damaged data. The school was rebuilt from its history, which is "
    "intact, but may differ from what that computer showed. Check recent accounts, submissions and grades, "
    "and keep the old computer."
)
MISSING_FILES_WARNING: Final = N_(
    "These files were not found. If a computer or drive that has them turns up, repair again to add them."
)
ADMINISTRATOR_WARNING: Final = N_("A repair with this kit also needs an administrator's passphrase.")
ABSENT_WARNING: Final = N_(
    "These storage computers did not answer. If they are only switched off, turn them on and search again, "
    "because they may have newer work."
)


def describe_history(history: History) -> str:
    """Return one line that tells a history apart from those that conflict with it."""
    line = _("Up to {when}, signed by “{name}”. Submissions: {count}.").format(
        when=format_datetime(history.timestamp, history.zone, now_ms()),
        name=history.signer_name,
        count=format_integer(history.submissions),
    )
    if not history.repaired_at:
        return line
    when = format_datetime(history.repaired_at, history.zone, now_ms())
    return " ".join((line, _("Repaired: {when}.").format(when=when)))


def describe_unsent(offered: int, withheld: int) -> list[str]:
    """Say what becomes of the changes that only a backup has."""
    lines = []
    if offered:
        text = _(
            "A backup has changes that never arrived. Ask their authors to sign in at this "
            "computer and open Unsent work."
        )
        lines.append(text)
    if withheld:
        lines.append(_("Some unsent changes in the backup can no longer be sent."))
    return lines


def describe_erasures(erasures: LostErasures, action: RepairAction) -> list[str]:
    """Say which later erasures the repair repeats, and which an administrator must."""
    repeated = len(erasures.entries) if action is RepairAction.NEW_EPOCH else 0
    remaining = len(erasures.entries) + erasures.unconfirmed - repeated
    lines = []
    if repeated:
        text = _("Records that an administrator erased later, and that will be erased again: {count}.")
        lines.append(text.format(count=format_integer(repeated)))
    if remaining:
        text = _("Records that are erased only in another copy: {count}. Repeat those erasures afterwards.")
        lines.append(text.format(count=format_integer(remaining)))
    return lines


def needs_reset(closure: Closure, kit_public: bytes) -> bool:
    """Return whether a closure resets a passphrase. `kit_public` is the entered kit's encryption key, if any.

    Removing staff rotates the course's key. If the kit does not open that, only a reset takes it from them.
    """
    if closure.kind is ClosureKind.COURSE_STAFF:
        return closure.public != kit_public
    return closure.kind in (ClosureKind.PASSPHRASE, ClosureKind.INVITATION)


def describe_ended_access(closure: Closure) -> str:
    """Say what happened in the records that are set aside."""
    return _(_OPEN_ACCESS_TEXTS[closure.kind]).format(name=closure.name, title=closure.title)


def describe_closure(closure: Closure, kit_public: bytes) -> str:
    """Return a sentence that names the access which stays closed."""
    if closure.kind is ClosureKind.COURSE_STAFF and needs_reset(closure, kit_public):
        text = _(
            "{name} had left the staff of “{title}”. Without its recovery kit, their passphrase is reset, "
            "and you must remove them again."
        )
    elif closure.kind is ClosureKind.ROLE and closure.role == Role.STUDENT:
        text = _("{name} stays a student, and not a member of staff.")
    else:
        text = _(_CLOSURE_TEXTS[closure.kind])
    return text.format(name=closure.name, title=closure.title)


@dataclass(frozen=True, slots=True)
class RepairSummary:
    """A prepared repair, with localised lines about missing files and about sources that have problems.

    Attributes:
        kit_public: The encryption key of the kit that was entered, if any.
        administrator: The ID of the administrator who signs, or None if the kit is alone.
    """

    plan: RepairPlan
    missing_files: tuple[str, ...]
    warnings: tuple[str, ...]
    newest_backup_ms: int | None = None
    needs_administrator: bool = False
    kit_public: bytes = b""
    administrator: int | None = None
    archived_years: tuple[str, ...] = ()

    @property
    def closures(self) -> list[Closure]:
        """The access that stays closed unless the user reopens it. Nobody is shut out by her own repair."""
        return [each for each in self._ended_access if not self._is_only_named(each)]

    @property
    def _ended_access(self) -> list[Closure]:
        closures = [each for each in self.plan.closures if not self._shuts_out_user(each)]
        if self.plan.action is RepairAction.NEW_EPOCH:
            return closures
        # Nobody removed a machine that another repair only gave up as lost.
        return [each for each in closures if each.author_name or each.kind is not ClosureKind.MACHINE]

    def _is_only_named(self, closure: Closure) -> bool:
        """A working school runs on, so the user changes her own passphrase in it as usual."""
        is_own = closure.kind is ClosureKind.PASSPHRASE and closure.subject == self.administrator
        return closure.was_reviewed or (is_own and self.plan.action is not RepairAction.NEW_EPOCH)

    def _shuts_out_user(self, closure: Closure) -> bool:
        if closure.subject != self.administrator:
            return False
        if closure.kind is ClosureKind.COURSE_STAFF:
            return needs_reset(closure, self.kit_public)
        return closure.kind in (ClosureKind.ACCOUNT, ClosureKind.ROLE, ClosureKind.INVITATION)

    def describe_closures(self) -> list[str]:
        """Return a line for each of `closures`, with who made the change and when."""
        return [self._with_origin(describe_closure(each, self.kit_public), each) for each in self.closures]

    def _describe_open_access(self) -> list[str]:
        """Name the ended access that the repair leaves open."""
        lines = [
            self._with_origin(describe_ended_access(each), each)
            for each in self._ended_access
            if self._is_only_named(each)
        ]
        return [_(OPEN_ACCESS_HEADING), *lines] if lines else []

    def _with_origin(self, line: str, closure: Closure) -> str:
        if not closure.author_name:
            return line
        when = format_datetime(closure.timestamp, self.plan.history.zone, now_ms())
        origin = _("Last changed by {name}: {when}.").format(name=closure.author_name, when=when)
        return f"{line} {origin}"

    def describe_closure_effects(self) -> list[str]:
        """Say what keeping all of `closures` asks of the user."""
        closures = self.closures
        kinds = {each.kind for each in closures}
        reset = {each.subject for each in closures if needs_reset(each, self.kit_public)}
        lines = []
        if self.administrator is None and self.plan.action is not RepairAction.NEW_EPOCH:
            return [_(WORKING_SCHOOL_WARNING), _(WORKING_SCHOOL_HINT)]
        if self.administrator is None and kinds - {ClosureKind.MACHINE}:
            lines.append(_("To keep this access closed, the kit appoints you as a new administrator."))
        if self.administrator is None and any(each.needs_established for each in closures):
            text = _(
                "While the school keeps any of its computers, changes to administrators and kits also need "
                "an administrator's passphrase, as it was in these records."
            )
            lines.append(text)
        if self.administrator in reset:
            lines.append(_("You get a new passphrase in the next step."))
        if reset - {self.administrator}:
            lines.append(_("People whose passphrase or invitation is listed will need a new invitation."))
        if reset:
            text = _(
                "Grades and other changes that were made with those passphrases in the records that are set "
                "aside cannot be sent again, and must be redone."
            )
            lines.append(text)
        if ClosureKind.COURSE_STAFF in kinds and self.kit_public:
            lines.append(_("A course that would have no instructor passes to you."))
        if ClosureKind.KIT in kinds:
            lines.append(_("Replace the recovery kit straight afterwards, because it still opens backups."))
        return lines

    @property
    def absent(self) -> list[OtherMachine]:
        """The storage computers of which the user must say whether they are lost."""
        if self.plan.action is not RepairAction.NEW_EPOCH:
            return []
        removed = {each.subject for each in self.closures if each.kind is ClosureKind.MACHINE}
        return [
            each
            for each in self.plan.others
            if each.is_storage and not (each.has_answered or each.has_refused) and each.number not in removed
        ]

    def describe(self) -> list[str]:
        """Return paragraphs that say what will happen, apart from missing files and absent machines."""
        plan = self.plan
        if plan.action is RepairAction.NEW_EPOCH:
            lines = self._describe_new_epoch()
        elif plan.action is RepairAction.FOLLOW:
            lines = [
                _(
                    "The school is working on other computers. This computer will set its records aside and "
                    "download theirs. Work that only this computer has can then be sent again."
                )
            ]
        else:
            lines = [_("The school is working, so its records are kept, and missing files are added.")]
        lines += self._describe_open_access()
        if self.needs_administrator:
            lines.insert(0, _(ADMINISTRATOR_WARNING))
        if self.newest_backup_ms is None:
            lines.append(_("No backup was used."))
        else:
            when = format_datetime(self.newest_backup_ms, plan.history.zone, now_ms())
            lines.append(_("Newest backup found: {when}.").format(when=when))
        if not plan.stores_files:
            lines.append(_("To add missing files from a drive, repair the school on a storage computer."))
        elif not self.missing_files:
            lines.append(_("All files were found."))
        if refused := [each.name for each in plan.others if each.has_refused]:
            text = _(
                "These computers are on, but did not share their records: {names}. Try the repair there."
            )
            lines.append(text.format(names=", ".join(refused)))
        return [*lines, *self.warnings]

    def _describe_new_epoch(self) -> list[str]:
        plan = self.plan
        history = plan.history
        lines = [
            _(
                "{school} will continue on this computer with its records up to {when}, signed by “{name}”."
            ).format(
                school=plan.school,
                when=format_datetime(history.timestamp, history.zone, now_ms()),
                name=history.signer_name,
            )
        ]
        if not history.is_from_storage:
            lines.append(_("That is not a storage computer. Continue only if you know who made this backup."))
        if plan.omitted:
            text = ngettext(
                "{count} later record will be missing.",
                "{count} later records will be missing.",
                plan.omitted,
            )
            lines.append(text.format(count=format_integer(plan.omitted)))
        lines.append(_(UNDO_WARNING))
        if len(self.closures) < len(plan.closures):
            lines.append(_("Your own access had been reduced in the later records. You get it back."))
        is_kit_cancelled = any(each.kind is ClosureKind.NEW_KIT for each in plan.closures)
        if plan.pending_kit is not None and not is_kit_cancelled:
            kit_id, name = plan.pending_kit
            text = _(
                "The new recovery kit {id}, printed by {name}, starts its waiting period again. If it was "
                "cancelled, cancel it again before the next backup, which it could open."
            )
            lines.append(text.format(id=kit_id, name=name))
        if plan.others:
            answered = sum(each.has_answered for each in plan.others)
            text = _("Other computers that answered: {count} of {total}.")
            lines.append(text.format(count=format_integer(answered), total=format_integer(len(plan.others))))
        if plan.others and plan.goes_back:
            lines.append(_("Afterwards, choose Repair the school on each other computer to confirm this."))
        return lines
