"""What becomes of each part of an export, and of damaged ones."""

import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.assessment.quiz import MAX_ATTEMPTS, FixedQuestion, RandomDraw
from lms_desktop.import_export.courses.cartridge_writer import CartridgeWriter
from lms_desktop.import_export.courses.model import CourseFileError, CourseModel, Kind
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.splitting import split_markdown
from lms_desktop.school.courses.assignments import GradingType, SubmissionType, TopicMode
from lms_desktop.school.limits import MAX_DRAFTS
from lms_desktop.text.markdown import content_to_html
from tests.import_export.course_models import Read, find, outline
from tests.support.files.course_exports import (
    DUE_S,
    Files,
    MoodleBackup,
    canvas_course,
    moodle_course,
    pack,
    png,
    quiz_slots,
    read_source,
    tags,
)

DAY_S = 86_400


@pytest.fixture
def read(tmp_path: Path) -> Read:
    def read(source: Files | Path, name: str = "course.zip") -> CourseModel:
        path = source if isinstance(source, Path) else pack(tmp_path / name, source)
        return read_source(path, tmp_path).model

    return read


@pytest.fixture
def backup() -> MoodleBackup:
    backup = MoodleBackup()
    backup.section("$@NULL@$")
    return backup


@pytest.mark.parametrize("name", ["new.mbz", "old.zip", "unpacked"])
def test_a_moodle_backup_keeps_its_order_links_and_images(read: Read, name: str) -> None:
    model = read(moodle_course().finish(), name)
    assert outline(model) == (
        "Week 1, Cells, Lab report, Check yourself, Practice, [Test], Atlas, -Game, [Week 2], [Key], "
        "Files, notes.txt, [old.txt]"
    )
    ((url, path),) = model.images.items()
    assert Path(path).read_bytes() == png()
    page = find(model, "Cells")
    for part in (
        "10<sup>7</sup>",
        f"![Cell]({url})",
        *(f"(item:{find(model, title).plan_id})" for title in ("Lab report", "notes.txt")),
    ):
        assert part in page.text
    assert not page.notes
    assert find(model, "Week 1").text == "Start **here**."
    assert find(model, "Atlas").link == "https://example.org/a%20b"
    assert not any(b"submission" in Path(path).read_bytes() for path in model.paths)


def test_moodle_grading_settings_are_kept(read: Read) -> None:
    model = read(moodle_course().finish())
    report, quiz = find(model, "Lab report"), find(model, "Test").quiz
    assert report.rubric
    assert (report.due, report.rubric.factor.apply(report.rubric.points)) == (DUE_S * 1000, 2000)
    assert [(category.name, category.weight) for category in model.scheme.categories] == [
        ("Tests", 7500),
        ("Labs", 2500),
    ]
    assert model.scheme.rule_for(report.plan_id).category == 1
    assert quiz
    assert (quiz.points, quiz.plan.settings.minutes, quiz.plan.settings.attempts) == (1000, 10, 2)
    assert quiz.plan.entries == (FixedQuestion(1, 200), RandomDraw("Unit 2", 1, 200, (2, 3)))


@pytest.mark.parametrize(
    "module",
    [
        tags(visible=0),
        tags(availability='{"op":"&","c":[{"type":"group","id":1}]}'),
        tags(availability="{broken"),
        tags(availablefrom=DUE_S),
        "<availability_info><availability/></availability_info>",
    ],
)
def test_restricted_activities_and_their_files_are_drafts_even_if_linked(
    read: Read, backup: MoodleBackup, module: str
) -> None:
    backup.attach(
        backup.add("page", "Key", content='<a href="@@PLUGINFILE@@/key.png">42</a>', module=module),
        "mod_page/content",
        "key.png",
        png(),
    )
    url = "$@PLUGINFILEBYCONTEXT*1@$/mod_page/content/3/key.png"
    backup.add(
        "page",
        "Open",
        content=f'<img src="{url}"><a href="{url}">Key</a>',
        module=tags(availability='{"c":[]}'),
    )
    model = read(backup.finish())
    assert outline(model) == "General, [Key], Open, [Files], [key.png]"
    assert not model.images


