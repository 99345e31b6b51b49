"""Reads Gradescope's `results.json`, and writes the part that a student may see as feedback.

The format is specified at https://gradescope-autograders.readthedocs.io/en/latest/specs/.

A student's program can print anything into the results, and the feedback appears under a grader's name. Every
string is therefore shown literally, whichever output format it declares. A result that the student may not
see yet is left out altogether, because a released grade is readable as a whole.
"""

import json
import re
import unicodedata
from collections.abc import Collection, Iterator
from decimal import Decimal
from enum import StrEnum
from html import unescape
from html.parser import HTMLParser
from pathlib import Path
from typing import NamedTuple

import msgspec
from lxml.html.defs import block_tags
from lxml.html.defs import tags as html_tags

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import _, decimal_separator, format_integer
from lms_desktop.school.limits import MAX_TEXT_LENGTH
from lms_desktop.text.encoding import decode_bytes
from lms_desktop.text.markdown import escape_markdown

RESULTS_FILE = "results.json"
STDOUT_FILE = "stdout"
MAX_RESULTS_BYTES = 10_000_000
MAX_SCORE = 10**7
"""The largest score of a grader, in points. It is scaled before it is compared with the assignment's."""
_MAX_TESTS = 10_000  # Three bytes declare a test, and every run of a timer formats each one again.
_ROUNDING_ERROR = Decimal("0.005")  # Graders add floats, and may round the sum to two decimals.
_MAX_ERROR_LENGTH = 300
_MAX_NAME_LENGTH = 200
_MIN_OUTPUT_LENGTH = 100
_TABLE_BYTES = MAX_TEXT_LENGTH * 3 // 4
# Feedback is measured in UTF-8 bytes, which also keeps it within the size of an encrypted item.
_CONTENT_BYTES = MAX_TEXT_LENGTH - 1_000  # leaves room for the closing notes
_ANSI_SEQUENCE = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]")


class ResultVisibility(StrEnum):
    """When a student may see a result."""

    VISIBLE = "visible"
    AFTER_DUE_DATE = "after_due_date"
    AFTER_PUBLISHED = "after_published"
    HIDDEN = "hidden"


class GraderTest(msgspec.Struct, frozen=True):
    """One element of `tests`. A missing visibility or format is inherited from `GraderResults`."""

    score: Decimal | None = None
    max_score: Decimal | None = None
    status: str | None = None
    name: str | int | float | None = None
    number: str | int | float | None = None
    output: str | None = None
    name_format: str | None = None
    output_format: str | None = None
    visibility: ResultVisibility | None = None


class GraderResults(msgspec.Struct, frozen=True):
    """The contents of `results.json`. `stdout` is what the grader printed, from the file beside it."""

    score: Decimal | None = None
    tests: tuple[GraderTest, ...] | None = None
    output: str | None = None
    output_format: str | None = None
    test_name_format: str | None = None
    test_output_format: str | None = None
    visibility: ResultVisibility | None = None
    stdout_visibility: ResultVisibility | None = None
    stdout: str = ""

    def total(self) -> Decimal:
        """Return the top-level score, or else the sum of all tests' scores, including the hidden ones.

        Raises:
            InvalidInputError: A score is missing. It is never taken for a zero.
        """
        if self.score is not None:
            return self.score
        scores = [test.score for test in self.tests or () if test.score is not None or test.max_score]
        if not scores or None in scores:
            raise InvalidInputError(_("The results have no total, and no score for each test."))
        return sum(filter(None, scores), Decimal())

    def full_score(self) -> Decimal:
        """Return the sum of the tests' maximums, or 0 if the total may be on another scale.

        Most graders repeat the sum of the tests as the top-level score. A score of 0 fits every scale.
        """
        tests = self.tests or ()
        earned = sum(filter(None, (test.score for test in tests)), Decimal())
        if self.score is not None and (not self.score or abs(self.score - earned) > _ROUNDING_ERROR):
            return Decimal()
        return sum(filter(None, (test.max_score for test in tests)), Decimal())

    def visibility_of(self, test: GraderTest | None = None) -> ResultVisibility:
        """Return the visibility of a test, or without one, that of the top-level output."""
        own = None if test is None else test.visibility
        return own or self.visibility or ResultVisibility.VISIBLE

    def reveals_unseen_scores(self, allowed: Collection[ResultVisibility]) -> bool:
        """Return whether the total says something about results whose visibility is not `allowed`."""
        if not self.tests:
            return self.visibility_of() not in allowed
        unseen = [test for test in self.tests if self.visibility_of(test) not in allowed]
        return any(self.score is not None or test.score is not None for test in unseen)


