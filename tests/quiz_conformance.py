"""Checks question import and scoring against a folder of exports: `python -m tests.quiz_conformance FOLDER`.

FOLDER/expected.json maps each file name to its questions, in order. A question has:

- `name` (a label), `kind` (see `KINDS`) and `points`.
- `responses`: each a `response` (the typed text, an option's text, or a list with one entry per selected
  option, blank or pair) and the `points` that it earns, or null if staff grade it.
- `text_has`, `feedback_has`, `code`, `formulas` (TeX), `pictures` (width, height), `table`: required content.
- `may_be_listed`: the import may report the question with a reason instead.

The exit status is 1 if anything differs.
"""

import argparse
import io
import json
import re
import sys
from collections.abc import Iterator, Sequence
from html import escape
from pathlib import Path
from typing import Any

from PIL import Image

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import item_html, item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.documents.preview.content import AttachedImage, Formula, Markup
from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.import_export.questions.conversion import QuestionFileError
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.text.html_parser import parse_html
from lms_desktop.wire import Record

KINDS = {
    "one": "single_choice",
    "several": "multiple_choice",
    "number": "numeric",
    "short": "short_answer",
    "gaps": "blanks",
    "pairs": "matching",
    "match": "matching",
    "long": "essay",
    "files": "file_upload",
    "text": "text_only",
}
TOLERANCE = 0.001
STRAY_MARKUP = re.compile(
    r"</\w+>|<(p|br|img|span|div)\b[^<>]*>|&(nbsp|lt|amp);|\{\s*[\w-]+:[^{}]*;\s*\}|##ANSWER|@@PLUGINFILE|\\\("
)


class Displayed:
    """What the app's sanitiser makes of a text."""

    def __init__(self, source: str) -> None:
        (markup,) = render_html(item_html(source), lambda _url: None, is_file=False).parts
        assert isinstance(markup, Markup)
        self.embeds = markup.embeds
        self.root = parse_html(
            re.sub(
                r"<embed (\d+)>",
                lambda tag: escape(getattr(self.embeds[int(tag[1])], "text", "")),
                markup.html,
            )
        ).root
        self.text = squeeze(self.root.text_content())


def squeeze(text: str) -> str:
    """Remove spacing and formula delimiters."""
    return re.sub(r"\s|\$|\\[()]", "", text)


def content_differences(item: QuizItem, expected: dict[str, Any]) -> Iterator[str]:
    prompt = item.prompt()
    if prompt.kind != KINDS.get(expected["kind"], expected["kind"]):
        yield f"kind is {prompt.kind}, not {expected['kind']}"
    if abs(prompt.points / 100 - expected.get("points", prompt.points / 100)) > TOLERANCE:
        yield f"worth {prompt.points / 100} points, not {expected['points']}"
    shown = Displayed(
        "\n\n".join(
            [prompt.text, *(text for field in prompt.fields for text in (field.label, *field.options))]
        )
    )
    for key, text in (
        ("text_has", shown.text),
        ("feedback_has", Displayed("\n\n".join(feedback_texts(item))).text),
    ):
        yield from (
            f"{key}: {part!r} is missing"
            for part in as_list(expected.get(key, []))
            if squeeze(part) not in text
        )
    if (
        stray := STRAY_MARKUP.search(
            "".join(shown.root.xpath("//text()[not(ancestor::pre | ancestor::code)]"))
        )
    ) and stray[0] not in str(expected):
        yield f"markup is shown as text: {stray[0]}"
    for code in as_list(expected.get("code", [])):
        if not any(
            code in block.text_content().replace("\xa0", " ") for block in shown.root.iter("pre", "code")
        ):
            yield "the code differs"
    formulas = [squeeze(embed.text) for embed in shown.embeds if isinstance(embed, Formula)]
    yield from (
        f"the formula {tex} is missing"
        for tex in expected.get("formulas", [])
        if squeeze(tex) not in formulas
    )
    if "pictures" in expected:
        files = {image.name: image.data for image in prompt.images}
        sizes = [
            list(Image.open(io.BytesIO(files[embed.path])).size)
            for embed in shown.embeds
            if isinstance(embed, AttachedImage) and embed.path in files
        ]
        if sorted(sizes) != sorted(expected["pictures"]):
            yield f"the pictures are {sizes}, not {expected['pictures']}"
    tables = [
        [[squeeze(cell.text_content()) for cell in row] for row in table.iter("tr")]
        for table in shown.root.iter("table")
    ]
    if "table" in expected and [list(map(squeeze, row)) for row in expected["table"]] not in tables:
        yield "the table differs"


def feedback_texts(value: object) -> Iterator[str]:
    if isinstance(value, Record):
        for name in value.__struct_fields__:
            yield from (
                [getattr(value, name)] if name.endswith("feedback") else feedback_texts(getattr(value, name))
            )
    elif isinstance(value, tuple):
        for part in value:
            yield from feedback_texts(part)


def as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def to_response(item: QuizItem, answer: Any) -> Response:
    """Raises ValueError if the answer names an option or blank that the question lacks."""
    fields, values = item.body.fields(), []
    if isinstance(answer, dict):
        answer = [answer.get(item_plain_text(field.label), "") for field in fields]
    for field, entry in zip(fields, as_list(answer) if len(fields) > 1 else [answer], strict=True):
        texts = [str(text) for text in as_list(entry) if text not in ("", None)]
        if field.options:
            exact, loose = (
                list(map(item_plain_text, field.options)),
                [Displayed(text).text for text in field.options],
            )
            texts = [
                str(exact.index(text) if text in exact else loose.index(squeeze(text))) for text in texts
            ]
        values.append(",".join(texts))
    return Response(0, tuple(values))


def score_differences(item: QuizItem, expected: dict[str, Any]) -> Iterator[str]:
    for case in expected.get("responses", []):
        try:
            credit = item.review(to_response(item, case["response"]), item.points).credit
        except ValueError:
            yield f"{case['response']!r} cannot be entered"
            continue
        points = None if credit is None else credit / FULL_CREDIT * item.points / 100
        if points != case["points"] and (
            None in (points, case["points"]) or abs(points - case["points"]) > TOLERANCE
        ):
            yield f"{case['response']!r} earns {points}, not {case['points']}"


def file_differences(path: Path, questions: list[dict[str, Any]]) -> Iterator[str]:
    try:
        results = list(read_questions(path.read_bytes()))
    except (OSError, QuestionFileError) as error:
        yield str(error)
        return
    if len(results) != len(questions):
        yield f"{len(results)} questions, not {len(questions)}"
    for result, expected in zip(results, questions, strict=False):
        if result.item is not None:
            for difference in (
                *content_differences(result.item, expected),
                *score_differences(result.item, expected),
            ):
                yield f"{expected['name']}: {difference}"
        elif not expected.get("may_be_listed"):
            yield f"{expected['name']}: not imported: {' '.join(result.notes)}"


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path)
    folder, failed = parser.parse_args(arguments).folder, False
    try:
        files = json.loads((folder / "expected.json").read_bytes())
    except (OSError, ValueError) as error:
        parser.error(f"cannot read expected.json: {error}")
    for name, questions in files.items():
        differences = list(file_differences(folder / name, questions))
        print(f"{name}: {len(questions)} questions, {len(differences)} differences", *differences, sep="\n  ")
        failed |= bool(differences)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
