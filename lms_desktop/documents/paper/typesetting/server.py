"""The print subprocess (`lms-desktop printpaper`). It does one step of one `PrintJob` for each request."""

import logging
from collections.abc import Iterator, Sequence
from html import escape
from typing import Final

import msgspec
from PySide6.QtCore import QSizeF

from lms_desktop.assessment.paper.layout import MAX_PAGES, PageCode, PrintedCopy, PrintLayout
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.documents.paper.printing import (
    PrintedTest,
    PrintError,
    PrintFailure,
    PrintJob,
    PrintResponse,
    PrintStep,
)
from lms_desktop.documents.paper.typesetting.answer_key import KeyEntries, key_entries, key_group
from lms_desktop.documents.paper.typesetting.answer_sheet import answer_sheet_pages
from lms_desktop.documents.paper.typesetting.own_pdf import OwnPdf
from lms_desktop.documents.paper.typesetting.pages import (
    PAGE_SIZES,
    PageBody,
    PageWriter,
    body_rect,
    plain_body_rect,
)
from lms_desktop.documents.paper.typesetting.pieces import MM, PieceGroup, paginate
from lms_desktop.documents.paper.typesetting.questions import (
    QuestionPieces,
    number_questions,
    question_groups,
)
from lms_desktop.documents.paper.typesetting.text import TextContext, TextLayouts
from lms_desktop.i18n import (
    _,
    format_integer,
    is_right_to_left,
    ngettext,
    set_language,
    set_regional_separators,
)
from lms_desktop.system.pipe_server import serve_requests

MAX_RUN_PAGES: Final = 5_000
QUESTION_GAP: Final = 4 * MM


def main() -> int:
    """Serve requests until the app disconnects."""
    logging.getLogger("pypdf").setLevel(logging.CRITICAL)
    steps: Iterator[PrintResponse] | None = None

    def handle(request: bytes) -> bytes:
        nonlocal steps
        steps = steps or _run(msgspec.msgpack.decode(request, type=PrintJob))
        return msgspec.msgpack.encode(next(steps))

    serve_requests(handle)
    return 0


def _run(job: PrintJob) -> Iterator[PrintResponse]:
    set_language(job.language)
    set_regional_separators(job.locale.language, job.locale.decimal, job.locale.group)
    printer = _RunPrinter(job)
    try:
        if isinstance(job.source, QuizKey):
            yield from printer.print_quiz(job.source)
        else:
            yield from printer.print_pdf(job.source)
    except PrintError as error:
        yield PrintFailure(error.message, error.hint)


