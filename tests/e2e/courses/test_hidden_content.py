"""Students get files without notes, comments and hidden parts, unless their teacher includes them."""

import asyncio
import io
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest
from msgspec.structs import replace
from pypdf import PdfWriter
from pypdf.annotations import FreeText, Highlight, Link, Text
from pypdf.generic import ArrayObject

from lms_desktop.client.courses import course as courses
from lms_desktop.client.courses import drafts, materials
from lms_desktop.client.courses.attachments import Attachments, StoredAttachments, with_kept_files
from lms_desktop.client.courses.copy import copy_course, preview_copy
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.coursework.corrections.comparison import Correction
from lms_desktop.client.coursework.corrections.parts import ItemPart, load_copy_state
from lms_desktop.client.coursework.corrections.saving import CopyEdit, save_edit
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files.hidden_content import find_hidden_content, write_clean_copy
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.import_export.importer import CourseImport, ImportOptions
from lms_desktop.client.plan.bulk_publishing import publish_items, schedule_items
from lms_desktop.school.courses.materials import Material
from tests.documents import office_files
from tests.documents.office_files import SECRET, TABLE, unzipped, with_embedded, workbook_of
from tests.e2e.lab import COURSE, DAY_MS
from tests.support.async_tests import async_test
from tests.support.courses.course_imports import import_new, read, titles
from tests.support.courses.earlier_uploads import read_drafts, upload_half_cleaned
from tests.support.files.course_exports import MoodleBackup, pack

BOX = (10, 10, 90, 90)


def has_secret(data):
    return any(SECRET.encode() in content for content in unzipped(data).values())


async def first_file(stored):
    return await stored.read(stored.files[0])


async def find(session, course_id, title):
    (item,) = [item for item in (await load_plan(session, course_id)).items if item.title == title]
    return item


async def students_file(room, title):
    student = room.students[0]
    item = await find(student, room.course, title)
    return await first_file(await courses.open_material(student, material=item.record))


async def original(teacher, course_id, title):
    item = await find(teacher, course_id, f"{title} (original)")
    return await first_file(drafts.get_draft_files(teacher, item.draft))


def annotated_pdf(*annotations):
    writer = PdfWriter()
    writer.add_blank_page(200, 200)
    for annotation in annotations:
        writer.add_annotation(0, annotation)
    output = io.BytesIO()
    writer.write(output)
    return output.getvalue()


async def upload_uncleaned(save, room, title, folder):
    """Store a folder's files as release 0.5.0 did."""
    files = await drafts.validate_files(sorted(folder.iterdir()))
    with patch.object(drafts, "find_files_to_clean", AsyncMock(return_value=[])):
        await save(room.instructor, course=room.course, content=Material(title), files=files)


async def stored_file(teacher, course_id, title):
    item = await find(teacher, course_id, title)
    if item.draft:
        return await first_file(drafts.get_draft_files(teacher, item.draft))
    return await first_file(await courses.open_material(teacher, material=item.record))


async def publish_all(teacher, course_id):
    plan = await load_plan(teacher, course_id)
    return await publish_items(teacher, plan, [item for item in plan.items if item.draft])


@async_test
async def test_the_original_stays_encrypted_and_follows_the_course(classroom, tmp_path):
    teacher = classroom.instructor
    folder = pack(tmp_path / "files", {"a.txt": "A", "deck.pptx": office_files.pptx(), "z.txt": "Z"})
    new, _errors = await materials.prepare_materials(sorted(folder.iterdir()))
    await materials.publish(teacher, course=classroom.course, materials=new, place=Placement())
    assert (await titles(teacher, classroom.course))[1:] == ["a", "deck", "deck (original)", "z"]
    assert [item.title for item in (await publish_all(teacher, classroom.course)).skipped] == [
        "deck (original)"
    ]
    assert not has_secret(await students_file(classroom, "deck"))
    assert not list(teacher.private_dir.iterdir())
    stored = (path.read_bytes() for path in classroom.school.nodes[0].data.rglob("*") if path.is_file())
    assert not any(SECRET.encode() in data for data in stored)

    plan = await preview_copy(teacher, course=classroom.course, days=364)
    copied, _failures = await copy_course(teacher, plan=plan.as_drafts(), content=COURSE)
    await export_course(teacher, course=classroom.course, path=tmp_path / "out.imscc")
    for course_id in (classroom.course, copied, await import_new(teacher, tmp_path / "out.imscc")):
        await publish_all(teacher, course_id)
        assert await original(teacher, course_id, "deck") == office_files.pptx()


