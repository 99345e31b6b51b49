"""Sorts an assignment's scanned pages (the pile) into students' scripts, and confirms the scripts.

Only instructors may do this, and only while the cluster has a quorum.

Each function takes the pile that the user sees and page IDs, and returns the pile once the change has
committed. A confirmed script that it changes is confirmed again, unless that leaves something to review. A
page that leaves a script is withdrawn at once, even from a student to whom it was released.

All raise `InvalidInputError` without a quorum, and `CommandRejectedError` if the change is not allowed.
"""

import secrets
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.paper.layout import MAX_PAGES, PageCode
from lms_desktop.assessment.paper.sorting import CopyId
from lms_desktop.client.batch import commit, require_online
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.paper.pile import Pile, PilePage, StudentPages, load_pile
from lms_desktop.client.paper.print_runs import run_slot
from lms_desktop.client.paper.scripts import save_script, set_absent
from lms_desktop.client.records import delete_records, load_record, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import (
    MAX_EDITS_PER_COMMAND,
    UNASSIGNED,
    PageEdit,
    PageState,
    PileDelete,
    PileEdit,
    PlacementRow,
    list_placements,
)
from lms_desktop.school.paper.scans import LostPage
from lms_desktop.school.records import RecordRow

_STACK_ID_BITS: Final = 62


class PagesChangedError(InvalidInputError):
    """A change cannot be undone, because it is no longer the last one to its pages."""


async def assign_pages(session: Session, pile: Pile, pages: Sequence[int], student: int) -> Pile:
    """Move scanned pages to a student. Pages without a QR code are appended in the given order."""
    return await _edit(session, pile, _assignments(pile, pages, student))


async def attach_extra(session: Session, pile: Pile, pages: Sequence[int], student: int) -> Pile:
    """Append pages to a student's as additional sheets, on which nothing is scored automatically."""
    first = _next_rank(pile, student)
    edits = [
        PageEdit(page, student=student, rank=rank, is_extra=True, state=PageState.IN_USE)
        for rank, page in enumerate(pages, first)
    ]
    return await _edit(session, pile, edits)


async def give_copy(session: Session, pile: Pile, copy: CopyId, student: int) -> Pile:
    """Assign every scanned page of a printed copy to a student, who also gets its later scans."""
    edits = _assignments(pile, [page.id for page in pile.copy_pages(copy)], student)
    edits += [PageEdit(page.id, student=student) for page in pile.discarded if page.copy == copy]
    return await _edit(session, pile, edits)


async def unassign_pages(session: Session, pile: Pile, pages: Sequence[int]) -> Pile:
    """Take pages away from their students, and group them as one stack that has no student yet."""
    return await split_pages(session, pile, pages, max(len(pages), 1))


async def separate_photocopies(session: Session, pile: Pile, pages: Collection[int]) -> Pile:
    """Take pages away from their student, so that they form the stacks of `Pile.photocopies`."""
    return await _edit(session, pile, [PageEdit(page, student=UNASSIGNED, stack=0) for page in pages])


async def split_pages(session: Session, pile: Pile, pages: Sequence[int], pages_per_student: int) -> Pile:
    """Split pages, in the given order, into unassigned stacks of `pages_per_student` pages each."""
    first_stack = secrets.randbits(_STACK_ID_BITS) + 1
    edits = [
        PageEdit(
            page,
            student=UNASSIGNED,
            stack=first_stack + position // pages_per_student,
            rank=position,
            state=PageState.IN_USE,
        )
        for position, page in enumerate(pages)
    ]
    return await _edit(session, pile, edits)


async def reorder_pages(session: Session, pile: Pile, pages: Sequence[int]) -> Pile:
    """Put all the pages of one student or stack in this order."""
    return await _edit(session, pile, [PageEdit(page, rank=rank) for rank, page in enumerate(pages, 1)])


async def shift_pages(
    session: Session, pile: Pile, script: Collection[int], pages: Collection[int], step: int
) -> Pile:
    """Move some of the pages of one student or stack one place earlier (-1) or later (1)."""
    order = [page for page in pile.pages if page in script][::-step]
    for at in range(1, len(order)):
        if order[at] in pages and order[at - 1] not in pages:
            order.insert(at - 1, order.pop(at))
    return await reorder_pages(session, pile, order[::-step])


