"""The print subprocess (`lms-desktop printpaper`). It does one step of one `PrintJob` for each request.

Pages are drawn in the students' language. Warnings and errors are for the person who prints, so the functions
that word them return to that person's language with `override_language(None)`.
"""

import logging
import math
from collections.abc import Iterator, Sequence
from html import escape
from typing import Final, get_args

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
    SheetsPerPage,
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
    small_body_rect,
    small_sheet_size,
)
from lms_desktop.documents.paper.typesetting.pieces import MM, PieceGroup, paginate
from lms_desktop.documents.paper.typesetting.questions import (
    QuestionPieces,
    number_questions,
    question_groups,
)
from lms_desktop.documents.paper.typesetting.small_sheets import small_sheet
from lms_desktop.documents.paper.typesetting.text import TextContext, TextLayouts
from lms_desktop.i18n import (
    _,
    format_integer,
    is_right_to_left,
    ngettext,
    override_language,
    set_language,
)
from lms_desktop.locales import printout_language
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
    try:
        with printout_language(job.locale, job.school_locale):
            printer = _RunPrinter(job)
            if not isinstance(job.source, QuizKey):
                yield from printer.print_pdf(job.source)
            elif job.options.answer_sheet:
                yield from printer.print_answer_sheets(job.source)
            else:
                yield from printer.print_quiz(job.source)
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
        answers: list[KeyEntries] = []
        for number, copy in enumerate(job.copies, 1):
            questions = number_questions(self._texts, content.draw(copy.seed))
            answers.append(key_entries(key, questions, job.locale))
            self._add_copy(self._question_pages(questions), copy.name, copy.seed)
            yield PrintStep(number, len(job.copies) + 1)
        yield PrintedTest(
            PrintLayout(job.run, tuple(self._copies)),
            self._writer.finish(),
            answer_key=self._answer_key(answers),
            warnings=tuple(self._texts.warnings),
            paper_count=self._paper_count(self._writer),
            has_shuffled_options=_shuffles_options(key),
        )

    def print_answer_sheets(self, key: QuizKey) -> Iterator[PrintResponse]:
        job = self._job
        seed = job.copies[0].seed
        questions = number_questions(self._texts, key.content().draw(seed))
        per_page, bodies = self._answer_sheet(questions)
        total = len(job.copies) + job.options.question_papers + 1
        for number, copy in enumerate(job.copies, 1):
            if per_page == 1:
                self._add_copy(bodies, copy.name, seed)
            else:
                code = PageCode(job.run, number, 1)
                sheet = self._writer.add_small_sheet(bodies[0], per_page, code, copy.name)
                self._copies.append(PrintedCopy((sheet,), seed))
            yield PrintStep(number, total)
        papers = PageWriter(self._texts, job.title)
        for number in self._add_question_papers(papers, questions):
            yield PrintStep(len(job.copies) + number, total)
        answer_paper = self._paper_count(self._writer) if per_page == 1 else self._writer.page_count
        yield PrintedTest(
            PrintLayout(job.run, tuple(self._copies)),
            self._writer.finish(),
            answer_key=self._answer_key([key_entries(key, questions, job.locale)]),
            questions=papers.finish() if papers.page_count else b"",
            warnings=tuple(self._texts.warnings),
            sheets_per_page=per_page,
            paper_count=answer_paper + self._paper_count(papers),
            has_shuffled_options=_shuffles_options(key),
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
            paper_count=self._paper_count(self._writer),
        )

    def _paper_count(self, writer: PageWriter) -> int:
        return math.ceil(writer.page_count / 2) if self._job.options.duplex else writer.page_count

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

    def _answer_sheet(self, questions: Sequence[QuestionPieces]) -> tuple[SheetsPerPage, list[PageBody]]:
        """Return the most answer sheets per page that are allowed and fit, and the pages of one of them."""
        for per_page in get_args(SheetsPerPage):
            if 1 < per_page <= self._job.options.sheets_per_page:
                area = small_body_rect(small_sheet_size(self._paper, per_page))
                if sheet := small_sheet(questions, area.size()):
                    return per_page, [
                        PageBody(self._paper, self._texts.in_reading_order(sheet, area.width()))
                    ]
        area = body_rect(self._paper)
        pages = answer_sheet_pages(questions, area.size())
        return 1, [PageBody(self._paper, self._texts.in_reading_order(page, area.width())) for page in pages]

    def _add_question_papers(self, writer: PageWriter, questions: Sequence[QuestionPieces]) -> Iterator[int]:
        """Add the question papers, each on sheets of its own, and yield how many are done after each."""
        options = self._job.options
        area = plain_body_rect(self._paper)
        pages = paginate(
            self._groups(questions, area.width(), with_answers=False), area.height(), QUESTION_GAP
        )
        _check_run_length(len(pages) * options.question_papers)
        subtitle = _("Answer on your answer sheet. Do not write on these pages.")
        for number in range(1, options.question_papers + 1):
            if options.duplex and writer.page_count % 2:
                writer.add_blank_page(self._paper)
            writer.add_plain_pages(self._paper, pages, subtitle)
            yield number

    def _answer_key(self, answers: Sequence[KeyEntries]) -> bytes:
        width = plain_body_rect(self._paper).width()
        if len(set(answers)) == 1:
            return self._key_pdf([key_group(self._texts, _("All copies"), answers[0], width)])
        groups = []
        for number, (copy, entries) in enumerate(zip(self._job.copies, answers, strict=True), 1):
            heading = _("Copy {number}").format(number=number)
            groups.append(key_group(self._texts, heading, entries, width, copy.name))
        return self._key_pdf(groups)

    def _key_pdf(self, groups: Sequence[PieceGroup]) -> bytes:
        writer = PageWriter(self._texts, self._job.title)
        pages = paginate(groups, plain_body_rect(self._paper).height(), QUESTION_GAP)
        writer.add_plain_pages(self._paper, pages, _("Answer key"))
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

    @override_language(None)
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
        _check_run_length(printed + pages * (len(self._job.copies) - len(self._copies)))


@override_language(None)
def _check_run_length(pages: int) -> None:
    if pages > MAX_RUN_PAGES:
        raise PrintError(
            _("The copies would have more than {limit} pages in all.").format(
                limit=format_integer(MAX_RUN_PAGES)
            ),
            hint=_("Print fewer copies at a time."),
        )


def _shuffles_options(key: QuizKey) -> bool:
    fields = (field for item in key.items for field in item.body.fields())
    return key.settings.shuffle_options and any(field.shuffle for field in fields)
