"""Writes IMS Common Cartridge 1.3 with its assignment extension.

The standard has no due dates, rubrics or grade categories, so the cartridge also holds the `CourseModel`,
from which this app restores them. That file, the question bank (Moodle XML) and drafts are marked for
instructors only. Quizzes are also written as QTI, which keeps less of a question.
"""

import re
from collections.abc import Iterator, Sequence
from html import escape
from typing import Final

from lxml import etree
from lxml.builder import ElementMaker
from msgspec import json
from msgspec.structs import replace

from lms_desktop.assessment.items import item_image
from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.quiz import InvalidQuizError
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.model import MODEL_FILE, CourseItem, CourseModel, CourseQuestion, Kind
from lms_desktop.import_export.courses.parsing import clean_text
from lms_desktop.import_export.questions.html_text import with_mathjax_delimiters
from lms_desktop.import_export.questions.moodle_export import MoodleExport
from lms_desktop.import_export.questions.qti_export import QtiExport
from lms_desktop.import_export.questions.xml_tree import Element
from lms_desktop.import_export.report import ImportRow
from lms_desktop.school.courses.assignments import Assignment, GradingType, TopicMode
from lms_desktop.text.content_roles import label_roles
from lms_desktop.text.html_to_markdown import image_suffix
from lms_desktop.text.markdown import IMAGE_URL, ITEM_URL, content_to_html

QUESTIONS_FILE: Final = "questions-moodle.xml"
WEB_RESOURCES: Final = "web_resources"
_ASSESSMENT: Final = "imsqti_xmlv1p2/imscc_xmlv1p3/assessment"


def _maker(namespace: str) -> ElementMaker:
    return ElementMaker(namespace=namespace, nsmap={None: namespace})


_CC: Final = _maker("http://www.imsglobal.org/xsd/imsccv1p3/imscp_v1p1")
_LINK: Final = _maker("http://www.imsglobal.org/xsd/imsccv1p3/imswl_v1p3")
_TOPIC: Final = _maker("http://www.imsglobal.org/xsd/imsccv1p3/imsdt_v1p3")
_ASSIGNMENT: Final = _maker("http://www.imsglobal.org/xsd/imscc_extensions/assignment")
_CANVAS: Final = _maker("http://canvas.instructure.com/xsd/cccv1p0")
_COURSE_LOM: Final = _maker("http://ltsc.ieee.org/xsd/imsccv1p3/LOM/manifest")
_LOM: Final = _maker("http://ltsc.ieee.org/xsd/imsccv1p3/LOM/resource")