async def rotate_pages(session: Session, pile: Pile, pages: Collection[int], quarter_turns: int) -> Pile:
    """Turn pages clockwise, or anticlockwise by a negative number."""
    edits = [
        PageEdit(page, quarter_turns=(pile.pages[page].placement.quarter_turns + quarter_turns) % 4)
        for page in pages
    ]
    return await _edit(session, pile, edits)


async def identify_page(session: Session, pile: Pile, page: int, student: int, code: PageCode) -> Pile:
    """Assign a scan to a student, and declare that it shows the printed page `code`.

    Unless the same code was read from the scan, staff must then check all of its answer bubbles.
    """
    assert pile.runs[code.run].layout.page(code) is not None
    edit = PageEdit(page, student=student, rank=code.page, code=code, is_extra=False, state=PageState.IN_USE)
    return await _edit(session, pile, [edit])


async def choose_scan(session: Session, pile: Pile, page: int) -> Pile:
    """Use this scan of a printed page. The student's other scans of it are listed as discarded.

    Raises:
        CommandRejectedError: A colleague has given one of these scans to another student since `pile`.
    """
    chosen = pile.pages[page]
    others = [] if chosen.copy is None else pile.copy_pages(chosen.copy)
    edits = [
        PageEdit(other.id, state=PageState.REPLACED)
        for other in others
        if other.id != page
        and other.code == chosen.code
        and other.placement.student == chosen.placement.student
    ]
    scans = {page, *(edit.page for edit in edits)}
    placements = await session.query(list_placements, pile.assignment)
    if any(row.page in scans and row.student != chosen.placement.student for row in placements):
        raise CommandRejectedError(Outcome.PAGE_MOVED, Outcome.PAGE_MOVED.message)
    return await _edit(session, pile, [PageEdit(page, state=PageState.IN_USE), *edits])


async def discard_pages(session: Session, pile: Pile, pages: Collection[int]) -> Pile:
    """Set scanned pages aside. `restore_pages` brings them back.

    An older scan of a rescanned page is only marked as replaced, so it stays in any released script.
    """
    older = {page.id for student in pile.students.values() for page in student.older_scans}
    edits = [
        PageEdit(page, state=PageState.REPLACED if page in older else PageState.DISCARDED) for page in pages
    ]
    return await _edit(session, pile, edits)


async def restore_pages(session: Session, pile: Pile, pages: Collection[int]) -> Pile:
    """Put discarded pages back where they were."""
    return await _edit(session, pile, [PageEdit(page, state=PageState.IN_USE) for page in pages])


async def delete_pages(session: Session, pile: Pile, pages: Sequence[int]) -> Pile:
    """Delete pages of `Pile.discarded`. Importing their files again adds them as new pages.

    Every computer erases them after a waiting period. A released script that still has one is withdrawn.
    """
    await require_online(session)
    for start in range(0, len(pages), MAX_EDITS_PER_COMMAND):
        command = PileDelete(pile.assignment, tuple(pages[start : start + MAX_EDITS_PER_COMMAND]))
        await commit(session, await session.send(command, label=_("Delete scanned pages")))
    return await reload_pile(session, pile)


async def delete_print_run(session: Session, *, course: int, assignment: int, run: RecordRow) -> None:
    """Delete a print run, after which its copies cannot be read.

    Raises:
        InvalidInputError: The pile has pages of it, or the user cannot see the pile to check that.
    """
    await require_online(session)
    pile = await load_pile(session, course=course, assignment=assignment)
    if not pile.can_edit:
        raise InvalidInputError(Outcome.NOT_STAFF.message)
    codes = [code for page in pile.pages.values() for code in (page.scan.reading.code, page.placement.code)]
    if any(code is not None and run_slot(code.run) == run.slot for code in codes):
        raise InvalidInputError(
            _("Pages of this print run have been scanned, so it cannot be deleted."),
            hint=_("Discard and delete them on the Scripts page first."),
        )
    for sent in await delete_records(session, [run]):
        await commit(session, sent)


