"""Sorting the pile and confirming scripts, on a real node."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.assessment.paper.sorting import CopyId
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.pile import ScriptProblemKind
from lms_desktop.client.paper.print_runs import load_print_runs
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.records import read_blob
from lms_desktop.school.outcomes import Outcome
from tests.e2e.paper.room import PaperRoom, page_ids, problems
from tests.support.async_tests import async_test
from tests.support.paper.piles import RUN, print_copies, read_as
from tests.support.paper.scripts import page_jpeg


@async_test
async def test_a_shuffled_pile_counts_only_once_its_problems_are_resolved(room: PaperRoom) -> None:
    teacher = room.teacher
    await room.print()
    readings = (read_as(1, 2), read_as(2, 1), read_as(1, 1), read_as(1, 2))
    pile, (mia_2, yusuf_1, mia_1, mia_2_again) = await room.scan(*readings)
    assert page_ids(pile, room.mia) == [mia_1, mia_2_again]
    assert problems(pile, room.mia) == [ScriptProblemKind.REPEATED]
    assert problems(pile, room.yusuf) == [ScriptProblemKind.MISSING]
    assert await read_blob(teacher, pile.pages[mia_1].scan.thumbnail) == page_jpeg(mia_1)
    pile = await arranging.confirm_scripts(teacher, pile)
    assert await room.scripts() == {}

    pile = await arranging.choose_scan(teacher, pile, mia_2)
    pile = await arranging.accept_missing(teacher, pile, {room.yusuf: PageCode(RUN, 2, 2)})
    assert await room.scripts() == {}
    pile = await arranging.confirm_scripts(teacher, pile)
    assert await room.scripts() == {room.mia: [mia_1, mia_2], room.yusuf: [yusuf_1]}
    script = pile.students[room.yusuf].proposed
    assert (script.seed, script.missing, script.questions) == (bytes([2]), (2,), b"questions")
    assert [page.id for page in pile.discarded] == [mia_2_again]

    again, _pages = await room.scan(*readings)
    assert again.pages == pile.pages


@async_test
async def test_choosing_a_scan_keeps_another_students_page_with_the_same_code(room: PaperRoom) -> None:
    """Yusuf wrote on a photocopy of Mia's page."""
    await room.print()
    pile, (chosen, rescanned, photocopy) = await room.scan(read_as(1, 1), read_as(1, 1), read_as(1, 1))
    pile = await arranging.assign_pages(room.teacher, pile, [photocopy], room.yusuf)
    pile = await arranging.choose_scan(room.teacher, pile, chosen)
    assert page_ids(pile, room.mia) == [chosen]
    assert page_ids(pile, room.yusuf) == [photocopy]
    assert [page.id for page in pile.discarded] == [rescanned]


@async_test
async def test_pages_without_codes_are_split_assigned_and_stay_editable(room: PaperRoom) -> None:
    teacher = room.teacher
    pile, pages = await room.scan(None, None, None, None)
    first, second, third, fourth = pages
    pile = await arranging.split_pages(teacher, pile, pages, 2)
    assert [[page.id for page in stack] for stack in pile.stacks] == [[first, second], [third, fourth]]
    pile = await arranging.assign_pages(teacher, pile, [first, second], room.mia)
    pile = await arranging.assign_pages(teacher, pile, [third, fourth], room.yusuf)
    pile = await arranging.confirm_scripts(teacher, pile)

    pile = await arranging.reorder_pages(teacher, pile, [second, first])
    pile = await arranging.rotate_pages(teacher, pile, [first], -1)
    pile = await arranging.assign_pages(teacher, pile, [third], room.mia)
    assert await room.scripts() == {room.mia: [second, first, third], room.yusuf: [fourth]}
    assert pile.students[room.mia].is_confirmed
    assert [page.quarter_turns for page in pile.students[room.mia].proposed.pages] == [0, 3, 0]

    pile = await arranging.discard_pages(teacher, pile, [first])
    pile = await arranging.unassign_pages(teacher, pile, [fourth])
    assert await room.scripts() == {room.mia: [second, third]}
    pile = await arranging.restore_pages(teacher, pile, [first])
    assert await room.scripts() == {room.mia: [second, first, third]}
    assert [[page.id for page in stack] for stack in pile.stacks] == [[fourth]]


