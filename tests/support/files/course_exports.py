"""Small exports in the layouts that Moodle 4 and Canvas write. Whatever students must not get says SECRET."""

import io
import tarfile
import tempfile
import zipfile
from collections.abc import Mapping
from hashlib import sha1
from html import escape
from pathlib import Path

from PIL import Image

from lms_desktop.import_export.courses.model import ImportChoices, ReadCourse, ReadRequest
from lms_desktop.import_export.courses.reader import CourseReader

Files = dict[str, str | bytes]
DUE_S = 1_768_510_800  # 15 January 2026, 21:00 UTC


def png(colour: str = "green") -> bytes:
    Image.new("RGB", (40, 30), colour).save(data := io.BytesIO(), "PNG")
    return data.getvalue()


def tags(**values: object) -> str:
    return "".join(f"<{tag}>{escape(str(value))}</{tag}>" for tag, value in values.items())


def pack(path: Path, files: Mapping[str, str | bytes]) -> Path:
    """Write a tar.gz for .mbz, a ZIP for any other suffix, or a folder if there is none."""
    contents = {name: data.encode() if isinstance(data, str) else data for name, data in files.items()}
    if path.suffix == ".mbz":
        with tarfile.open(path, "w:gz") as tar:
            for name, data in contents.items():
                member = tarfile.TarInfo(name)
                member.size = len(data)
                tar.addfile(member, io.BytesIO(data))
    elif path.suffix:
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, data in contents.items():
                archive.writestr(name, data)
    else:
        for name, data in contents.items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_bytes(data)
    return path


def read_source(source: Path, tmp_path: Path, search: str = "") -> ReadCourse:
    """Read in this process, choosing the chapters or files that have the words of `search`."""
    reader = CourseReader(source, Path(tempfile.mkdtemp(dir=tmp_path)))
    response = reader.handle(ReadRequest("en", "open"))
    if isinstance(response, ImportChoices):
        for index, option in enumerate(response.options):
            if option.matches(search):
                reader.handle(ReadRequest("en", "add", index))
        response = reader.handle(ReadRequest("en", "build"))
    assert isinstance(response, ReadCourse)
    return response


class MoodleBackup:
    """Activities are numbered from 1, and each one's number is also its context and instance ID."""

    def __init__(self) -> None:
        self.files: Files = {
            "course/course.xml": f'<course id="7" contextid="9000">{tags(fullname="Biology")}</course>'
        }
        self._sections: list[tuple[str, list[int]]] = []
        self._listed: list[str] = []
        self._count = 0

    def section(self, name: str, **fields: object) -> None:
        self._sections.append((tags(name=name, **fields), []))

    def add(self, kind: str, name: str, xml: str = "", *, module: str = "", **fields: object) -> int:
        key = self._count = self._count + 1
        self._sections[-1][1].append(key)
        self.files[f"activities/{kind}_{key}/module.xml"] = f"<module>{module}</module>"
        self.files[f"activities/{kind}_{key}/{kind}.xml"] = (
            f'<activity contextid="{key}"><{kind} id="{key}">{tags(name=name, **fields)}{xml}</{kind}>'
            f"</activity>"
        )
        return key

    def attach(self, context: int, area: str, name: str, data: bytes) -> str:
        digest, (component, filearea) = sha1(data).hexdigest(), area.split("/")
        self._listed.append(
            tags(
                contenthash=digest,
                contextid=context,
                component=component,
                filearea=filearea,
                itemid=0,
                filepath="/",
                filename=name,
            )
        )
        self.files[member := f"files/{digest[:2]}/{digest}"] = data
        return member

    def finish(self) -> Files:
        files = {
            **self.files,
            "files.xml": f"<files>{''.join(f'<file>{file}</file>' for file in self._listed)}</files>",
        }
        files["moodle_backup.xml"] = "<moodle_backup/>"
        for number, (fields, keys) in enumerate(self._sections):
            order = tags(number=number, sequence=",".join(map(str, keys)))
            files[f"sections/section_{number}/section.xml"] = (
                f'<section id="{number}">{fields}{order}</section>'
            )
        return files


def quiz_slots(*entries: int | str) -> str:
    """Return slots worth 2 points: bank entries by number, or random questions by JSON filter."""
    slots = (
        f"<question_reference>{tags(questionbankentryid=entry)}</question_reference>"
        if isinstance(entry, int)
        else f"<question_set_reference>{tags(filtercondition=entry)}</question_set_reference>"
        for entry in entries
    )
    instances = "".join(f"<question_instance>{tags(maxmark=2)}{slot}</question_instance>" for slot in slots)
    return f"<question_instances>{instances}</question_instances>"