class CartridgeWriter:
    """Produces a cartridge's documents. The caller adds the files and images at the paths in the model.

    Those paths must be below `WEB_RESOURCES`, and unchanged by `plain_path`.

    Attributes:
        report: How completely other systems can import each item, and which questions changed in Moodle XML.
    """

    def __init__(self, model: CourseModel) -> None:
        self.report: list[ImportRow] = []
        self._model = model
        self._resources = _CC.resources()
        self._documents: list[tuple[str, bytes]] = []
        self._targets = {item.plan_id: _main_path(item) for item in model.items}
        self._bank = {key: question.item for key, question in enumerate(model.questions) if question.item}
        self._question_images: dict[str, bytes] = {}  # by path
        self._public_question_images: set[str] = set()

    def documents(self) -> Iterator[tuple[str, bytes]]:
        """Yield (path, content) pairs, and fill in `report`."""
        model = self._model
        root = _CC.item(identifier="root")
        section = None
        for item in model.items:
            if item.kind is Kind.SECTION or section is None:
                is_section = item.kind is Kind.SECTION
                section = (
                    _heading(item) if is_section else _CC.item(_CC.title(_("General")), identifier="general")
                )
                root.append(section)
            if item.quiz:
                notes = self._add_quiz(item, section)
            else:
                section.extend(self._add_item(item))
                notes = self._limitations(item)
            self.report.append(replace(item, draft_reason="").with_notes(*notes).report_row)
        for path, data in self._question_images.items():
            self._add_resource(path, data, is_published=path in self._public_question_images)
        public = {url for item in model.items if item.published for url in IMAGE_URL.findall(item.text)}
        for url, path in model.images.items():
            self._add_resource(path, is_published=url in public)
        if model.questions:
            export = MoodleExport()
            export.add(question.item for question in model.questions if question.item)
            self.report += [
                CourseQuestion(row.source, row.item, row.notes).report_row for row in export.report
            ]
            self._add_resource(QUESTIONS_FILE, export.to_bytes(), is_published=False)
        self._add_resource(MODEL_FILE, json.encode(model), is_published=False)
        title = _COURSE_LOM.lom(
            _COURSE_LOM.general(_COURSE_LOM.title(_COURSE_LOM.string(clean_text(model.title))))
        )
        manifest = _CC.manifest(
            _CC.metadata(_CC.schema("IMS Common Cartridge"), _CC.schemaversion("1.3.0"), title),
            _CC.organizations(_CC.organization(root, identifier="outline", structure="rooted-hierarchy")),
            self._resources,
            identifier=f"course{min(self._targets, default=0)}",
        )
        yield "imsmanifest.xml", _serialise(manifest)
        yield from self._documents

    def _limitations(self, item: CourseItem, also_lost: Sequence[str] = ()) -> list[str]:
        if item.kind is Kind.ANNOUNCEMENT:
            return [_("Only LMS Desktop can import this item.")]
        topic = item.assignment if item.kind is Kind.DISCUSSION else None
        lost = {
            _("its status as a draft"): item.kind in (Kind.SECTION, Kind.LABEL) and not item.published,
            _("points"): topic and topic.points,
            _("when posts are shown"): topic and topic.topic_mode is not TopicMode.OPEN,
            _("due date"): item.due,
            _("opening and closing dates"): item.has_availability_dates,
            _("exact points"): item.quiz and item.quiz.points,
            _("rubric"): item.rubric,
            _("file types"): item.assignment and item.assignment.required_files,
            _("grading scale"): item.assignment and item.assignment.grading is GradingType.COMPLETION,
            _("links to other items"): not all(
                self._targets.get(int(key)) for key in ITEM_URL.findall(item.text)
            ),
        }
        lost.update(dict.fromkeys(also_lost, True))
        names = ", ".join(name for name, value in lost.items() if value)
        return [_("Other systems will not import: {names}.").format(names=names)] if names else []

    def _add_resource(
        self, path: str, content: bytes | None = None, kind: str = "webcontent", *, is_published: bool
    ) -> str:
        identifier = f"resource{len(self._resources)}"
        resource = _CC.resource(
            *_audience(is_published), _CC.file(href=path), identifier=identifier, type=kind
        )
        if not kind.startswith(("imswl", "imsdt", "imsqti")):
            resource.set("href", path)
        self._resources.append(resource)
        if content is not None:
            self._documents.append((path, content))
        return identifier

    def _add_item(self, item: CourseItem) -> Iterator[Element]:
        """Add an item's resources, and yield its entries in the outline."""
        title = clean_text(item.title)

        def listed(name: str, path: str, content: bytes | None = None, kind: str = "webcontent") -> Element:
            resource = self._add_resource(path, content, kind, is_published=item.published)
            return _outline_entry(name, resource)

        if item.kind is Kind.LABEL:
            yield _heading(item)
        if item.assignment:
            yield listed(title, f"items/{item.plan_id}.xml", *self._coursework(item))
            for file in item.files:
                self._add_resource(file.path, is_published=item.published)
        elif item.kind is not Kind.ANNOUNCEMENT:
            if item.text:
                head = f'<head><meta charset="utf-8"><title>{escape(title)}</title></head>'
                page = f"<!DOCTYPE html>\n<html>{head}<body>\n{self._html(item)}</body></html>\n"
                yield listed(title, _main_path(item), page.encode())
            if item.link:
                link = _LINK.webLink(_LINK.title(title), _LINK.url(href=clean_text(item.link)))
                yield listed(title, f"items/{item.plan_id}.xml", _serialise(link), "imswl_xmlv1p3")
            for file in item.files:
                yield listed(
                    title if len(item.files) == 1 and not item.text else clean_text(file.name), file.path
                )

    def _add_quiz(self, item: CourseItem, section: Element) -> list[str]:
        """Add a quiz to a section of the outline, and return the notes for the report."""
        assert item.quiz is not None

        def store_image(image: ItemImage) -> str:
            name = item_image(image.data, image_suffix(image.data) or "").name
            path = f"{WEB_RESOURCES}/questions/{name}"
            self._question_images[path] = image.data
            if item.published:
                self._public_question_images.add(path)
            return _url(path)

        export = QtiExport(f"quiz{item.plan_id}", store_image)
        left_out = _("Only LMS Desktop can import this item.")
        try:
            document = export.write(item.title, self._html(item), item.quiz.plan, self._bank)
        except InvalidQuizError as error:
            return [left_out, str(error)]
        if document is None:
            return [left_out, *export.notes]
        resource = self._add_resource(
            f"items/{item.plan_id}.xml", _serialise(document), _ASSESSMENT, is_published=item.published
        )
        section.append(_outline_entry(clean_text(item.title), resource))
        return [*self._limitations(item, export.lost), *export.notes]

    def _coursework(self, item: CourseItem) -> tuple[bytes, str]:
        """Return the document and the resource type of an assignment or a discussion."""
        if item.kind is Kind.DISCUSSION:
            return self._topic(item), "imsdt_xmlv1p3"
        return self._assignment(item), "assignment_xmlv1p0"

    def _topic(self, item: CourseItem) -> bytes:
        files = [_TOPIC.attachment(href=f"../{file.path}") for file in item.files]
        return _serialise(
            _TOPIC.topic(
                _TOPIC.title(clean_text(item.title)),
                _TOPIC.text(self._html(item), texttype="text/html"),
                *([_TOPIC.attachments(*files)] if files else []),
            )
        )

    def _assignment(self, item: CourseItem) -> bytes:
        assert item.assignment is not None
        make = _ASSIGNMENT
        points = item.assignment.points
        files = [make.attachment(href=f"../{file.path}", role="Learner") for file in item.files]
        return _serialise(
            make.assignment(
                make.title(clean_text(item.title)),
                make.text(self._html(item), texttype="text/html"),
                *([make.attachments(*files)] if files else []),
                make.gradable("true" if points else "false", points_possible=f"{points / 100:.2f}"),
                _submission_settings(item.assignment),
                identifier=f"assignment{item.plan_id}",
            )
        )

    def _html(self, item: CourseItem) -> str:
        """Render a text with the cartridge's URLs, and with the TeX delimiters that MathJax expects."""
        html = label_roles(content_to_html(item.text))
        html = re.sub(
            f'(?<=src="){IMAGE_URL.pattern}', lambda match: _url(self._model.images.get(match[0])), html
        )
        html = re.sub(
            f'(?<=href="){ITEM_URL.pattern}', lambda match: _url(self._targets.get(int(match[1]))), html
        )
        return clean_text(with_mathjax_delimiters(html))