@async_test
async def test_drafts_edits_and_assignments_are_cleaned_too(classroom, tmp_path):
    teacher, student = classroom.instructor, classroom.students[0]
    path = tmp_path / "sheet.docx"
    path.write_bytes(office_files.docx())
    files = await drafts.validate_files([path])
    await drafts.save_draft(teacher, course=classroom.course, content=Material("Sheet"), files=files)
    await publish_all(teacher, classroom.course)
    assert not has_secret(await students_file(classroom, "Sheet"))

    corrected = office_files.zipped(unzipped(office_files.docx()) | {"new.xml": b"<new/>"})
    path.write_bytes(corrected)
    row = await courses.get_material(teacher, (await find(teacher, classroom.course, "Sheet")).record)
    await courses.edit_material(
        teacher, material=row.material, replaces=row.revision, content=row.content, paths=[path]
    )
    assert not has_secret(await students_file(classroom, "Sheet"))
    assert await original(teacher, classroom.course, "Sheet") == corrected

    work = await courses.get_assignment(teacher, classroom.assignment)
    content = replace(work.content, title="Essay")
    await courses.edit_assignment(
        teacher, assignment=work.assignment, replaces=work.revision, content=content, paths=[path]
    )
    assert not has_secret(
        await first_file(await courses.open_assignment(student, assignment=work.assignment))
    )
    assert await titles(teacher, classroom.course) == [
        "Essay",
        "Essay (original)",
        "Sheet",
        "Sheet (original)",
    ]


@pytest.mark.parametrize(
    ("name", "data", "reason"),
    [("marks.xlsx", office_files.xlsx(), "hidden cells"), ("old.pps", office_files.LEGACY, "not be checked")],
    ids=["workbook", "legacy"],
)
@async_test
async def test_another_kind_of_file_needs_a_choice(classroom, tmp_path, name, data, reason):
    (tmp_path / name).write_bytes(data)
    files = await drafts.validate_files([tmp_path / name])
    item = {"course": classroom.course, "content": Material("File"), "files": files}
    for save in (drafts.publish, drafts.save_draft):
        with pytest.raises(InvalidFileError, match=reason):
            await save(classroom.instructor, **item)
    await drafts.publish(classroom.instructor, **item, unchanged={files[0].file.sha256})
    assert await students_file(classroom, "File") == data


@async_test
async def test_an_import_cleans_what_it_can_and_keeps_the_rest_for_staff(classroom, tmp_path):
    backup = MoodleBackup()
    backup.section("Week 1")
    for title, name, data in (
        ("Deck", "a.pptx", office_files.pptx()),
        ("Data", "b.xlsx", office_files.xlsx()),
    ):
        backup.attach(backup.add("resource", title), "mod_resource/content", name, data)
    source = await read(pack(tmp_path / "course.mbz", backup.finish()))
    teacher = classroom.instructor
    assert not (
        await CourseImport(teacher, classroom.course, source).run(ImportOptions(as_drafts=False))
    ).rows
    await publish_all(teacher, classroom.course)
    assert (await titles(classroom.students[0], classroom.course))[1:] == ["Week 1", "Deck"]
    assert (await titles(teacher, classroom.course))[2:] == ["Deck", "Deck (original)", "Data"]
    assert not has_secret(await students_file(classroom, "Deck"))


@async_test
async def test_a_draft_of_an_earlier_release_is_cleaned_when_it_is_published(classroom, tmp_path):
    teacher = classroom.instructor
    folder = pack(tmp_path / "deck", {"deck.pptx": office_files.pptx(), "more/z.txt": "Z"})
    (folder / "empty").mkdir()
    for title in ("Now", "Later"):
        await upload_uncleaned(drafts.save_draft, classroom, title, folder)
    workbook = pack(tmp_path / "workbook", {"marks.xlsx": office_files.xlsx()})
    await upload_uncleaned(drafts.save_draft, classroom, "Marks", workbook)
    plan = await load_plan(teacher, classroom.course)
    now, later, marks = [item for item in plan.items if item.draft]

    await schedule_items(teacher, plan, [later], await teacher.now_ms() + 86_400_000, lambda *_: None)
    assert (await find(teacher, classroom.course, "Later")).scheduled_at
    assert not has_secret(await stored_file(teacher, classroom.course, "Later"))

    ((title, reason),) = (await publish_items(teacher, plan, [now, marks])).failed
    assert title == "Marks"
    assert "hidden cells" in reason
    assert not has_secret(await students_file(classroom, "Now"))
    assert await original(teacher, classroom.course, "Now") == office_files.pptx()
    published = await find(teacher, classroom.course, "Now")
    files = (await courses.get_material(teacher, published.record)).content.files
    assert [file.name for file in files.files] == ["deck.pptx", "more/z.txt"]
    assert files.empty_folders == ("empty/",)
    assert not list(teacher.private_dir.iterdir())

    assert (await publish_items(teacher, plan, [marks])).skipped == [marks]
    assert not (await publish_items(teacher, plan, [marks], owner=marks)).failed
    assert await students_file(classroom, "Marks") == (workbook / "marks.xlsx").read_bytes()