def test_images_from_a_link_only_folder_stay_in_pages(read: Read, backup: MoodleBackup) -> None:
    backup.attach(
        backup.add("folder", "Art", module=tags(visibleoncoursepage=0)), "mod_folder/content", "a.png", png()
    )
    backup.add("page", "Open", content='<img src="$@PLUGINFILEBYCONTEXT*1@$/mod_folder/content/0/a.png">')
    backup.add("page", "Read chapter 3")
    model = read(backup.finish())
    assert (outline(model), len(model.images)) == ("General, [Art], Open, Read chapter 3", 1)


def test_a_page_lists_the_formulas_that_cannot_be_drawn(read: Read, backup: MoodleBackup) -> None:
    backup.add("page", "Water", content=r"<p>\(\ce{H2O}\) is \(\chemfig{H-O-H}\)</p>")
    (note,) = find(read(backup.finish()), "Water").notes
    assert r"\chemfig is not known" in note


def test_names_that_windows_replaced_are_found(read: Read) -> None:
    files = canvas_course()
    files["imsmanifest.xml"] = str(files["imsmanifest.xml"]).replace("essay.html", "a|b.html")
    files["essay/a_b.html"] = files.pop("essay/essay.html")
    assert find(read(files), "Essay").text == "Explain."


def test_a_practice_quiz_cannot_reveal_a_graded_question(read: Read) -> None:
    backup = moodle_course()
    backup.section("Revision")
    backup.add("quiz", "Rehearsal", quiz_slots(3, 99), grade=0, reviewrightanswer=4352)
    quiz = find(read(backup.finish()), "Rehearsal")
    assert "reveal answers" in quiz.draft_reason
    assert quiz.with_notes("Text colours were removed.").report_row.notes[0] == quiz.draft_reason
    assert quiz.notes == ("Questions left out as missing, repeated or unsupported: 1.",)


def test_books_and_subsections_become_subheadings(read: Read, backup: MoodleBackup) -> None:
    chapters = "".join(
        f'<chapter id="{number}">'
        f"{tags(pagenum=number, title=number, content='Text', hidden=hidden, subchapter=sub)}</chapter>"
        for number, hidden, sub in ((3, 0, 0), (1, 1, 0), (2, 0, 1))
    )
    subsection = backup.add("subsection", "Extras", module=tags(visible=0))
    backup.add("book", "Book", f"<chapters>{chapters}</chapters>")
    backup.section("Extras", component="mod_subsection", itemid=subsection)
    backup.add("forum", "Chat", "<discussions><post>By a student</post></discussions>", intro="Say hello")
    model = read(backup.finish())
    assert outline(model) == "General, [Extras], [Chat], Book, [1], [2], 3"
    assert find(model, "Chat").text == "Say hello"