def _category(key: int, questions: Mapping[int, str]) -> str:
    entries = "".join(
        f'<question_bank_entry id="{entry}"><question_version><question_versions>'
        f"{tags(version=1, status='ready')}"
        f'<questions><question id="{entry}0">'
        f"{tags(parent=0, questiontext=text, questiontextformat=1, qtype='shortanswer', defaultmark=1)}"
        f'<plugin_qtype_shortanswer_question><answers><answer id="{entry}">'
        f"{tags(answertext='cell', fraction=1)}"
        "</answer></answers><shortanswer/></plugin_qtype_shortanswer_question></question></questions>"
        "</question_versions></question_version></question_bank_entry>"
        for entry, text in questions.items()
    )
    return (
        f'<question_category id="{key}">{tags(name=f"Unit {key}", parent=0)}'
        f"<question_bank_entries>{entries}</question_bank_entries></question_category>"
    )


def moodle_course() -> MoodleBackup:
    backup = MoodleBackup()
    backup.section("Week 1", summary="<p>Start <b>here</b>.</p>")
    content = (
        '<p>A cell has 10<sup>7</sup> ribosomes.</p><img src="@@PLUGINFILE@@/a%20cell.png" alt="Cell">'
        '<p><a href="$@ASSIGNVIEWBYID*2@$">Report</a> <a href="@@PLUGINFILE@@/notes.txt">Notes</a></p>'
    )
    page = backup.add("page", "Cells", content=content)
    backup.attach(page, "mod_page/content", "a cell.png", png())
    backup.attach(page, "mod_page/content", "notes.txt", b"Membranes are thin.")
    backup.attach(page, "mod_page/content", "old.txt", b"SECRET leftover")
    plugin = tags(plugin="file", subtype="assignsubmission", name="enabled", value=1)
    report = backup.add(
        "assign",
        "Lab report",
        f"<plugin_configs><plugin_config>{plugin}</plugin_config></plugin_configs>",
        intro="Describe it.",
        grade=20,
        duedate=DUE_S,
    )
    backup.attach(report, "mod_assign/introattachment", "template.txt", b"Method:")
    backup.attach(report, "assignsubmission_file/submission_files", "mia.txt", b"SECRET submission")
    levels = "".join(
        f"<level>{tags(definition=text, score=score)}</level>" for text, score in (("No", 0), ("Yes", 4))
    )
    backup.files["activities/assign_2/grading.xml"] = (
        f"<areas><area>{tags(activemethod='rubric')}<definitions><definition>{tags(method='rubric')}"
        f"<criterion>{tags(description='Method')}{levels}</criterion></definition></definitions></area>"
        f"</areas>"
    )
    backup.files["activities/assign_2/grades.xml"] = (
        f"<book><grade_items><grade_item>{tags(categoryid=3)}</grade_item></grade_items></book>"
    )
    categories = "".join(
        f'<grade_category id="{key}">{tags(depth=min(key, 2), fullname=name, aggregation=method)}'
        f"</grade_category>"
        for key, name, method in ((1, "?", 10), (2, "Tests", 13), (3, "Labs", 13))
    )
    weights = "".join(
        f"<grade_item>{tags(itemtype='category', iteminstance=key, aggregationcoef=weight)}</grade_item>"
        for key, weight in ((2, 3), (3, 1))
    )
    backup.files["gradebook.xml"] = (
        f"<gradebook><grade_categories>{categories}</grade_categories><grade_items>{weights}"
        f"</grade_items></gradebook>"
    )
    backup.add("label", "Check your...", intro="<h3>Check yourself</h3><p>Take your time.</p>")
    backup.add("quiz", "Practice", quiz_slots(1), grade=0, reviewrightanswer=4352)
    backup.add(
        "quiz",
        "Test",
        quiz_slots(2, '{"questioncategoryid": 2}'),
        grade=10,
        timelimit=600,
        attempts_number=2,
        timeclose=DUE_S,
    )
    banks = _category(1, {1: "The unit of life?"}) + _category(
        2, {key: f"SECRET question {key}" for key in (2, 3, 4)}
    )
    backup.files["questions.xml"] = f"<question_categories>{banks}</question_categories>"
    backup.add("url", "Atlas", externalurl="https://example.org/a b")
    backup.add("scorm", "Game")
    backup.section("Week 2", visible=0, summary="SECRET summary")
    backup.attach(backup.add("resource", "Key"), "mod_resource/content", "key.txt", b"SECRET key")
    return backup