@pytest.mark.slow
@pytest.mark.parametrize("action", ["publish", "schedule", "add a file"])
@async_test
async def test_cleaning_a_file_again_keeps_the_teachers_original(classroom, tmp_path, action):
    teacher = classroom.instructor
    save = drafts.publish if action == "add a file" else drafts.save_draft
    uploaded, half_cleaned = await upload_half_cleaned(save, teacher, classroom.course, "Deck", tmp_path)
    item = await find(teacher, classroom.course, "Deck")
    if action == "add a file":
        row = await courses.get_material(teacher, item.record)
        (tmp_path / "more.txt").write_text("More")
        stored = StoredAttachments(classroom.course, item.plan_id, row.content.files, None)
        new = Attachments([tmp_path / "more.txt"], ())
        async with with_kept_files(teacher, stored, stored.names, new) as (paths, _unchanged):
            await courses.edit_material(
                teacher, material=row.material, replaces=row.revision, content=row.content, paths=paths
            )
    elif action == "publish":
        await publish_all(teacher, classroom.course)
    else:
        await drafts.save_draft(
            teacher,
            course=classroom.course,
            content=item.draft.content,
            draft=item.draft,
            publish_at=await teacher.now_ms() + DAY_MS,
        )
    assert not has_secret(await stored_file(teacher, classroom.course, "Deck"))
    assert await original(teacher, classroom.course, "Deck") == uploaded
    assert half_cleaned in await read_drafts(teacher, classroom.course)


@async_test
async def test_copies_of_an_earlier_release_are_cleaned_unless_the_teacher_chose(classroom, tmp_path):
    teacher = classroom.instructor
    for title, name, data in (
        ("Old", "a.pptx", office_files.pptx()),
        ("Marks", "b.xlsx", office_files.xlsx()),
    ):
        await upload_uncleaned(drafts.publish, classroom, title, pack(tmp_path / title, {name: data}))
    files = await drafts.validate_files(
        [pack(tmp_path / "chosen", {"c.docx": office_files.docx()}) / "c.docx"]
    )
    chosen = {"content": Material("Chosen"), "files": files, "unchanged": {files[0].file.sha256}}
    await drafts.publish(teacher, course=classroom.course, **chosen)

    plan = await preview_copy(teacher, course=classroom.course, days=364, setup_ms=None)
    at_once, failures = await copy_course(teacher, plan=plan, content=COURSE)
    assert [title for title, _reason in failures] == ["Marks"]
    as_drafts, _failures = await copy_course(teacher, plan=plan.as_drafts(), content=COURSE)
    await publish_all(teacher, as_drafts)
    for course_id in (at_once, as_drafts):
        assert not has_secret(await stored_file(teacher, course_id, "Old"))
        assert await original(teacher, course_id, "Old") == office_files.pptx()
        assert has_secret(await stored_file(teacher, course_id, "Chosen"))
        assert (await load_plan(teacher, course_id)).is_staff_only(await find(teacher, course_id, "Marks"))
    assert has_secret(await students_file(classroom, "Old"))

    await export_course(teacher, course=classroom.course, path=tmp_path / "out.imscc")
    imported = await import_new(teacher, tmp_path / "out.imscc")
    assert not has_secret(await stored_file(teacher, imported, "Old"))


@async_test
async def test_a_post_to_another_course_keeps_only_what_the_teacher_chose(classroom, tmp_path):
    teacher = classroom.instructor
    plan = await preview_copy(teacher, course=classroom.course, days=364)
    other, _failures = await copy_course(teacher, plan=plan, content=COURSE)
    await upload_uncleaned(
        drafts.publish, classroom, "Old", pack(tmp_path / "a", {"a.pptx": office_files.pptx()})
    )
    files = await drafts.validate_files([pack(tmp_path / "c", {"c.docx": office_files.docx()}) / "c.docx"])
    chosen = {"content": Material("Chosen"), "files": files, "unchanged": {files[0].file.sha256}}
    await drafts.publish(teacher, course=classroom.course, **chosen)
    for title in ("Old", "Chosen"):
        item = await find(teacher, classroom.course, title)
        target = PostTarget(other, publish_at=await teacher.now_ms() + 86_400_000)
        await post_to_course(teacher, course=classroom.course, item=item.plan_id, target=target)
    assert not has_secret(await stored_file(teacher, other, "Old"))
    assert has_secret(await stored_file(teacher, other, "Chosen"))


