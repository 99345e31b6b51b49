"""Makes the PDFs of a paper test and records their layout, in a resource-limited subprocess.

It works from its arguments alone, without a node or a signed-in user.

To cancel, cancel the task that awaits `print_quiz` or `print_pdf`. That ends the subprocess.
"""

import asyncio
import secrets
from collections.abc import Callable, Sequence
from string import ascii_uppercase, digits
from typing import Final, Literal

import msgspec

from lms_desktop.assessment.paper.layout import MAX_COPIES, RUN_ID_LENGTH, PrintLayout
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _, current_language
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimitError, ResourceLimits

PRINT_LIMITS: Final = ResourceLimits(seconds=120.0, memory=1_500_000_000)
"""The limits for each step of a print job, such as drawing one student's copy.

The first copy takes longest, because the others reuse its formulas and pictures.
"""
MAX_PDF_BYTES: Final = 100_000_000
"""The largest PDF that a teacher can supply to be printed as a test."""

PageSize = Literal["A4", "Letter"]
A4: Final[PageSize] = "A4"
LETTER: Final[PageSize] = "Letter"
SheetsPerPage = Literal[4, 2, 1]
PrintProgress = Callable[[int, int], None]
"""Called on the event loop with the number of steps that are done, and their total."""


class PrintError(UserFacingError):
    """A test cannot be printed."""


class PrintOptions(msgspec.Struct, frozen=True):
    """How to print.

    Attributes:
        duplex: Give each copy an even number of pages, so that the next one starts on a new sheet.
        answer_sheet: Print a quiz's questions once, without names, and only an answer sheet for each copy.
            Every copy then gets the first copy's seed.
        sheets_per_page: The most answer sheets to print on one page. Fewer are printed if a student's answers
            need more room. Sheets that share a page are cut apart, so `duplex` does not apply to them.
        question_papers: How many question papers to print with the answer sheets.
    """

    page_size: PageSize = "A4"
    duplex: bool = False
    answer_sheet: bool = False
    sheets_per_page: SheetsPerPage = 1
    question_papers: int = 1


class CopyToPrint(msgspec.Struct, frozen=True):
    """One copy of a test to print.

    Attributes:
        name: The student's name, or "" for a spare copy, which has a blank line for the name.
        seed: For `QuizContent.draw`. It is ignored for the teacher's own PDF.
    """

    name: str = ""
    seed: bytes = b""


class PrintedTest(msgspec.Struct, frozen=True, tag=True):
    """The result of a print run. A PDF that does not apply is empty.

    Attributes:
        copies: What students write on and return.
        answer_key: Only for a quiz.
        questions: The question papers that go with answer sheets.
        warnings: A localised sentence for each picture, formula or character that could not be printed.
            Show them before the teacher prints.
        sheets_per_page: How many of the layout's pages are on each page of `copies`, row by row.
        paper_count: The sheets of paper that `copies` and `questions` take together.
        has_shuffled_options: Some options are not in their author's order.
    """

    layout: PrintLayout
    copies: bytes
    answer_key: bytes = b""
    questions: bytes = b""
    warnings: tuple[str, ...] = ()
    sheets_per_page: SheetsPerPage = 1
    paper_count: int = 0
    has_shuffled_options: bool = False


class PrintJob(msgspec.Struct, frozen=True):
    """Describes what to print. This is the first request to the print subprocess.

    Each later request is empty, and asks the subprocess for one more step of the job.
    """

    run: str
    language: str
    title: str
    options: PrintOptions
    copies: tuple[CopyToPrint, ...]
    source: QuizKey | bytes
    instructions: str = ""
    locale: Locale = NO_LOCALE
    school_locale: Locale = NO_LOCALE


class PrintStep(msgspec.Struct, frozen=True, tag=True):
    """The print subprocess's progress report, sent after each step until the job is finished."""

    done: int
    total: int


class PrintFailure(msgspec.Struct, frozen=True, tag=True):
    """The localised text of a `PrintError`."""

    message: str
    hint: str


PrintResponse = PrintStep | PrintFailure | PrintedTest


async def print_quiz(  # noqa: PLR0913
    title: str,
    options: PrintOptions,
    copies: Sequence[CopyToPrint],
    key: QuizKey,
    progress: PrintProgress | None = None,
    *,
    instructions: str = "",
    locale: Locale = NO_LOCALE,
    school_locale: Locale = NO_LOCALE,
) -> PrintedTest:
    """Make the PDFs of a quiz on paper and its answer key.

    Each copy gets the questions that its seed draws, numbered from 1. Text-only items have no number.
    `instructions` is Markdown, and is printed above the first question. `locale` is the course's locale.
    Labels are in the `printout_language`, and warnings and errors are in the user's language.

    Raises:
        PrintError: There are no copies, or too many copies or pages, or the subprocess exceeded its limits.
    """
    job = PrintJob(
        _new_run_id(),
        current_language(),
        title,
        options,
        tuple(copies),
        key,
        instructions,
        locale,
        school_locale,
    )
    return await _print(job, progress)


async def print_pdf(
    title: str,
    options: PrintOptions,
    copies: Sequence[CopyToPrint],
    pdf: bytes,
    progress: PrintProgress | None = None,
    *,
    locale: Locale = NO_LOCALE,
    school_locale: Locale = NO_LOCALE,
) -> PrintedTest:
    """Print the teacher's own PDF, with each page scaled to fit between the corner codes.

    Raises:
        PrintError: As for `print_quiz`, or the PDF is damaged, encrypted or too long.
    """
    if len(pdf) > MAX_PDF_BYTES:
        raise PrintError(
            _("The file is larger than {size} MB.").format(size=MAX_PDF_BYTES // 1_000_000),
            hint=_("Choose a smaller file."),
        )
    return await _print(
        PrintJob(
            _new_run_id(), current_language(), title, options, tuple(copies), pdf, "", locale, school_locale
        ),
        progress,
    )


def _new_run_id() -> str:
    return "".join(secrets.choice(digits + ascii_uppercase) for _index in range(RUN_ID_LENGTH))


async def _print(job: PrintJob, progress: PrintProgress | None) -> PrintedTest:
    if not (1 <= len(job.copies) <= MAX_COPIES and 0 <= job.options.question_papers <= MAX_COPIES):
        raise PrintError(_("Print between 1 and {limit} copies at a time.").format(limit=MAX_COPIES))
    request = await asyncio.to_thread(msgspec.msgpack.encode, job)
    process = await asyncio.to_thread(LimitedProcess, "printpaper", PRINT_LIMITS)
    try:
        while True:
            match await asyncio.to_thread(_call, process, request):
                case PrintedTest() as printed:
                    return printed
                case PrintFailure(message, hint):
                    raise PrintError(message, hint=hint)
                case PrintStep(done, total) if progress is not None:
                    progress(done, total)
            request = b""
    except ResourceLimitError as error:
        raise PrintError(
            _("The test is too large or too complex to print."),
            hint=_("Print fewer copies at a time, or use fewer pages or pictures."),
        ) from error
    finally:
        process.close()


def _call(process: LimitedProcess, request: bytes) -> PrintResponse:
    response: PrintResponse = msgspec.msgpack.decode(process.call(request), type=PrintResponse)
    return response
