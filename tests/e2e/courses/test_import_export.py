"""Importing and exporting whole courses on real nodes."""

import asyncio
import tempfile
import zipfile
from functools import partial
from pathlib import Path

import pytest
from lxml import etree
from msgspec.structs import replace

from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.drafts import list_drafts
from lms_desktop.client.courses.images import read_image
from lms_desktop.client.courses.placement import move
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.scheme import load_scheme
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.gradebook.explanation import category_name
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.import_export.importer import CourseImport, ImportExportReport, ImportOptions
from lms_desktop.client.import_export.reading import CheckedCourse, choose_matching, read_course
from lms_desktop.client.people import people
from lms_desktop.client.plan.bulk_publishing import publish_items, unpublish_item
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.import_export.courses.cartridge_writer import QUESTIONS_FILE
from lms_desktop.import_export.courses.model import MODEL_FILE, Kind
from lms_desktop.import_export.report import ImportStatus
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.materials import list_materials
from lms_desktop.school.deadlines import NO_DUE_DATE, to_local
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.text.markdown import IMAGE_URL
from tests.e2e.lab import COURSE, Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.courses.course_imports import import_new, read, titles
from tests.support.files.books import openstax_book
from tests.support.files.course_exports import (
    DUE_S,
    MoodleBackup,
    canvas_course,
    moodle_course,
    pack,
    png,
    quiz_slots,
)
from tests.support.machines.disk_scan import find_secrets
from tests.support.quizzes.scheduled_quizzes import WATER


@pytest.fixture
def mbz(tmp_path: Path) -> Path:
    return pack(tmp_path / "biology.mbz", moodle_course().finish())


@async_test
async def test_hidden_content_stays_encrypted_until_it_is_published(classroom: Classroom, mbz: Path) -> None:
    omar, mia, course = classroom.instructor, classroom.students[0], classroom.course
    job = CourseImport(omar, course, await read(mbz))
    assert "keeps its own grading scheme" in (await job.preview()).notes[-1]
    assert await job.run(ImportOptions(182, as_drafts=False)) == ImportExportReport((), ())
    assert not (await load_scheme(omar, course)).weighted
    assert (
        ", ".join((await titles(mia, course))[1:])
        == "Week 1, Cells, Lab report, Check yourself, Practice, Atlas, Files, notes.txt"
    )
    secrets = {"hidden": b"SECRET", "visible": b"Membranes"}
    assert find_secrets(classroom.school.nodes[0].data, secrets) == {"visible"}
    page = (await mia.query(list_materials, course, mia.person.number))[0].content
    assert (await read_image(mia, IMAGE_URL.findall(page.text)[0])).startswith(b"\x89PNG")

    plan = await load_plan(omar, course)
    await publish_items(omar, plan, [item for item in plan.items if item.draft])
    assert find_secrets(classroom.school.nodes[0].data, secrets) == {"visible"}
    for item in filter(plan.is_staff_only, plan.items):
        await publish_items(omar, plan, [item], owner=item)
    items = {item.title: item for item in (await load_plan(mia, course)).items}
    assert list(items) == [item.title for item in plan.items]
    assert items["Test"].summary.points == 1000
    assert items["Practice"].due == NO_DUE_DATE
    assert await load_rubric(mia, course=course, assignment=items["Lab report"].record)
    for title in ("Test", "Lab report"):
        shift = to_local(items[title].due, omar.zone) - to_local(DUE_S * 1000, omar.zone)
        assert (shift.days, shift.seconds) == (182, 0)