def read_results(folder: Path) -> GraderResults:
    """Read the `results.json` in a folder, and any `stdout` beside it. Blocks.

    Raises:
        InvalidInputError: The results are missing, too large or malformed.
    """
    data = _read_start(folder / RESULTS_FILE, MAX_RESULTS_BYTES + 1)
    if not data:
        raise InvalidInputError(_("The grader wrote no results."), hint=_("See its output in “stdout”."))
    if len(data) > MAX_RESULTS_BYTES:
        message = _("The results are larger than {size} MB.")
        raise InvalidInputError(message.format(size=MAX_RESULTS_BYTES // 10**6))
    try:
        # Real graders write NaN in extra data, raw line breaks in strings, and scores as strings.
        document = json.loads(decode_bytes(data), strict=False)
        _check_test_count(document)
        results = msgspec.convert(document, GraderResults)
        _check_numbers(results)
    except (ValueError, RecursionError, msgspec.ValidationError) as error:
        reason = _shorten(str(error), _MAX_ERROR_LENGTH, " ")  # It can quote the results, and is logged.
        raise InvalidInputError(_("The results are malformed."), hint=reason) from error
    stdout = _read_start(folder / STDOUT_FILE, MAX_RESULTS_BYTES)
    return msgspec.structs.replace(results, stdout=decode_bytes(stdout))


def _read_start(path: Path, size: int) -> bytes:
    """Return b"" unless `path` is a regular file. A link could publish any of the user's files."""
    try:
        if path.is_symlink() or not path.is_file():
            return b""
        with path.open("rb") as file:
            return file.read(size)
    except OSError as error:
        raise InvalidInputError(_("The file cannot be read."), hint=str(error)) from error


def _check_test_count(document: object) -> None:
    tests = document.get("tests") if isinstance(document, dict) else None
    if isinstance(tests, list) and len(tests) > _MAX_TESTS:
        raise InvalidInputError(
            _("The results have more than {count} tests.").format(count=format_integer(_MAX_TESTS))
        )


def _check_numbers(results: GraderResults) -> None:
    numbers = [results.score]
    for test in results.tests or ():
        numbers += [test.score, test.max_score]
    for number in numbers:
        if number is not None and not (number.is_finite() and -MAX_SCORE <= number <= MAX_SCORE):
            raise ValueError(_("A score is out of range."))


class _Output(NamedTuple):
    """Something that a grader printed. `title` is Markdown, and `text` is plain."""

    title: str
    text: str


def write_feedback(results: GraderResults, allowed: Collection[ResultVisibility]) -> str:
    """Return Markdown with a table of the tests whose visibility is `allowed`, followed by their output.

    Whatever exceeds the length of a grade's feedback is cut, with a note that says so. Nodes can see the
    padded length of a grade, so they can guess that long feedback means failed tests.
    """
    tests = [test for test in results.tests or () if results.visibility_of(test) in allowed]
    names = [_name(test, position, results) for position, test in enumerate(tests, 1)]
    table = _table(tests, names)
    outputs = []
    if results.visibility_of() in allowed:
        text = _plain(results.output or "", results.output_format or "simple_format")
        outputs.append(_Output(_("Grader's message"), text))
    for test, name in zip(tests, names, strict=True):
        outputs.append(
            _Output(name, _plain(test.output or "", test.output_format or results.test_output_format))
        )
    if results.stdout_visibility in allowed:
        outputs.append(_Output(_("Grader's output"), _plain(results.stdout, "ansi")))
    outputs = [output for output in outputs if output.text]
    parts = [table, *_fit_outputs(outputs, _CONTENT_BYTES - len(table.encode()))]
    if len(tests) < len(results.tests or ()) or results.visibility_of() not in allowed:
        parts.append(_("Some results are hidden."))
    return "\n\n".join(filter(None, parts))


def literal_feedback(text: str) -> str:
    """Return Markdown that shows a grader's plain text as it is."""
    text = _printable(text).strip("\n").rstrip()
    return _code_block(text) if "\n" in text else escape_markdown(text.strip())


def _name(test: GraderTest, position: int, results: GraderResults) -> str:
    name = _plain("" if test.name is None else str(test.name), test.name_format or results.test_name_format)
    number = _printable("" if test.number is None else str(test.number))
    line = " ".join(f"{number} {name}".split()) or _("Test {number}").format(number=position)
    return escape_markdown(_shorten(line, _MAX_NAME_LENGTH, " "))


def _table(tests: list[GraderTest], names: list[str]) -> str:
    if not tests:
        return ""
    table = f"| {_('Test')} | {_('Result')} | {_('Points')} |\n|---|---|--:|"
    for test, name in zip(tests, names, strict=True):
        if len(table.encode()) > _TABLE_BYTES:
            return f"{table}\n\n{_('The other tests do not fit here.')}"
        table += f"\n| {name} | {_verdict(test)} | {_points(test)} |"
    return table


def _verdict(test: GraderTest) -> str:
    if test.status in ("passed", "failed"):
        has_passed = test.status == "passed"
    elif test.score is not None and test.max_score:
        has_passed = test.score >= test.max_score
    else:
        return ""
    return _("Passed") if has_passed else f"**{_('Failed')}**"


def _points(test: GraderTest) -> str:
    if test.score is None:
        return ""
    numbers = [test.score] if test.max_score is None else [test.score, test.max_score]
    text = " / ".join(f"{number:.2f}".rstrip("0").rstrip(".") for number in numbers)
    return text.replace(".", decimal_separator())


def _fit_outputs(outputs: list[_Output], space: int) -> Iterator[str]:
    """Yield sections that total at most `space` bytes. The longest outputs are shortened first."""

    def sections(length: int) -> list[str]:
        return [f"#### {title}\n\n{_code_block(_shorten(text, length))}" for title, text in outputs]

    def size(section: str) -> int:
        return len(f"{section}\n\n".encode())

    length = MAX_TEXT_LENGTH
    while length > _MIN_OUTPUT_LENGTH and sum(map(size, sections(length))) > space:
        length = length * 3 // 4
    for section in sections(length):
        space -= size(section)
        if space < 0:
            yield _("The rest of the output does not fit here.")
            return
        yield section


def _shorten(text: str, length: int, separator: str = "\n") -> str:
    """Cut out the middle, because a compiler's first error and a traceback's last line matter most."""
    if len(text) <= length:
        return text
    return separator.join([text[: length // 2], "…", text[-length // 2 :]])


def _code_block(text: str) -> str:
    longest = max(map(len, re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}\n{text}\n{fence}"


def _plain(text: str, text_format: str | None) -> str:
    """Return a string without its markup. Markdown is readable as it is."""
    text = _shorten(text, 2 * MAX_TEXT_LENGTH)
    if text_format in ("html", "simple_format"):
        text = "".join(_TagRemover(text).parts)
    # Compilers and test runners print colours even where the grader declares plain text.
    return _printable(_ANSI_SEQUENCE.sub("", text)).strip("\n").rstrip()


def _printable(text: str) -> str:
    """Normalise line breaks, and replace control characters and lone surrogates."""
    text = "\n".join(text.splitlines())
    return "".join(
        "\N{REPLACEMENT CHARACTER}"
        if unicodedata.category(char) in ("Cc", "Cs") and char not in "\n\t"
        else char
        for char in text
    )


class _TagRemover(HTMLParser):
    """Collects the text of HTML. What only resembles a tag, such as `<stdio.h>`, is text too."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.parts: list[str] = []
        self.feed(html.replace("<![", "&lt;!["))
        # The rest is markup that never ends, as in "i<n". Like a browser, `close` would discard it.
        self.handle_data(unescape(self.rawdata))

    def handle_data(self, data: str) -> None:
        if self.cdata_elem not in ("script", "style"):
            self.parts.append(data)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag == "br":
            self.parts.append("\n")
        elif tag not in html_tags:
            self.parts.append(self.get_starttag_text() or "")

    def handle_endtag(self, tag: str) -> None:
        if tag in ("td", "th"):
            self.parts.append("\t")
        elif tag in block_tags:
            self.parts.append("\n")