@async_test
async def test_only_pages_of_the_students_copy_are_scored(room: PaperRoom) -> None:
    teacher = room.teacher
    await room.print()
    reprint = "TESTRUN002"
    await print_copies(
        teacher, course=room.course, assignment=room.assignment, students=[room.mia], run=reprint
    )
    pile, (_first, reprinted, torn) = await room.scan(read_as(1, 1), read_as(1, 2, reprint), None)
    pile = await arranging.assign_pages(teacher, pile, [torn], room.mia)
    assert problems(pile, room.mia) == [
        ScriptProblemKind.MISSING,
        ScriptProblemKind.UNKNOWN,
        ScriptProblemKind.OTHER_COPY,
    ]
    assert pile.students[room.mia].proposed.pages[1].printed is None

    pile = await arranging.identify_page(teacher, pile, torn, room.mia, PageCode(RUN, 1, 2))
    pile = await arranging.attach_extra(teacher, pile, [reprinted], room.mia)
    pile = await arranging.confirm_scripts(teacher, pile)
    assert pile.students[room.mia].is_confirmed
    read, identified, extra = pile.students[room.mia].proposed.pages
    assert read.reading == read_as(1, 1)
    assert identified.reading.bubbles == (BubbleReading((), needs_review=True),)
    assert (extra.id, extra.printed, extra.reading.code, extra.reading.bubbles) == (reprinted, None, None, ())


@async_test
async def test_later_scans_follow_a_spare_or_swapped_copy_and_question_an_absence(room: PaperRoom) -> None:
    teacher = room.teacher
    await room.print()
    pile, (spare_1, swapped_1) = await room.scan(read_as(3, 1), read_as(1, 1))
    assert [[page.id for page in stack] for stack in pile.stacks] == [[spare_1]]
    pile = await arranging.give_copy(teacher, pile, CopyId(RUN, 1), room.yusuf)
    pile = await arranging.give_copy(teacher, pile, CopyId(RUN, 3), room.mia)
    await arranging.mark_absent(teacher, pile, room.mia)

    pile, (swapped_2, spare_2) = await room.scan(read_as(1, 2), read_as(3, 2), file="rest.pdf")
    assert problems(pile, room.mia) == [ScriptProblemKind.ABSENT]
    pile = await arranging.confirm_scripts(teacher, pile)
    assert await room.scripts() == {room.mia: [], room.yusuf: [swapped_1, swapped_2]}
    assert pile.students[room.yusuf].proposed.seed == bytes([1])
    pile = await arranging.mark_absent(teacher, pile, room.mia, is_absent=False)
    await arranging.confirm_scripts(teacher, pile)
    assert (await room.scripts())[room.mia] == [spare_1, spare_2]