async def accept_missing(
    session: Session, pile: Pile, missing: Mapping[int, PageCode], *, is_accepted: bool = True
) -> Pile:
    """Let scripts be confirmed without a printed page, or undo that. `missing` is keyed by student."""
    await require_online(session)
    course = pile.course
    assignment = pile.assignment
    for student, code in missing.items():
        if is_accepted:
            sent = await save_record(
                session, LostPage(code), course=course, assignment=assignment, student=student, slot=code.page
            )
            await commit(session, sent)
        elif record := await load_record(
            session, LostPage, course=course, assignment=assignment, student=student, slot=code.page
        ):
            await delete_records(session, [record.row])
    return await reload_pile(session, pile)


async def mark_absent(session: Session, pile: Pile, *students: int, is_absent: bool = True) -> Pile:
    """Record that students were absent from the test, or undo that, and return the reloaded pile.

    Unlike the other changes to a pile, teaching assistants may do this for their own students.
    """
    await require_online(session)
    for student in students:
        await set_absent(
            session, course=pile.course, assignment=pile.assignment, student=student, is_absent=is_absent
        )
    return await reload_pile(session, pile)


def placements_of(pile: Pile, pages: Collection[int]) -> list[PlacementRow]:
    """Return the placements of those pages that the pile has, for `revert_pages`."""
    return [pile.pages[page].placement for page in dict.fromkeys(pages) if page in pile.pages]


async def revert_pages(
    session: Session, pile: Pile, before: Sequence[PlacementRow], after: Sequence[PlacementRow]
) -> Pile:
    """Undo a change, given its pages' placements before and after it.

    Raises:
        PagesChangedError: Someone has changed one of the pages since.
    """
    pile = await reload_pile(session, pile)
    if placements_of(pile, [placement.page for placement in before]) != list(after):
        raise PagesChangedError(
            _("This cannot be undone, because the pages have changed since."),
            hint=_("A colleague may be sorting them too. Check where they are now."),
        )
    edits = [
        PageEdit(
            old.page,
            student=old.student,
            stack=old.stack,
            rank=old.rank,
            quarter_turns=old.quarter_turns,
            code=old.code,
            is_extra=old.is_extra,
            state=old.state,
            clears_code=old.code is None,
        )
        for old in before
        if old not in after
    ]
    return await _edit(session, pile, edits)


async def confirm_scripts(session: Session, pile: Pile) -> Pile:
    """Save the script of every student whose pages are ready (`StudentPages.can_confirm`).

    Students cannot read their script until their grade is released.

    Raises:
        CommandRejectedError: A colleague has changed one of them since `pile`. The other scripts were saved.
    """
    await require_online(session)
    ready = [each for each in pile.students.values() if each.can_confirm]
    current = await reload_pile(session, pile)
    overtaken = [each for each in ready if not _is_unchanged(each, current)]
    unsaved = [current.students[each.student] for each in ready if each not in overtaken]
    await _save_scripts(session, current, [each for each in unsaved if each.can_confirm])
    if overtaken:
        raise CommandRejectedError(Outcome.PAGE_MOVED, Outcome.PAGE_MOVED.message, location=overtaken[0].name)
    return await reload_pile(session, current)


def _is_unchanged(reviewed: StudentPages, current: Pile) -> bool:
    student = current.students.get(reviewed.student)
    if student is None or student.proposed != reviewed.proposed:
        return False
    return student.is_confirmed or student.problems == reviewed.problems


async def reload_pile(session: Session, pile: Pile) -> Pile:
    """Return the current state of a pile. Raises like `load_pile`."""
    return await load_pile(session, course=pile.course, assignment=pile.assignment, previous=pile)


def _next_rank(pile: Pile, student: int) -> int:
    """Return the sort position for a page that is appended to a student's pages.

    Printed pages sort by their page number, so the result is above every possible page number.
    """
    return max([MAX_PAGES, *(page.placement.rank for page in pile.students[student].pages)]) + 1