@pytest.mark.slow
@pytest.mark.parametrize("is_scheduled", [False, True])
@async_test
async def test_a_correction_passes_on_only_what_the_teacher_chose(classroom, tmp_path, is_scheduled):
    teacher = classroom.instructor
    other = (await courses.create_course(teacher, COURSE)).record_id
    page = Material("Deck", text="Soon")
    await drafts.publish(teacher, course=classroom.course, content=page, place=Placement(7))
    publish_at = await teacher.now_ms() + 86_400_000 if is_scheduled else None
    target = PostTarget(other, publish_at=publish_at)
    await post_to_course(teacher, course=classroom.course, item=7, target=target)

    async def correct(name, data, *, is_chosen=False):
        paths = [pack(tmp_path / name[0], {name: data}) / name]
        unchanged = {entry.file.sha256 for entry in await drafts.validate_files(paths) if is_chosen}
        before = await load_copy_state(teacher, classroom.course, 7)
        edit = {"material": before.item.record, "replaces": before.revision, "content": page}
        with patch.object(drafts, "find_files_to_clean", AsyncMock(return_value=[])):  # as 0.5.0 did
            await courses.edit_material(teacher, paths=paths, unchanged=unchanged, **edit)
        correction = Correction(before, await load_copy_state(teacher, classroom.course, 7), ())
        copy = await load_copy_state(teacher, other, 7)
        await save_edit(teacher, CopyEdit(correction, copy, [ItemPart.FILES]))

    await correct("a.pptx", office_files.pptx())
    assert not has_secret(await stored_file(teacher, other, "Deck"))
    assert await original(teacher, other, "Deck") == office_files.pptx()

    with pytest.raises(InvalidFileError, match="hidden cells"):
        await correct("b.xlsx", office_files.xlsx())
    assert not has_secret(await stored_file(teacher, other, "Deck"))

    await correct("c.docx", office_files.docx(), is_chosen=True)
    assert has_secret(await stored_file(teacher, other, "Deck"))
    assert (await find(teacher, other, "Deck")).scheduled_at == publish_at


@async_test
async def test_pdf_comments_and_zipped_documents_need_a_choice(tmp_path):
    commented = annotated_pdf(Text(rect=BOX, text=SECRET))
    plain = annotated_pdf(
        Link(rect=BOX, url="https://example.org"),
        FreeText(rect=BOX, text="Name:"),
        Highlight(rect=BOX, quad_points=ArrayObject()),
    )
    contents = {
        "commented.pdf": commented,
        "plain.pdf": plain,
        "pack.zip": office_files.zipped({"a/marks.xlsx": office_files.xlsx(), "b.pdf": commented}),
        "old.zip": office_files.zipped({"old.doc": office_files.LEGACY}),
        "site.zip": office_files.zipped({"a.html": "<p hidden>Menu</p>", "b.pdf": plain, "~$a.doc": "lock"}),
    }
    files = await drafts.validate_files(sorted(pack(tmp_path / "files", contents).iterdir()))
    hidden = await find_hidden_content(files)
    assert {content.entry.file.name: content.kinds for content in hidden} == {
        "commented.pdf": ("comments",),
        "old.zip": (),
        "pack.zip": ("cells", "comments"),
    }
    assert not any(content.is_removable for content in hidden)


async def find_in(folder, contents):
    hidden = await find_hidden_content(await drafts.validate_files(sorted(pack(folder, contents).iterdir())))
    return {content.entry.file.name: content for content in hidden}


@async_test
async def test_nested_archives_and_rich_text_need_a_choice(tmp_path):
    inner = office_files.zipped({"marks.xlsx": office_files.xlsx()})
    deep = inner
    for _level in range(5):
        deep = office_files.zipped({"more.zip": deep})
    contents = {
        "nested.zip": office_files.zipped({"week.zip": inner}),
        "deep.zip": deep,
        "key.rtf": rb"{\rtf1 2 + 2 = {\v 4}{\*\annotation Too easy}}",
        "plain.rtf": rb"{\rtf1\viewkind4\v0 C:\\v {\pict\bin3 \v }}",
    }
    hidden = await find_in(tmp_path / "files", contents)
    assert {name: content.kinds for name, content in hidden.items()} == {
        "deep.zip": (),
        "key.rtf": ("comments", "text"),
        "nested.zip": ("cells",),
    }