def canvas_course(topic_meta: str = "") -> Files:
    def page(title: str, body: str, state: str = "active") -> str:
        return f'<title>{title}</title><meta name="workflow_state" content="{state}"/><body>{body}'

    def module(key: str, position: int, state: str, **items: str) -> str:
        listed = "".join(
            f'<item identifier="item-{ref}">'
            f"{tags(title=ref.title(), content_type=kind, identifierref=ref)}</item>"
            for ref, kind in items.items()
        )
        fields = tags(title=key, position=position, workflow_state=state)
        return f'<module identifier="{key}">{fields}<items>{listed}</items></module>'

    welcome = (
        '<img src="%24IMS-CC-FILEBASE%24/Uploaded%20Media/map.png?canvas_download=1" alt="Map">'
        '<a href="$IMS-CC-FILEBASE$/r%C3%A9sum%C3%A9.txt">Summary</a> '
        '<a href="$WIKI_REFERENCE$/pages/extra">More</a>'
        '<iframe src="https://example.org/video"></iframe>'
    )
    essay = tags(
        due_at="2026-01-15T21:00:00",
        lock_at="2026-01-16T21:00:00",
        points_possible=7.5,
        submission_types="online_text_entry",
        rubric_identifierref="r",
        assignment_group_identifierref="Essays",
    )
    quiz = tags(
        quiz_type="assignment", available="true", allowed_attempts=-1, shuffle_answers="false", time_limit=5
    )
    question = (
        '<questestinterop><assessment ident="quiz"><section><item ident="q" title="Why"><itemmetadata>'
        "<qtimetadata>"
        f"<qtimetadatafield>{tags(fieldlabel='question_type', fieldentry='essay_question')}"
        f"</qtimetadatafield>"
        "</qtimetadata></itemmetadata><presentation><material><mattext>SECRET question</mattext></material>"
        '<response_str ident="r"><render_fib/></response_str></presentation></item></section></assessment>'
        "</questestinterop>"
    )
    resources: dict[tuple[str, str], Files] = {
        ("welcome", "webcontent"): {"wiki_content/welcome.html": page("Welcome", welcome)},
        ("g1", "webcontent"): {"wiki_content/extra.html": page("Extra", "More reading")},
        ("g2", "webcontent"): {"wiki_content/plan.html": page("Plan", "SECRET plan", "unpublished")},
        ("later", "webcontent"): {
            "wiki_content/later.html": page("Later", '<a href="$IMS-CC-FILEBASE$/key.txt">SECRET</a>')
        },
        ("map", "webcontent"): {"web_resources/Uploaded Media/map.png": png()},
        ("summary", "webcontent"): {"web_resources/résumé.txt": "Rome fell."},
        ("key", "webcontent"): {"web_resources/key.txt": "SECRET key"},
        ("locked", "webcontent"): {"web_resources/locked.txt": "SECRET file"},
        ("essay", "associatedcontent"): {
            "essay/essay.html": "<p>Explain.</p>",
            "essay/assignment_settings.xml": f"<assignment>{essay}</assignment>",
        },
        ("quiz", "imsqti_xmlv1p2"): {
            "non_cc_assessments/quiz.xml.qti": question,
            "quiz/assessment_meta.xml": f'<quiz xmlns:xsi="http://a http://b">{quiz}</quiz>',
        },
        ("forum", "imsdt_xmlv1p1"): {
            "forum.xml": f"<topic>{tags(text='<p>Say hello.</p>')}</topic>",
            "forum_meta.xml": f"<topicMeta>{topic_meta}</topicMeta>",
        },
        ("news", "imsdt_xmlv1p1"): {
            "news.xml": f"<topic>{tags(title='News', text='No class')}</topic>",
            "meta.xml": f"<topicMeta>{tags(type='announcement')}</topicMeta>",
        },
    }
    listed = "".join(
        f'<resource identifier="{key}" type="{kind}">'
        + "".join(f'<file href="{name}"/>' for name in files)
        + "</resource>"
        for (key, kind), files in resources.items()
    )
    modules = module("Greece", 10, "unpublished", later="WikiPage") + module(
        "Rome",
        2,
        "active",
        welcome="WikiPage",
        work="ContextModuleSubHeader",
        essay="Assignment",
        quiz="Quizzes::Quiz",
        forum="DiscussionTopic",
        locked="Attachment",
        tool="ContextExternalTool",
    )
    settings = {
        "course_settings": tags(title="History", group_weighting_scheme="percent"),
        "module_meta": modules,
        "files_meta": f'<folders><folder path="Uploaded Media">{tags(hidden="true")}</folder></folders>'
        f'<files><file identifier="locked">{tags(locked="true")}</file></files>',
        "rubrics": f'<rubric identifier="r"><criteria><criterion>{tags(description="Style", points=7.5)}'
        "</criterion></criteria></rubric>",
        "assignment_groups": "".join(
            f'<assignmentGroup identifier="{name}">{tags(title=name, group_weight=weight)}</assignmentGroup>'
            for name, weight in (("Quizzes", 40), ("Essays", 60))
        ),
    }
    return {
        **{f"course_settings/{name}.xml": f"<{name}>{xml}</{name}>" for name, xml in settings.items()},
        **{name: data for files in resources.values() for name, data in files.items()},
        "imsmanifest.xml": f"<manifest><resources>{listed}</resources></manifest>",
    }