@async_test
async def test_an_interrupted_import_continues_on_any_computer_without_duplicates(
    lab: Classroom, tmp_path: Path
) -> None:
    course = (await create_course(lab.instructor, COURSE)).record_id
    path, options = pack(tmp_path / "history.imscc", canvas_course()), ImportOptions(7, as_drafts=True)
    source = await read(path)

    async def interrupt(session: Session, step: int) -> None:
        def on_progress(done: int, _total: int) -> None:
            if done == step:
                task.cancel()

        task = asyncio.create_task(CourseImport(session, course, source).run(options, on_progress))
        await asyncio.wait([task])
        assert task.cancelled()

    for step in (0, 1, 4, 14):
        await interrupt(lab.instructor, step)
    omar = await sign_in(lab.school, lab.instructor.person.username, lab.school.nodes[1])
    await create_course(omar, COURSE)  # This computer has now applied everything earlier.
    job = CourseImport(omar, course, await read(path))
    assert await job.previous_options() == options
    assert await job.run(options) == ImportExportReport((), ())
    assert await titles(omar, course) == [
        item.title for item in source.model.items if item.title not in ("Tool", "News")
    ]
    drafts = await list_drafts(omar, course=course)
    assert [draft.content.title for draft in drafts].count("News") == 1
    (essay,) = (draft.row.stable_id for draft in drafts if draft.content.title == "Essay")
    assert await load_rubric(omar, course=course, assignment=essay)
    scheme = await load_scheme(omar, course)
    assert (scheme.weighted, scheme.rule_for(essay).category) == (True, 1)
    await (bank := ItemBank(omar, course)).load()
    assert len(bank.items) == 1
    assert {row.status for row in (await job.preview()).rows} == {
        ImportStatus.UNCHANGED,
        ImportStatus.SKIPPED,
    }


@async_test
async def test_late_problems_are_reported_and_the_rest_is_imported(
    classroom: Classroom, tmp_path: Path
) -> None:
    folder = pack(
        tmp_path / "course",
        {
            "a.txt": "A",
            "b.md": "![Cell](b.png)",
            "b.png": png()[:20],
            "c.md": f"{'word ' * 99}\n\n" * 100,
        },
    )
    job = CourseImport(classroom.instructor, classroom.course, await read(folder))
    (folder / "a.txt").unlink()
    rows = (await job.run(ImportOptions(as_drafts=True))).rows
    assert [(row.cells[0], row.status) for row in rows] == [("a", "skipped"), ("b", "changed")]
    (folder / "a.txt").write_text("A")
    await job.run(ImportOptions(as_drafts=False))
    assert (await titles(classroom.instructor, classroom.course))[1:] == ["a", "b", "c"]


@async_test
async def test_an_export_imports_again_without_loss(classroom: Classroom, mbz: Path, tmp_path: Path) -> None:
    def contents(course: CheckedCourse) -> list[object]:
        items = [
            (
                replace(
                    item,
                    text=IMAGE_URL.sub("", item.text),
                    files=(),
                    notes=(),
                    published=not item.draft_reason,
                    draft_reason="",
                    staff_only=bool(item.draft_reason),  # An export marks every draft.
                    assignment=item.assignment and replace(item.assignment, zone="UTC"),
                ),
                [checked.file for checked in course.files.get(item.plan_id, ())],
            )
            for item in course.model.items
            if not item.is_skipped
        ]
        return [*items, course.model.questions, course.model.scheme, len(course.model.images)]

    omar, source = classroom.instructor, mbz
    for name in ("first.imscc", "second.imscc"):
        await export_course(omar, course=await import_new(omar, source), path=(source := tmp_path / name))
    original = await read(mbz)
    scheme = original.model.scheme
    as_new = replace(scheme, late=replace(scheme.late, zone=omar.zone, excuses_granted_time=True))
    expected = [as_new if part == scheme else part for part in contents(original)]
    assert contents(await read(source)) == expected
    with pytest.raises(InvalidInputError, match="instructors"):
        await export_course(classroom.students[0], course=classroom.course, path=source)


@async_test
async def test_the_standard_part_of_an_export_has_whatever_was_not_reported(
    classroom: Classroom, mbz: Path, tmp_path: Path
) -> None:
    omar, path = classroom.instructor, tmp_path / "out.imscc"
    report = await export_course(omar, course=await import_new(omar, mbz), path=path)
    notes = {row.cells[0]: " ".join(row.notes) for row in report.rows}
    assert "due date, rubric" in notes["Lab report"]
    assert "due date" in notes["Test"]
    with zipfile.ZipFile(path) as archive:
        files = {name: archive.read(name) for name in archive.namelist() if name != MODEL_FILE}
    del files[QUESTIONS_FILE]
    assert any(b'src="$IMS-CC-FILEBASE$/images/1.png"' in data for data in files.values())
    model = (await read(pack(path, files))).model
    items = {item.title: item for item in model.items}
    assert (model.question_count, len(model.images)) == (4, 1)
    assert f"item:{items['notes.txt'].plan_id}" in items["Cells"].text
    assert items["Test"].quiz
    assert items["Atlas"].link == "https://example.org/a%20b"
    assert [file.name for file in items["Lab report"].files] == ["template.txt"]
    for item in model.items:
        content = item.text.encode() + b"".join(
            map(Path.read_bytes, (Path(file.path) for file in item.files))
        )
        assert item.draft_reason or b"SECRET" not in content