def test_forums_become_topics_with_their_points_dates_and_category(read: Read) -> None:
    backup = moodle_course()
    backup.section("Forums")
    dates = tags(duedate=DUE_S, cutoffdate=DUE_S + DAY_S)
    key = backup.add("forum", "Debate", dates, type="qanda", grade_forum=15, scale=100, assessed=0)
    items = "".join(
        f"<grade_item>{tags(categoryid=category, gradetype=kind)}</grade_item>"
        for category, kind in ((2, 0), (3, 1))
    )
    backup.files[f"activities/forum_{key}/grades.xml"] = f"<book><grade_items>{items}</grade_items></book>"
    backup.add("forum", "Both", type="general", grade_forum=15, scale=5, assessed=1)
    backup.add("forum", "Pass", type="general", scale=-4, assessed=3)
    backup.add("forum", "Chat", module=tags(groupmode=1), type="blog", scale=100, assessed=0)
    backup.add("hsuforum", "Open Forum", type="general", scale=8, gradetype=1, anonymous=1)
    backup.add("forum", "Notices", type="news", intro="From your teacher")
    backup.files["scales.xml"] = f'<scales><scale id="4">{tags(scale="No,Yes")}</scale></scales>'
    model = read(backup.finish())
    topics = {
        item.title: item.assignment
        for item in model.items
        if item.assignment and item.assignment.kind.has_posts
    }
    assert {title: (topic.points, topic.grading) for title, topic in topics.items()} == {
        "Debate": (1500, GradingType.POINTS),
        "Both": (2000, GradingType.POINTS),
        "Pass": (200, GradingType.COMPLETION),
        "Chat": (0, GradingType.UNGRADED),
        "Open Forum": (800, GradingType.POINTS),
    }
    debate = topics["Debate"]
    assert (debate.due, debate.closes) == (DUE_S * 1000, (DUE_S + DAY_S) * 1000)
    assert debate.topic_mode is TopicMode.HIDDEN_UNTIL_REVEALED
    assert topics["Chat"].topic_mode is TopicMode.OPEN
    assert model.scheme.rule_for(find(model, "Debate").plan_id).category == 1
    assert find(model, "Chat").notes == ("Settings left out: group work.",)
    assert find(model, "Open Forum").notes == ("Settings left out: anonymous posts.",)
    assert find(model, "Notices").kind is Kind.PAGE
    assert "The posts in discussions are not imported." in model.notes


def test_a_graded_canvas_topic_keeps_its_grading(read: Read) -> None:
    assignment = tags(
        due_at="2026-01-15T21:00:00",
        points_possible=30,
        grading_type="points",
        submission_types="discussion_topic",
        rubric_identifierref="r",
        assignment_group_identifierref="Essays",
    )
    meta = tags(type="topic", require_initial_post="true", lock_at="2026-01-16T21:00:00")
    model = read(canvas_course(topic_meta=f"{meta}<assignment>{assignment}</assignment>"))
    item = find(model, "Forum")
    assert (item.kind, item.text, item.draft_reason) == (Kind.DISCUSSION, "Say hello.", "")
    assert item.assignment
    assert item.rubric
    topic = item.assignment
    assert (topic.points, topic.due, topic.closes) == (3000, DUE_S * 1000, (DUE_S + DAY_S) * 1000)
    assert topic.topic_mode is TopicMode.HIDDEN_UNTIL_REVEALED
    assert item.rubric.factor.apply(item.rubric.points) == 3000
    assert model.scheme.rule_for(item.plan_id).category == 1
    assert item.notes == ("Students had to post first. Here, posts are hidden until you reveal them.",)


def test_a_canvas_topic_with_checkpoints_is_due_with_its_first_post(read: Read) -> None:
    checkpoints = "".join(
        f'<sub_assignment tag="{tag}">{tags(due_at=due)}</sub_assignment>'
        for tag, due in (("reply_to_entry", "2026-01-20T21:00:00"), ("reply_to_topic", "2026-01-15T21:00:00"))
    )
    assignment = tags(points_possible=2, workflow_state="unpublished")
    assignment += f"<sub_assignments>{checkpoints}</sub_assignments>"
    meta = f"<assignment>{assignment}</assignment>{tags(reply_to_entry_required_count=2)}"
    item = find(read(canvas_course(topic_meta=meta)), "Forum")
    assert (item.due, item.published) == (DUE_S * 1000, False)
    assert item.notes == ("Settings left out: required replies.",)


def test_malformed_and_missing_items_do_not_stop_the_others(read: Read, backup: MoodleBackup) -> None:
    for number in range(500):
        backup.add("page", f"Page {number}", "<unclosed>" if number == 7 else "", content="Text")
    backup.add("assign", "Bad date", duedate="soon")
    backup.add("assign", "Bad points", grade=10**9)
    backup.add("url", "Bad link", externalurl="javascript:alert(1)")
    del backup.files[backup.attach(backup.add("resource", "Lost"), "mod_resource/content", "a.txt", b"a")]
    items = read(backup.finish()).items
    assert sum(item.kind is Kind.PAGE and not item.is_skipped for item in items) == 499
    reasons = [item.notes[0] for item in items if item.is_skipped]
    for reason, expected in zip(reasons, ["malformed"] * 3 + ["not a web address", "missing"], strict=True):
        assert expected in reason