def plain_path(path: str) -> str:
    """Replace the characters of a path that a URL would have to percent-encode with underscores.

    Some cartridge readers do not decode percent-encoding.
    """
    return re.sub(r"[^A-Za-z0-9./\u00a1-\U0010ffff-]", "_", path)


def _url(path: str | None) -> str:
    """Return a file's URL in a document of `items/`. As in Canvas, the file base is `WEB_RESOURCES`."""
    if not path:
        return "#"
    if path.startswith(WEB_RESOURCES):
        return f"$IMS-CC-FILEBASE${path.removeprefix(WEB_RESOURCES)}"
    return f"../{path}"


def _main_path(item: CourseItem) -> str:
    """Return the path of the file that a link to this item should point to.

    It is "" for items such as assignments and quizzes, because a cartridge can link only to web content.
    """
    if item.kind in (Kind.ASSIGNMENT, Kind.QUIZ, Kind.DISCUSSION, Kind.ANNOUNCEMENT):
        return ""
    return f"items/{item.plan_id}.html" if item.text else next((file.path for file in item.files), "")


def _submission_settings(assignment: Assignment) -> Element:
    """Return the XML element that says how students hand in an assignment.

    Common Cartridge cannot express “on paper” or “nothing to submit”, so those use Canvas's extension.
    """
    make = _ASSIGNMENT
    if assignment.expects_work:
        formats = ["text"] if assignment.kind.takes_text else []
        if assignment.kind.takes_files or not formats:
            formats.append("file")
        return make.submission_formats(*(make.format(type=name) for name in formats))
    return make.extensions(
        _CANVAS.assignment(
            _CANVAS.points_possible(f"{assignment.points / 100:.2f}"),
            _CANVAS.grading_type("points" if assignment.points else "not_graded"),
            _CANVAS.submission_types("on_paper" if assignment.kind.has_scripts else "none"),
        )
    )


def _outline_entry(title: str, resource: str) -> Element:
    return _CC.item(_CC.title(title), identifier=f"item-{resource}", identifierref=resource)


def _heading(item: CourseItem) -> Element:
    return _CC.item(_CC.title(clean_text(item.title)), identifier=f"item{item.plan_id}")


def _audience(is_published: bool) -> list[Element]:
    role = _LOM.intendedEndUserRole(_LOM.source("IMSGLC_CC_Rolesv1p2"), _LOM.value("Instructor"))
    return [] if is_published else [_CC.metadata(_LOM.lom(_LOM.educational(role)))]


def _serialise(root: Element) -> bytes:
    return bytes(etree.tostring(root, encoding="UTF-8", xml_declaration=True, pretty_print=True))