@async_test
async def test_exported_paths_need_no_decoding_and_our_import_restores_the_names(
    classroom: Classroom, tmp_path: Path
) -> None:
    omar = classroom.instructor
    path = tmp_path / "out.imscc"
    name = "lección #1 (50%).txt"
    course = await import_new(omar, pack(tmp_path / "course", {name: "Notes"}))
    await export_course(omar, course=course, path=path)
    with zipfile.ZipFile(path) as archive:
        url = etree.fromstring(archive.read("imsmanifest.xml")).find(".//{*}file").get("href")
        assert url.endswith("/lección__1__50__.txt")
        assert archive.read(url) == b"Notes"
    assert (await read(path)).model.items[-1].files[0].name == name


def forum_export(folder: Path) -> Path:
    backup = MoodleBackup()
    backup.section("Week 1")
    backup.add("forum", "Debate", intro="Was Rome right?", type="qanda", grade_forum=15, duedate=DUE_S)
    return pack(folder / "forum.mbz", backup.finish())


@async_test
async def test_a_topic_survives_an_export(classroom: Classroom, tmp_path: Path) -> None:
    omar = classroom.instructor
    path = tmp_path / "out.imscc"
    first = await import_new(omar, forum_export(tmp_path))
    report = await export_course(omar, course=first, path=path)
    assert "points, when posts are shown, due date" in report.rows[-1].notes[0]
    (original,) = await omar.query(list_assignments, first)
    (copied,) = await omar.query(list_assignments, await import_new(omar, path))
    assert copied.content == original.content
    assert (copied.content.kind.has_posts, copied.content.points) == (True, 1500)
    with zipfile.ZipFile(path) as archive:
        files = {name: archive.read(name) for name in archive.namelist() if name != MODEL_FILE}
    _section, standard, *_files = (await read(pack(path, files))).model.items
    assert (standard.kind, standard.text) == (Kind.DISCUSSION, "Was Rome right?")


@async_test
async def test_work_for_selected_students_is_exported_without_them(
    classroom: Classroom, tmp_path: Path
) -> None:
    omar, course, path = classroom.instructor, classroom.course, tmp_path / "out.imscc"
    quiz = QuizDraft("Retake", selected_only=True, students=(classroom.students[0].person.number,))
    await save_quiz_draft(ItemBank(omar, course), 1, quiz)
    report = await export_course(omar, course=course, path=path)
    assert "selection of students" in report.rows[-1].notes[0]
    assert (await read(path)).model.items[-1].quiz == QuizDraft("Retake")


@async_test
async def test_a_cancelled_export_keeps_the_earlier_file(classroom: Classroom, tmp_path: Path) -> None:
    folder = pack(tmp_path / "exports", {"a.imscc": "earlier"})

    def cancel(_done: int, _total: int) -> None:
        task.cancel()

    task = asyncio.create_task(
        export_course(
            classroom.instructor, course=classroom.course, path=folder / "a.imscc", on_progress=cancel
        )
    )
    await asyncio.wait([task])
    assert task.cancelled()
    assert [path.read_text() for path in folder.iterdir()] == ["earlier"]


@async_test
async def test_importing_again_respects_what_changed_in_between(classroom: Classroom, mbz: Path) -> None:
    omar = classroom.instructor
    course = await import_new(omar, mbz)
    await (bank := ItemBank(omar, course)).load()
    key, question = [*bank.items.items()][-1]
    await bank.change({key: replace(question, text="Corrected")})
    plan = await load_plan(omar, course)
    await unpublish_item(omar, plan, next(item for item in plan.items if item.title == "Cells"))
    job = CourseImport(omar, course, await read(mbz))
    await job.run(options := await job.previous_options())
    await bank.load()
    assert (len(bank.items), options.as_drafts) == (4, True)
    assert "Cells" not in [item.title for item in (await load_plan(omar, course)).items if item.record]