def test_oversized_items_continue_in_further_ones(read: Read, backup: MoodleBackup) -> None:
    backup.add("page", "Long", content=f"<p>{'word ' * 100}</p>" * 90)
    backup.add("page", "Huge", content=f"<p>{'字' * 500}</p>" * 60)
    folder = backup.add("folder", "Data")
    for number in range(130):
        backup.attach(folder, "mod_folder/content", f"{number}.txt", b"%d" % number)
    model = read(backup.finish())
    assert outline(model) == "General, Long, Huge, Huge (2/2), Data, Data (2/2)"
    assert sum(item.text.count("字") for item in model.items) == 30_000
    assert len(model.paths) == 130


@pytest.mark.parametrize(
    ("text", "tag"),
    [
        ("| A |\n|---|\n" + "| row |\n" * 2000, "<table>"),
        ("```\n" + "row\n\n" * 2000 + "```", "<pre>"),
        ("row. " * 2000, "<p>"),
    ],
    ids=["table", "code", "paragraph"],
)
def test_a_block_that_is_split_keeps_its_form(text: str, tag: str) -> None:
    parts = split_markdown(text, 6000)
    assert all(len(part) <= 6000 and content_to_html(part).startswith(tag) for part in parts)
    assert sum(part.count("row") for part in parts) == 2000


@pytest.mark.parametrize("title", ["## Ions", "**Exercise 4.4**", "## Exercises\n\n**Exercise 4.4**"])
def test_a_long_page_is_split_before_a_title(title: str) -> None:
    exercise = title + "\n\n(a) Balance it." * 40
    assert split_markdown(f"{exercise}\n\n{exercise}", 1000) == [exercise, exercise]


def test_a_canvas_export_keeps_visibility_links_and_settings(read: Read) -> None:
    model = read({f"wrapper/{name}": data for name, data in canvas_course().items()})
    assert outline(model) == (
        "Rome, Welcome, Work, Essay, [Quiz], Forum, [Locked], -Tool, [Greece], [Later], "
        "Other content, Extra, [Plan], [News], Files, résumé.txt, [key.txt]"
    )
    assert [item.title for item in model.items if not item.published] == ["Locked", "Greece", "Later", "Plan"]
    for part in ("![Map](image:", f"(item:{find(model, 'Extra').plan_id})", "https://example.org/video"):
        assert part in find(model, "Welcome").text
    essay, quiz = find(model, "Essay"), find(model, "Quiz").quiz
    assert essay.assignment
    assert essay.rubric
    assert (essay.due, essay.rubric.points, essay.assignment.submission_type) == (
        DUE_S * 1000,
        750,
        SubmissionType.TEXT,
    )
    assert essay.assignment.closes == (DUE_S + DAY_S) * 1000
    assert model.scheme.weighted
    assert model.scheme.rule_for(essay.plan_id).category == 1
    assert quiz
    assert (quiz.plan.settings.attempts, quiz.plan.settings.shuffle_options) == (MAX_ATTEMPTS, False)


@pytest.mark.parametrize(
    "name", ["course_settings/module_meta.xml", "course_settings/files_meta.xml", "imsmanifest.xml"]
)
def test_nothing_is_published_if_visibility_is_unreadable(read: Read, name: str) -> None:
    model = read({**canvas_course(), name: "<cut"})
    assert all(item.draft_reason or item.is_skipped for item in model.items)
    assert find(model, "Extra").text == "More reading"
    assert name in model.notes[0]