def _assignments(pile: Pile, pages: Sequence[int], student: int) -> list[PageEdit]:
    edits = []
    for rank, page in enumerate(pages, _next_rank(pile, student)):
        edit = PageEdit(page, student=student, rank=rank, state=PageState.IN_USE)
        code = pile.pages[page].code
        edits.append(edit if code is None else replace(edit, rank=code.page))
    return edits


async def _edit(session: Session, before: Pile, edits: Sequence[PageEdit]) -> Pile:
    await require_online(session)
    edits = _complete_moves(before, edits)
    await _send_edits(session, before, edits)
    after = await reload_pile(session, before)
    edited = {edit.page for edit in edits}
    changed = [
        student
        for student in after.students.values()
        if student.can_confirm and _was_reviewed(student, before, edited)
    ]
    emptied = _emptied_scripts(before, after)
    if not changed and not emptied:
        return after
    await delete_records(session, emptied)
    await _save_scripts(session, after, changed)
    return await reload_pile(session, after)


def _complete_moves(pile: Pile, edits: Sequence[PageEdit]) -> list[PageEdit]:
    """Return `edits` with the further changes that moving a page to another student requires.

    Older scans that the page replaced move with it, because a released script may still show them. A page
    code that staff entered by hand is cleared unless the page stays with the rest of that printed copy.
    Otherwise the page would be scored against another student's questions.
    """
    destinations = {edit.page: edit.student for edit in edits if edit.student is not None}
    read_copies = {
        (page.copy, destinations.get(page.id, page.placement.student))
        for page in pile.pages.values()
        if page.scan.reading.code is not None and not page.is_identified_by_hand
    }
    completed = {edit.page: edit for edit in edits}
    for edit in edits:
        page = pile.pages.get(edit.page)
        if page is None or edit.student in (None, page.placement.student):
            continue
        if page.is_identified_by_hand and edit.code is None and (page.copy, edit.student) not in read_copies:
            completed[page.id] = replace(edit, clears_code=True)
        for scan in _replaced_scans(pile, page):
            completed.setdefault(scan, PageEdit(scan, student=edit.student))
    return list(completed.values())


def _replaced_scans(pile: Pile, page: PilePage) -> list[int]:
    """Return the IDs of the scans of the same printed page that its student's script no longer uses."""
    if page.code is None or page.placement.state is not PageState.IN_USE:
        return []
    return [
        other.id
        for other in pile.discarded
        if other.placement.state is PageState.REPLACED
        and (other.code, other.placement.student) == (page.code, page.placement.student)
    ]


def _emptied_scripts(before: Pile, after: Pile) -> list[RecordRow]:
    """Return the script records that remain for students whose last page was just taken away.

    Such a record is an earlier, released version whose scans have since been replaced.
    """
    had_pages = {student.student for student in before.students.values() if student.pages}
    return [
        student.confirmed.row
        for student in after.students.values()
        if student.student in had_pages and not student.pages and student.confirmed and not student.is_absent
    ]


def _was_reviewed(student: StudentPages, before: Pile, edited: set[int]) -> bool:
    """Return whether a script was confirmed, and has gained no page but those that the user just edited."""
    earlier = before.students.get(student.student)
    if earlier is None or not earlier.is_confirmed:
        return False
    return {page.id for page in student.pages} <= {page.id for page in earlier.pages} | edited


async def _send_edits(session: Session, pile: Pile, edits: Sequence[PageEdit]) -> None:
    for start in range(0, len(edits), MAX_EDITS_PER_COMMAND):
        command = PileEdit(pile.assignment, tuple(edits[start : start + MAX_EDITS_PER_COMMAND]))
        await commit(session, await session.send(command, label=_("Sort scanned pages")))


async def _save_scripts(session: Session, pile: Pile, students: Sequence[StudentPages]) -> None:
    rejection = None
    for student in students:
        try:
            sent = await save_script(
                session,
                student.proposed,
                course=pile.course,
                assignment=pile.assignment,
                student=student.student,
                replaces=None if student.confirmed is None else student.confirmed.row.item,
            )
            await commit(session, sent)
        except CommandRejectedError as error:
            rejection = CommandRejectedError(error.code, error.message, location=student.member.name)
    if rejection is not None:
        raise rejection