@async_test
async def test_a_practice_quiz_cannot_reveal_a_quiz_that_the_course_has(
    classroom: Classroom, mbz: Path
) -> None:
    omar, backup = classroom.instructor, moodle_course()
    course = await import_new(omar, mbz)
    backup.section("Revision")
    backup.add("quiz", "Rehearsal", quiz_slots(3), grade=0, reviewrightanswer=4352)
    files = {name: data for name, data in backup.finish().items() if "quiz_5" not in name}
    job = CourseImport(omar, course, await read(pack(mbz, files)))
    (row,) = (row for row in (await job.preview()).rows if row.cells[0] == "Rehearsal")
    await job.run(ImportOptions(as_drafts=False))
    (quiz,) = (item for item in (await load_plan(omar, course)).items if item.title == "Rehearsal")
    assert not quiz.record
    assert "reveal answers" in row.notes[0]


@async_test
async def test_an_unreadable_bank_is_not_taken_for_an_empty_one(classroom: Classroom, mbz: Path) -> None:
    course, admin = await import_new(classroom.instructor, mbz), classroom.admin
    (account,) = (row for row in await people.list_accounts(admin) if row.username == "omar")
    omar = await classroom.school.first_sign_in(
        classroom.school.nodes[0], await people.reinvite(admin, person=account)
    )
    with pytest.raises(CannotDecryptError):
        await CourseImport(omar, course, await read(mbz)).run(ImportOptions(as_drafts=False))


@async_test
async def test_later_solutions_join_their_section_in_a_rearranged_course(
    classroom: Classroom, tmp_path: Path
) -> None:
    omar = classroom.instructor
    book = pack(tmp_path / "book.zip", openstax_book())

    async def import_chapters(course: int, *searches: str) -> None:
        scratch = Path(tempfile.mkdtemp(dir=tmp_path))
        source = await read_course(book, scratch, choose=partial(choose_matching, searches=searches))
        await CourseImport(omar, course, source).run(ImportOptions(as_drafts=False))

    course = (await create_course(omar, COURSE)).record_id
    await import_chapters(course, "motion", "heat")
    ids = {item.title: item.plan_id for item in (await load_plan(omar, course)).items}
    await move(omar, course=course, items=[ids["About “Physics”"]], before=ids["3 Heat"])
    await import_chapters(course, "forces")
    assert (await titles(omar, course))[-3:] == [
        "Solutions and teaching notes",
        "1.1 Motion: solutions and teaching notes",
        "2.1 Forces: solutions and teaching notes",
    ]


@pytest.mark.parametrize("name", ["Assignments", "ASSIGNMENTS"])
@async_test
async def test_an_import_does_not_repeat_a_category(classroom: Classroom, tmp_path: Path, name: str) -> None:
    """Canvas's default category has the same name as ours."""
    files = canvas_course()
    groups = "course_settings/assignment_groups.xml"
    files[groups] = str(files[groups]).replace(">Essays<", f">{name}<")

    checked = await read(pack(tmp_path / "history.imscc", files))
    assert name in [category.name for category in checked.model.scheme.categories]
    await CourseImport(classroom.instructor, classroom.course, checked).run(ImportOptions(as_drafts=False))
    scheme = await load_scheme(classroom.instructor, classroom.course)
    assert [category_name(each).lower() for each in scheme.categories].count("assignments") == 1


@async_test
async def test_an_import_warns_if_the_course_reads_numbers_differently(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff = classroom.instructor

    async def new_course(locale: str) -> int:
        return (await create_course(staff, replace(COURSE, locale=locale))).record_id

    spanish = await new_course("es_ES")
    await ItemBank(staff, spanish).add([WATER])
    await export_course(staff, course=spanish, path=tmp_path / "course.imscc")
    source = await read(tmp_path / "course.imscc")
    brazilian = await CourseImport(staff, await new_course("pt_BR"), source).preview()
    assert brazilian.notes == ()
    mexican = await CourseImport(staff, await new_course("es_MX"), source).preview()
    assert "numbers like 1.234,5, but this course uses 1,234.5" in " ".join(mexican.notes)