@pytest.mark.parametrize(("name", "title"), [("a.mbz", "Cells"), ("a.imscc", "Extra")])
def test_a_truncated_archive_gives_drafts_of_what_is_left(
    read: Read, tmp_path: Path, name: str, title: str
) -> None:
    path = pack(tmp_path / name, moodle_course().finish() if name == "a.mbz" else canvas_course())
    path.write_bytes(path.read_bytes()[: path.stat().st_size * 6 // 10])
    model = read(path)
    assert "incomplete" in model.notes[0]
    assert find(model, title).text
    assert all(item.draft_reason or item.is_skipped for item in model.items)


def test_a_truncated_zip_is_not_mistaken_for_one_inside_it(read: Read, tmp_path: Path) -> None:
    with zipfile.ZipFile(path := tmp_path / "outer.zip", "w") as archive:
        archive.write(pack(tmp_path / "inner.zip", {"part.txt": "text"}), "inner.zip")
    path.write_bytes(path.read_bytes()[:-30])
    assert outline(read(path)) == "[inner]"


@pytest.mark.parametrize("name", ["a.mbz", "a.zip"])
def test_paths_outside_the_archive_are_reported(read: Read, tmp_path: Path, name: str) -> None:
    model = read({**moodle_course().finish(), "../escaped.txt": "text"}, name)
    assert "../escaped.txt: Its path leads outside the archive." in model.notes
    assert not list(tmp_path.rglob("escaped.txt"))


def test_unpacking_stops_at_the_size_limit(tmp_path: Path) -> None:
    with pytest.raises(CourseFileError, match="Export it in parts"):
        Package(pack(tmp_path / "a.zip", {"a": bytes(600), "b": bytes(600)}), tmp_path, max_bytes=1000)


def test_a_folder_becomes_sections(read: Read) -> None:
    files = {
        "Week 10/talk.mp4": "video",
        "Week 10/talk.en.vtt": "WEBVTT",
        "Week 2/Lab/solutions.txt": "42",
        "Week 2/intro.md": "![Cell](img/a.png) [Syllabus](../syllabus.txt)",
        "Week 2/img/a.png": png(),
        "Week 2/quiz.gift": "Cells are alive. {T}",
        "syllabus.txt": "Read.",
        ".env": "password",
    }
    model = read(files, "Biology")
    assert outline(model) == "-.env, syllabus, Week 2, intro, Lab, solutions, Week 10, talk"
    assert (len(find(model, "talk").files), len(model.images), model.question_count) == (2, 1, 1)
    assert f"item:{find(model, 'syllabus').plan_id}" in find(model, "intro").text


def test_a_link_publishes_no_image_of_a_folder(tmp_path: Path) -> None:
    files: Files = {
        "Lesson.md": "[One](key.png) [Two](old/hidden.png)",
        "Answers.md": "![](key.png)",
        "key.png": png(),
        "old/moodle_backup.xml": "",
        "old/hidden.png": png(),
    }
    model = read_source(pack(tmp_path / "course", files), tmp_path, "lesson").model
    assert [item.title for item in model.items if not item.draft_reason] == ["Lesson"]


@pytest.mark.parametrize("tag", ["<IMG SRC='a&b.png'>", '<img\nsrc="a&amp;b.png">'])
def test_an_image_that_a_page_shows_is_not_listed_as_a_draft(tmp_path: Path, tag: str) -> None:
    folder = pack(tmp_path / "course", {"Lesson.html": tag, "a&b.png": png()})
    assert outline(read_source(folder, tmp_path, "lesson").model) == "Lesson"


@pytest.mark.parametrize("name", ["الحلول", "उत्तर कुंजी", "Majibu"])
def test_an_unselected_file_is_a_draft_in_any_language(tmp_path: Path, name: str) -> None:
    folder = pack(tmp_path / "course", {f"{name}.md": "x = 4", "Lesson.md": "Solve it."})
    assert f"[{name}]" in outline(read_source(folder, tmp_path, "lesson").model)


def test_only_the_selected_files_of_a_folder_are_published(tmp_path: Path) -> None:
    names = ("Gabarito.md", "Acids/Lab/Solutions.md", "Acids/Soluciones.md", "Bases/Notes.md")
    model = read_source(pack(tmp_path / "course", dict.fromkeys(names, "x = 4")), tmp_path, "solutions").model
    assert outline(model) == "[Gabarito], Acids, [Soluciones], Lab, Solutions, [Bases], [Notes]"


def test_drafts_beyond_the_limit_are_reported(tmp_path: Path) -> None:
    files = {f"{number}.csv": "x" for number in range(MAX_DRAFTS + 1)} | {"last.csv": "x"}
    *_drafts, excess, last = read_source(pack(tmp_path / "course", files), tmp_path, "last").model.items
    assert excess.is_skipped
    assert "at most" in excess.notes[0]
    assert (last.is_skipped, last.draft_reason) == (False, "")


def test_a_zipped_folder_is_not_one_section(read: Read) -> None:
    assert outline(read({"Biology/Week 1/a.txt": "A"}, "Biology.zip")) == "Week 1, a"


@pytest.mark.skipif(sys.platform == "win32", reason="needs symbolic links")
def test_a_folder_cannot_pull_in_outside_files(read: Read, tmp_path: Path) -> None:
    (tmp_path / "photo.png").write_bytes(png())
    folder = pack(tmp_path / "course", {"page.md": "Look: ![A](../photo.png) ![B](link.png)"})
    (folder / "link.png").symlink_to(tmp_path / "photo.png")
    model = read(folder)
    assert (outline(model), model.paths) == ("-link, page", set())


def test_a_folder_publishes_no_answer_keys_and_no_other_export(read: Read, tmp_path: Path) -> None:
    files: Files = {
        **{f"old/{name}": data for name, data in moodle_course().finish().items()},
        "unit.zip": pack(tmp_path / "qti.zip", canvas_course()).read_bytes(),
        "lab.ipynb": '{"cells": [{"source": "### BEGIN SOLUTION"}]}',
        "facts.txt": "Cells are alive. {T}",
        "Key terms.txt": "Cell",
        "Solar resolution.txt": "Sun",
    }
    published = [
        item.title for item in read(files, "Biology").items if not (item.draft_reason or item.is_skipped)
    ]
    assert published == ["Key terms", "Solar resolution"]


def test_what_moodle_did_not_show_to_students_is_a_draft(read: Read, backup: MoodleBackup) -> None:
    resource = backup.add("resource", "Sheet")
    for name in ("main.txt", "spare.txt"):
        backup.attach(resource, "mod_resource/content", name, name.encode())
    page = backup.add("page", "Staff", content="SECRET")
    override = tags(roleid=5, capability="mod/page:view", permission=-1)
    backup.files[f"activities/page_{page}/roles.xml"] = (
        f"<roles><role_overrides><override>{override}</override></role_overrides></roles>"
    )
    backup.add("assign", "Exam", activity="SECRET", allowsubmissionsfromdate=DUE_S, alwaysshowdescription=1)
    assert outline(read(backup.finish())) == "General, Sheet, [Staff], [Exam], [Files], [spare.txt]"


@pytest.mark.parametrize("status", ["hidden", "draft"])
def test_random_draws_leave_out_questions_that_moodle_does_not_draw(read: Read, status: str) -> None:
    files = moodle_course().finish()
    files["questions.xml"] = status.join(str(files["questions.xml"]).rsplit("ready", 1))
    quiz = find(read(files), "Test").quiz
    assert quiz
    assert quiz.plan.entries[1] == RandomDraw("Unit 2", 1, 200, (2,))


def test_a_backup_with_a_wrong_checksum_is_not_trusted(read: Read, tmp_path: Path) -> None:
    path = pack(tmp_path / "a.mbz", moodle_course().finish())
    path.write_bytes(path.read_bytes()[:-8] + bytes(8))
    assert all(item.draft_reason or item.is_skipped for item in read(path).items)


def test_canvas_tool_registrations_are_settings_and_not_items(read: Read) -> None:
    files = canvas_course()
    expected = outline(read(files, "plain.zip"))
    tool = '<resource identifier="t" type="imsbasiclti_xmlv1p3"><file href="t.xml"/></resource>'
    files["imsmanifest.xml"] = str(files["imsmanifest.xml"]).replace("</resources>", f"{tool}</resources>")
    model = read(files | {"t.xml": "<link><title>Zoom</title></link>"})
    assert outline(model) == expected
    assert "external tools" in " ".join(model.notes)


def test_notes_name_missing_files_as_their_author_did(read: Read) -> None:
    url = "$IMS-CC-FILEBASE$/Week%201/d%C3%ADa.png?canvas_download=1"
    model = read(canvas_course() | {"wiki_content/welcome.html": f'<a href="{url}">a</a><img src="{url}">'})
    assert [" Week 1/día.png " in note for note in find(model, "Welcome").notes] == [True, True]


@pytest.mark.parametrize("entrance", ["", "link", "front page"])
def test_without_the_pages_tab_only_reachable_pages_are_published(read: Read, entrance: str) -> None:
    link, tabs = '<a href="$WIKI_REFERENCE$/pages/{}">Next</a>'.format, '[{"id":0},{"id":2,"hidden":true}]'
    meta = '<meta name="front_page" content="true"/>' if entrance == "front page" else ""
    key = '<a href="$IMS-CC-FILEBASE$/key.txt">Key</a>'
    files = canvas_course() | {
        "course_settings/course_settings.xml": f"<course>{tags(tab_configuration=tabs)}</course>",
        "wiki_content/welcome.html": link("extra") if entrance == "link" else "Hello",
        "wiki_content/extra.html": f"<title>Extra</title>{meta}<body>{link('plan')}",
        "wiki_content/plan.html": f"<title>Plan</title><body>{link('extra')} {key}",
    }
    model = read(files)
    assert not find(model, "Welcome").draft_reason
    for title in ("Extra", "Plan", "key.txt"):
        assert bool(find(model, title).draft_reason) == (not entrance)


def test_moodle_opening_and_closing_dates_are_kept(read: Read) -> None:
    backup = moodle_course()
    opens = DUE_S - DAY_S
    backup.add("assign", "Essay", allowsubmissionsfromdate=opens, duedate=DUE_S, cutoffdate=DUE_S + DAY_S)
    backup.add("quiz", "Exam", quiz_slots(2), grade=10, timeopen=opens, timeclose=DUE_S)
    model = read(backup.finish())
    essay = find(model, "Essay").assignment
    quiz = find(model, "Exam").quiz
    assert essay
    assert quiz
    assert (essay.opens, essay.closes) == (opens * 1000, (DUE_S + DAY_S) * 1000)
    assert (quiz.opens, quiz.closes) == (opens * 1000, DUE_S * 1000)


@pytest.mark.parametrize(
    ("settings", "expects_work"),
    [({"nosubmissions": 1}, False), ({"assignmenttype": "offline"}, False), ({"nosubmissions": 0}, True)],
)
def test_moodle_declares_nothing_to_submit(
    read: Read, backup: MoodleBackup, settings: dict[str, Any], expects_work: bool
) -> None:
    backup.add("assign", "Reading", **settings)
    item = find(read(backup.finish()), "Reading")
    assert item.assignment
    assert item.assignment.expects_work == expects_work
    assert bool(item.notes) == expects_work


@pytest.mark.parametrize("types", ["none", "on_paper", "not_graded", "on_paper,online_upload"])
def test_canvas_declares_nothing_to_submit_and_an_export_keeps_that(read: Read, types: str) -> None:
    files = canvas_course()
    name = "essay/assignment_settings.xml"
    files[name] = str(files[name]).replace("online_text_entry", types)
    imported = read(files)
    exported = read(dict(CartridgeWriter(imported).documents()), "export.imscc")
    for model in (imported, exported):
        essay = find(model, "Essay").assignment
        assert essay
        assert (essay.expects_work, essay.points) == ("online" in types, 750)
        assert essay.kind.has_scripts == (types == "on_paper")


def test_an_assignment_that_takes_text_and_files_does_so_after_an_import_and_an_export(read: Read) -> None:
    files = canvas_course()
    name = "essay/assignment_settings.xml"
    files[name] = str(files[name]).replace("online_text_entry", "online_text_entry,online_upload")
    imported = read(files)
    exported = read(dict(CartridgeWriter(imported).documents()), "export.imscc")
    for model in (imported, exported):
        essay = find(model, "Essay").assignment
        assert essay
        assert essay.submission_type is SubmissionType.TEXT_AND_FILES


def test_a_closing_date_before_the_due_date_is_reported(read: Read, backup: MoodleBackup) -> None:
    backup.add("assign", "Essay", duedate=DUE_S, cutoffdate=DUE_S - DAY_S)
    essay = find(read(backup.finish()), "Essay")
    assert essay.assignment
    assert essay.assignment.closes is None
    assert "closing date" in " ".join(essay.notes)


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_front_matter_is_the_title_and_not_text(tmp_path: Path, newline: str) -> None:
    files = {
        "1.md": "---\ntitle: 'Loops: repeating'\nminutes: 20\n---\n\nA loop repeats.",
        "2.md": "---\ntitle: Key\ndraft: true\n---\nx = 4",
        "3.md": "---\n\nBetween two rules.\n\n---\nAfter them.",
    }
    folder = pack(
        tmp_path / "course", {name: text.replace("\n", newline).encode() for name, text in files.items()}
    )
    loops, key, ruled = read_source(folder, tmp_path).model.items
    assert (loops.title, loops.text) == ("Loops: repeating", "A loop repeats.")
    assert loops.notes == ("Settings left out: minutes.",)
    assert key.staff_only
    assert "Between two rules." in ruled.text


@pytest.mark.parametrize(
    ("source", "title", "text"),
    [
        ("## The `race` & track\n\nDraw it.", "The race & track", "Draw it."),
        ("Track\n=====\nDraw it.", "Track", "Draw it."),
        ("---\nminutes: 20\n---\n# Track\nDraw it.", "Track", "Draw it."),
        ("---\ntitle: Race\n---\n# Track\nDraw it.", "Race", "Track Draw it."),
        ("# Track\nDraw it.\n# Turtles", "Track", "Track Draw it. Turtles"),
        ("Draw it.\n# Track", "step 2", "Draw it. Track"),
        ("# It is 4 {.solution}\nSo.\n# Track", "step 2", "Track"),
    ],
)
def test_a_page_is_named_after_the_heading_that_starts_it(
    tmp_path: Path, source: str, title: str, text: str
) -> None:
    page = read_source(pack(tmp_path / "course", {"step_2.md": source}), tmp_path).model.items[0]
    assert page.title == title
    assert page.text.replace("#", "").split() == text.split()


def test_an_unlisted_moodle_page_is_staff_only_unless_a_visible_one_links_to_it(tmp_path: Path) -> None:
    backup = MoodleBackup()
    backup.section("Week 1")
    unlisted = tags(visibleoncoursepage=0)
    linked = backup.add("page", "Linked", module=unlisted, content="<p>More</p>")
    backup.add("page", "Unlinked", module=unlisted, content="<p>Key</p>")
    chapter = f'<chapters><chapter id="1">{tags(title="Chapter", content="Key")}</chapter></chapters>'
    backup.add("book", "Book", chapter, module=unlisted)
    backup.add("page", "Start", content=f'<a href="$@PAGEVIEWBYID*{linked}@$">More</a>')
    items = read_source(pack(tmp_path / "a.mbz", backup.finish()), tmp_path).model.items
    assert [item.title for item in items if item.staff_only] == ["Unlinked", "Book", "Chapter"]