class _RunPrinter:
    def __init__(self, job: PrintJob) -> None:
        self._job = job
        self._paper = PAGE_SIZES[job.options.page_size]
        self._texts = TextLayouts(
            is_rtl=job.locale.is_right_to_left if job.locale.tag else is_right_to_left()
        )
        self._writer = PageWriter(self._texts, job.title)
        self._copies: list[PrintedCopy] = []

    def print_quiz(self, key: QuizKey) -> Iterator[PrintResponse]:
        job = self._job
        content = key.content()
        is_sheet = job.options.answer_sheet
        answers: list[KeyEntries] = []
        for number, copy in enumerate(job.copies, 1):
            if number == 1 or not is_sheet:
                seed = copy.seed
                questions = number_questions(self._texts, content.draw(seed))
                bodies = self._answer_sheet(questions) if is_sheet else self._question_pages(questions)
                entries = key_entries(key, questions, job.locale)
            answers.append(entries)
            self._add_copy(bodies, copy.name, seed)
            yield PrintStep(number, len(job.copies) + 1)
        yield PrintedTest(
            PrintLayout(job.run, tuple(self._copies)),
            self._writer.finish(),
            answer_key=self._answer_key(answers),
            questions=self._question_paper(questions) if is_sheet else b"",
            warnings=tuple(self._texts.warnings),
        )

    def print_pdf(self, data: bytes) -> Iterator[PrintResponse]:
        job = self._job
        pdf = OwnPdf(data)
        self._check_length(pdf.page_count)
        total = pdf.page_count + len(job.copies) + 1
        bodies = []
        for number in range(1, pdf.page_count + 1):
            bodies.append(PageBody(pdf.load_next_page(self._paper)))
            yield PrintStep(number, total)
        for number, copy in enumerate(job.copies, pdf.page_count + 1):
            self._add_copy(bodies, copy.name, b"")
            yield PrintStep(number, total)
        yield PrintedTest(
            PrintLayout(job.run, tuple(self._copies)),
            pdf.place(self._writer.finish(), len(self._copies[0].pages)),
            warnings=tuple(self._texts.warnings),
        )

    def _groups(
        self, questions: Sequence[QuestionPieces], width: float, *, with_answers: bool
    ) -> list[PieceGroup]:
        groups = question_groups(questions, width, with_answers=with_answers)
        if not self._job.instructions.strip():
            return groups
        instructions = self._texts.markdown(self._job.instructions, width, TextContext(_("Instructions")))
        return [PieceGroup(instructions.slices), *groups]

    def _question_pages(self, questions: Sequence[QuestionPieces]) -> list[PageBody]:
        area = body_rect(self._paper)
        groups = self._groups(questions, area.width(), with_answers=True)
        return [PageBody(self._paper, page) for page in paginate(groups, area.height(), QUESTION_GAP)]

    def _answer_sheet(self, questions: Sequence[QuestionPieces]) -> list[PageBody]:
        area = body_rect(self._paper)
        pages = answer_sheet_pages(questions, area.size())
        return [PageBody(self._paper, self._texts.in_reading_order(page, area.width())) for page in pages]

    def _question_paper(self, questions: Sequence[QuestionPieces]) -> bytes:
        groups = self._groups(questions, plain_body_rect(self._paper).width(), with_answers=False)
        return self._plain_pdf(groups, _("Answer on your answer sheet. Do not write on these pages."))

    def _answer_key(self, answers: Sequence[KeyEntries]) -> bytes:
        width = plain_body_rect(self._paper).width()
        if len(set(answers)) == 1:
            return self._plain_pdf(
                [key_group(self._texts, _("All copies"), answers[0], width)], _("Answer key")
            )
        groups = []
        for number, (copy, entries) in enumerate(zip(self._job.copies, answers, strict=True), 1):
            heading = _("Copy {number}").format(number=number)
            groups.append(key_group(self._texts, heading, entries, width, copy.name))
        return self._plain_pdf(groups, _("Answer key"))

    def _plain_pdf(self, groups: Sequence[PieceGroup], subtitle: str) -> bytes:
        writer = PageWriter(self._texts, self._job.title)
        pages = paginate(groups, plain_body_rect(self._paper).height(), QUESTION_GAP)
        writer.add_plain_pages(self._paper, pages, subtitle)
        return writer.finish()

    def _add_copy(self, bodies: list[PageBody], name: str, seed: bytes) -> None:
        self._check_length(len(bodies))
        if self._job.options.duplex and len(bodies) % 2:
            bodies = [*bodies, self._extra_room(bodies[-1].size)]
        number = len(self._copies) + 1
        pages = (
            self._writer.add_coded_page(body, PageCode(self._job.run, number, page), len(bodies), name)
            for page, body in enumerate(bodies, 1)
        )
        self._copies.append(PrintedCopy(tuple(pages), seed))

    def _extra_room(self, size: QSizeF) -> PageBody:
        note = _("Extra room. If you continue an answer here, write the number of its question.")
        return PageBody(size, self._texts.html(f"<i>{escape(note)}</i>", body_rect(size).width()).whole)

    def _check_length(self, pages: int) -> None:
        """Raise `PrintError` if copies with this many pages exceed the limit for a copy or for the run."""
        limit = MAX_PAGES - MAX_PAGES % 2 if self._job.options.duplex else MAX_PAGES
        if pages > limit:
            raise PrintError(
                ngettext(
                    "The test has {count} page, and the limit is {limit}.",
                    "The test has {count} pages, and the limit is {limit}.",
                    pages,
                ).format(count=format_integer(pages), limit=limit),
                hint=_("Divide it into shorter tests."),
            )
        printed = sum(len(copy.pages) for copy in self._copies)
        if printed + pages * (len(self._job.copies) - len(self._copies)) > MAX_RUN_PAGES:
            raise PrintError(
                _("The copies would have more than {limit} pages in all.").format(
                    limit=format_integer(MAX_RUN_PAGES)
                ),
                hint=_("Print fewer copies at a time."),
            )