@pytest.mark.parametrize(
    "other",
    [
        BubbleReading((1,), needs_review=False),
        BubbleReading((), needs_review=True, is_blank=True),
    ],
)
@async_test
async def test_a_rescan_waits_for_release_and_a_misassigned_page_is_withdrawn(
    room: PaperRoom, other: BubbleReading
) -> None:
    teacher = room.teacher
    mia, yusuf = room.classroom.students
    pile, (mia_1, mia_2, yusuf_1, yusuf_2) = await room.confirm_both()
    await room.release()
    pile, (rescan,) = await room.scan(read_as(1, 2), file="rescan.jpg")
    assert (await room.scripts())[room.mia] == [mia_1, mia_2]
    other_marks = replace(read_as(2, 1), bubbles=(other,))
    pile, _pages = await room.scan(other_marks, file="photocopy.jpg")
    assert pile.students[room.yusuf].is_blocked
    pile = await arranging.choose_scan(teacher, pile, rescan)
    pile = await arranging.confirm_scripts(teacher, pile)
    assert (await room.scripts())[room.mia] == [mia_1, rescan]
    assert pile.students[room.mia].is_confirmed
    assert pile.students[room.mia].proposed.pages[1].replaces == (mia_2,)
    assert await room.seen_by(mia) == [mia_1, mia_2]
    await room.release()
    assert await room.seen_by(mia) == [mia_1, rescan]

    assert await room.seen_by(yusuf) == [yusuf_1, yusuf_2]
    pile = await arranging.attach_extra(teacher, pile, [yusuf_2], room.mia)
    assert await room.seen_by(yusuf) is None
    assert await room.seen_by(mia) == [mia_1, rescan]
    assert await room.scripts() == {room.mia: [mia_1, rescan, yusuf_2]}


@async_test
async def test_emptying_a_script_withdraws_the_released_version(room: PaperRoom) -> None:
    teacher = room.teacher
    mia = room.classroom.students[0]
    await room.confirm_both()
    await room.release()
    pile, rescans = await room.scan(read_as(1, 1), read_as(1, 2), file="rescan.pdf")
    for rescan in rescans:
        pile = await arranging.choose_scan(teacher, pile, rescan)
    pile = await arranging.confirm_scripts(teacher, pile)
    assert await room.seen_by(mia) is not None
    await arranging.unassign_pages(teacher, pile, rescans)
    assert await room.seen_by(mia) is None


@async_test
async def test_two_teachers_neither_lose_nor_duplicate_a_page(room: PaperRoom) -> None:
    teacher = room.teacher
    colleague = await room.add_colleague()
    pile, (first, second, third) = await room.scan(None, None, None)
    pile = await arranging.assign_pages(teacher, pile, [first, second], room.mia)
    stale = await arranging.assign_pages(teacher, pile, [third], room.yusuf)

    moved = await arranging.assign_pages(colleague, await room.pile(colleague), [second], room.yusuf)
    await arranging.confirm_scripts(colleague, moved)
    with pytest.raises(CommandRejectedError) as rejection:
        await arranging.confirm_scripts(teacher, stale)
    assert rejection.value.code == Outcome.PAGE_MOVED
    assert await room.scripts() == {room.mia: [first], room.yusuf: [third, second]}

    pile = await arranging.rotate_pages(teacher, stale, [second], 1)
    assert (page_ids(pile, room.mia), page_ids(pile, room.yusuf)) == ([first], [third, second])
    assert pile.pages[second].placement.quarter_turns == 1


@async_test
async def test_a_stale_choice_of_scan_keeps_a_colleagues_choice(room: PaperRoom) -> None:
    colleague = await room.add_colleague()
    await room.print()
    await room.scan(read_as(1, 1), read_as(1, 2))
    stale, (photocopy,) = await room.scan(read_as(1, 2), file="later.jpg")
    original = stale.students[room.mia].older_scans[0].id
    await arranging.assign_pages(colleague, await room.pile(colleague), [original], room.yusuf)
    with pytest.raises(CommandRejectedError):
        await arranging.choose_scan(room.teacher, stale, photocopy)
    assert page_ids(await room.pile(), room.yusuf) == [original]
    assert photocopy in page_ids(await room.pile(), room.mia)


@async_test
async def test_two_photos_of_one_page_in_one_import_need_a_decision(room: PaperRoom) -> None:
    await room.print()
    stager = await PageStager.start(room.teacher, course=room.course, assignment=room.assignment)
    for sequence, page in enumerate((1, 2, 2)):
        digest = bytes([sequence + 1]) * 32
        await stager.add(PageSource(digest, digest, "photo.jpg", 0, sequence), read_as(1, page), b"1", b"1")
    await stager.finish()
    assert (await room.pile()).students[room.mia].is_blocked