def showing(workbook, cells):
    parts = unzipped(workbook)
    size = f'<oleSize ref="{cells}"/></workbook>'.encode()
    return office_files.zipped(
        {**parts, "xl/workbook.xml": parts["xl/workbook.xml"].replace(b"</workbook>", size)}
    )


@async_test
async def test_an_embedded_workbook_is_hidden_content_if_it_has_more_than_the_page_shows(tmp_path):
    contents = {
        "chart.docx": with_embedded(workbook_of((*TABLE, (), (SECRET,))), in_chart=True),
        "object.docx": with_embedded(workbook_of(TABLE, ((SECRET,),)), in_chart=False),
        "cropped.docx": with_embedded(showing(workbook_of((*TABLE, (SECRET,))), "A1:B2"), in_chart=False),
        "plain-cropped.docx": with_embedded(showing(workbook_of(TABLE), "A1:B2"), in_chart=False),
        "plain-chart.docx": with_embedded(workbook_of(TABLE), in_chart=True),
        "plain-object.docx": with_embedded(workbook_of(TABLE), in_chart=False),
    }
    hidden = await find_in(tmp_path / "files", contents)
    assert {name: content.is_removable for name, content in hidden.items()} == {
        "chart.docx": True,
        "cropped.docx": False,
        "object.docx": False,
    }
    copy = await write_clean_copy(hidden["chart.docx"].entry, tmp_path / "private" / "copies", "chart")
    parts = unzipped(copy.path.read_bytes())
    assert "word/embeddings/data.xlsx" not in parts
    assert b"externalData" not in parts["word/charts/chart1.xml"]


@async_test
async def test_a_binary_object_needs_consent_unless_its_picture_shows_all_of_it(tmp_path):
    objects = {
        "cropped.docx": office_files.excel_97_object(shown_rows=2),
        "hidden-sheet.docx": (Path(office_files.__file__).with_name("marks.xls")).read_bytes(),
        "wrapped.docx": office_files.compound_file("Package", workbook_of(TABLE, ((SECRET,),))),
        "document.docx": office_files.compound_file("WordDocument", SECRET.encode()),
        "attached-file.docx": office_files.compound_file("\x01Ole10Native", b"\0\0\0\0\2\0marks.csv"),
        "damaged.docx": office_files.LEGACY,
        "plain-table.docx": office_files.excel_97_object(shown_rows=3),
        "plain-wrapped.docx": office_files.compound_file("Package", workbook_of(TABLE)),
        "plain-formula.docx": office_files.compound_file("Equation Native", b"x"),
        "plain-bitmap.docx": office_files.compound_file("\x01Ole10Native", b"\0\0\0\0BM"),
    }
    contents = {name: with_embedded(data, in_chart=False) for name, data in objects.items()}
    hidden = await find_in(tmp_path / "files", contents)
    assert {name: (content.kinds, content.is_removable) for name, content in hidden.items()} == {
        name: (("embedded",), False) for name in objects if not name.startswith("plain")
    }


@async_test
async def test_a_cancelled_publication_does_not_leave_only_the_original(classroom, tmp_path):
    teacher = classroom.instructor
    before = await titles(teacher, classroom.course)
    (tmp_path / "deck.pptx").write_bytes(office_files.pptx())
    new, _errors = await materials.prepare_materials([tmp_path / "deck.pptx"])
    uploading = asyncio.Event()

    async def upload_for_ever(*_arguments):
        uploading.set()
        await asyncio.Event().wait()

    with patch.object(materials, "upload_unencrypted", upload_for_ever):
        task = asyncio.create_task(materials.publish(teacher, course=classroom.course, materials=new))
        await uploading.wait()
        task.cancel()
        await asyncio.wait([task])
    assert task.cancelled()
    assert await titles(teacher, classroom.course) == before

    await materials.publish(teacher, course=classroom.course, materials=new)
    assert await titles(teacher, classroom.course) == [*before, "deck", "deck (original)"]
    await publish_all(teacher, classroom.course)
    assert not has_secret(await students_file(classroom, "deck"))
    assert await original(teacher, classroom.course, "deck") == office_files.pptx()