@async_test
async def test_rescans_of_a_discarded_copy_go_to_the_student_who_wrote_on_it(room: PaperRoom) -> None:
    await room.print()
    pile, pages = await room.scan(read_as(1, 1), read_as(1, 2))
    pile = await arranging.give_copy(room.teacher, pile, CopyId(RUN, 1), room.yusuf)
    await arranging.discard_pages(room.teacher, pile, pages)
    pile, rescans = await room.scan(read_as(1, 1), read_as(1, 2), file="rescan.pdf")
    assert (page_ids(pile, room.mia), page_ids(pile, room.yusuf)) == ([], rescans)


@async_test
async def test_a_code_given_by_hand_moves_only_with_its_copy(room: PaperRoom) -> None:
    teacher = room.teacher
    await room.print()
    pile, (_first, torn) = await room.scan(read_as(1, 1), None)
    pile = await arranging.identify_page(teacher, pile, torn, room.mia, PageCode(RUN, 1, 2))
    pile = await arranging.give_copy(teacher, pile, CopyId(RUN, 1), room.yusuf)
    assert problems(pile, room.yusuf) == []
    pile = await arranging.assign_pages(teacher, pile, [torn], room.mia)
    assert problems(pile, room.mia) == [ScriptProblemKind.UNKNOWN]
    assert pile.students[room.mia].proposed.seed == b""


@async_test
async def test_moving_a_rescan_withdraws_the_released_scan_of_the_same_sheet(room: PaperRoom) -> None:
    teacher = room.teacher
    _pile, (_mia_1, mia_2, *_others) = await room.confirm_both()
    await room.release()
    pile, rescans = await room.scan(read_as(1, 2), file="rescan.pdf")
    pile = await arranging.choose_scan(teacher, pile, rescans[0])
    pile = await arranging.confirm_scripts(teacher, pile)
    pile = await arranging.attach_extra(teacher, pile, rescans, room.yusuf)
    assert await room.seen_by(room.classroom.students[0]) is None
    assert pile.pages[mia_2].placement.student == room.yusuf


@async_test
async def test_a_print_run_can_be_deleted_while_no_page_of_it_is_kept(room: PaperRoom) -> None:
    teacher = room.teacher
    where = {"course": room.course, "assignment": room.assignment}
    await room.print()
    (run,) = await load_print_runs(teacher, **where)
    pile, pages = await room.scan(read_as(1, 1))
    pile = await arranging.discard_pages(teacher, pile, pages)
    with pytest.raises(InvalidInputError, match="have been scanned"):
        await arranging.delete_print_run(teacher, run=run.row, **where)
    await arranging.delete_pages(teacher, pile, pages)
    await arranging.delete_print_run(teacher, run=run.row, **where)
    assert (await room.pile()).runs == {}


@async_test
async def test_a_photocopy_that_is_imported_later_never_replaces_a_classmates_script(room: PaperRoom) -> None:
    await room.print()
    pile, hers = await room.scan(read_as(3, 1), read_as(3, 2))
    await arranging.give_copy(room.teacher, pile, CopyId(RUN, 3), room.mia)
    pile, his = await room.scan(read_as(3, 1), read_as(3, 2), file="next.pdf")
    pile = await arranging.confirm_scripts(room.teacher, pile)
    assert await room.scripts() == {room.mia: hers}
    assert [[page.id for page in stack] for stack in pile.stacks] == [his]


@async_test
async def test_a_later_photocopy_of_a_named_copy_replaces_nothing_unasked(room: PaperRoom) -> None:
    """A classmate filled in the same bubbles as Mia, on a photocopy of her test."""
    _pile, pages = await room.confirm_both()
    pile, _photocopies = await room.scan(read_as(1, 1), read_as(1, 2), file="late.pdf")
    pile = await arranging.confirm_scripts(room.teacher, pile)
    assert (await room.scripts())[room.mia] == pages[:2]
    assert problems(pile, room.mia) == 2 * [ScriptProblemKind.REPEATED]
