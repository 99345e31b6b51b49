"""Lays out each question of a paper test, with its bubbles or its lines to write on.

A page break never separates the bubbles of one field, so each answer can be read from a single scan.
"""

import math
import textwrap
from collections.abc import Iterator, Sequence
from functools import lru_cache
from html import escape
from itertools import groupby
from typing import Final

from PySide6.QtCore import QRectF

from lms_desktop.assessment.items import option_letter, option_text
from lms_desktop.assessment.prompts import AnswerField, ItemPrompt
from lms_desktop.assessment.readings import written_rules
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.documents.paper.typesetting.pieces import (
    MM,
    PT,
    BubbleCrop,
    Piece,
    PieceGroup,
    PlacedContent,
    Ring,
    RuledLine,
    WrittenCrop,
    in_rows,
    overlay,
    stack,
)
from lms_desktop.documents.paper.typesetting.text import (
    BODY_SIZE,
    SMALL_SIZE,
    LaidOutText,
    TextContext,
    TextLayouts,
)
from lms_desktop.i18n import _, decimal_separator

RADIUS: Final = 2.3 * MM
CLEARANCE: Final = 2.2 * MM
"""Kept empty around a ring, so that a crossed-out or circled mark can be recognised."""
ROW_HEIGHT: Final = 8.1 * MM
LINE_HEIGHT: Final = 8.5 * MM
NUMBER_WIDTH: Final = 9 * MM
LABEL_WIDTH: Final = 11 * MM
GRID_LABEL_WIDTH: Final = 9.5 * MM
POINTS_WIDTH: Final = 17 * MM
COLUMN_GAP: Final = 4 * MM
SPACE: Final = 1 * MM
MAX_PIECE_HEIGHT: Final = 200 * MM
"""The tallest content that is kept unbroken. It fits on any page, even below a "continued" heading."""
MAX_LABEL_HEIGHT: Final = 60 * MM
MAX_INTRODUCTION_HEIGHT: Final = 40 * MM
MAX_OPTION_COLUMNS: Final = 5
LINES: Final = {Algebraic.kind(): 2, Essay.kind(): 10, FileUpload.kind(): 10}
"""The number of ruled lines for an answer, by question type. Other types get one line."""

_LABEL_SIZE: Final = 9 * PT
_LEGEND_MIDDLE: Final = 3.1 * MM


class QuestionPieces:
    """Lays out one drawn question. `number` is 0 for a text-only item."""

    def __init__(self, texts: TextLayouts, prompt: ItemPrompt, number: int) -> None:
        self.prompt = prompt
        self._texts = texts
        self._number = number
        self._has_blanks = prompt.kind == FillInBlanks.kind()
        blank_prefix = f"{number}." if self._has_blanks else ""
        self._context = TextContext(_short_name(prompt.text), prompt.images, blank_prefix)

    def group(self, width: float, *, with_answers: bool) -> PieceGroup:
        """Lay out the whole question.

        Args:
            with_answers: Whether to include bubbles and ruled lines. Pass False if students answer on a
                separate sheet.
        """
        indent = NUMBER_WIDTH if self._number else 0
        text = self._markdown(self.prompt.text, width - indent - (POINTS_WIDTH if self._number else 0))
        below = [Piece(SPACE / 2), *self._notes(width - indent), *self._fields(width - indent, with_answers)]
        if self.prompt.attribution:
            source = self._texts.markdown(self.prompt.attribution, width - indent, self._context, SMALL_SIZE)
            below += [Piece(SPACE), *source.slices]
        fits = text.height + sum(piece.height for piece in below) <= MAX_PIECE_HEIGHT
        above = [text.whole] if fits else text.slices
        if with_answers and self._may_write_on(text):
            crop = WrittenCrop(self._number, self.prompt.item)
            above = [piece.cropped(width - indent, crop) for piece in above]
        pieces = [piece.moved(indent) for piece in (*above, *below)]
        continued = Piece(0)
        if self._number:
            pieces[0] = overlay(pieces[0], self._heading(text, width))
            continued = self._continued(width)
        if text.is_right_to_left:
            pieces = [piece.mirrored(width) for piece in pieces]
        return PieceGroup(pieces, continued)

    def _may_write_on(self, text: LaidOutText) -> bool:
        """Return whether the question's own text should be part of the area that graders see.

        Students also write in a blank within the text, or just after a short question.
        """
        is_written = any(not field.options for field in self.prompt.fields)
        return is_written and (self._has_blanks or text.height <= MAX_INTRODUCTION_HEIGHT)

    def label(self, index: int) -> str:
        """Return the printed number of a field, such as "7" or "7.2"."""
        has_parts = len(self.prompt.fields) > 1 or self._has_blanks
        return f"{self._number}.{index + 1}" if has_parts else str(self._number)

    def sheet_cells(self, width: float) -> list[Piece]:
        """Return each field as it is on an answer sheet: its number, and its bubbles or ruled lines."""
        return [
            self._bubble_cell(index, width) if field.options else self._written_cell(index, width)
            for index, field in enumerate(self.prompt.fields)
        ]

    def needs_full_width(self, max_options: int) -> bool:
        """Return whether the answer is too wide for an answer sheet's column of `max_options` bubbles."""
        is_long_answer = self.prompt.kind in (Essay.kind(), FileUpload.kind())
        return is_long_answer or any(len(field.options) > max_options for field in self.prompt.fields)

    def grid_row(self, index: int, pitch: float) -> Piece:
        """Return a field's number and its unlettered bubbles. A star means that several may be marked."""
        crop = self._bubble_crop(index)
        star = "" if crop.is_single else "*"
        label = self._tight(f"<b>{self.label(index)}{star}</b>", SMALL_SIZE)
        rings = []
        for position, (option, _source) in enumerate(self.prompt.fields[index].displayed_options):
            left = GRID_LABEL_WIDTH + (position + 0.5) * pitch - RADIUS
            rect = QRectF(left, ROW_HEIGHT / 2 - RADIUS, 2 * RADIUS, 2 * RADIUS)
            rings.append(PlacedContent(rect, Ring(self.prompt.item, index, option)))
        number = _centred(label, ROW_HEIGHT / 2).moved(GRID_LABEL_WIDTH - SPACE - label.width)
        row = overlay(number, Piece(ROW_HEIGHT, tuple(rings)))
        return row.cropped(GRID_LABEL_WIDTH + len(rings) * pitch, crop)

    def grid_letters(self, index: int, pitch: float) -> Piece:
        """Return the letters that go above a field's `grid_row`."""
        letters = []
        for position in range(len(self.prompt.fields[index].options)):
            letter = self._letter(position)
            letters.append(letter.whole.moved(GRID_LABEL_WIDTH + (position + 0.5) * pitch - letter.width / 2))
        return overlay(Piece(0), *letters)

    def _continued(self, width: float) -> Piece:
        """Return the heading of a page on which the question continues."""
        heading = _("Question {number} (continued)").format(number=self._number)
        return stack((self._texts.html(f"<b>{escape(heading)}</b>", width).whole, Piece(SPACE)))

    def _heading(self, text: LaidOutText, width: float) -> Piece:
        middle = min(text.first_line_middle, 2 * ROW_HEIGHT)
        number = self._tight(f"<b>{self._number}.</b>")
        amount = f"{self.prompt.points / 100:g}".replace(".", decimal_separator())
        unit = _("1 point") if self.prompt.points == 100 else _("{points} points").format(points=amount)
        points = self._tight(escape(unit), SMALL_SIZE)
        return overlay(_centred(number, middle), _centred(points, middle).moved(width - points.width))

    def _notes(self, width: float) -> Iterator[Piece]:
        fields = self.prompt.fields
        notes = []
        if self.prompt.kind == MultipleChoice.kind():
            notes.append(_("Mark all that apply."))
        elif any(field.label for field in fields):
            notes.append(_("Choose one letter for each row."))
        for index, field in enumerate(fields):
            if rules := written_rules(field):
                notes.append(f"({self.label(index)}) {rules}" if len(fields) > 1 else rules)
        return (self._note(note, width) for note in notes)

    def _fields(self, width: float, with_answers: bool) -> Iterator[Piece]:
        fields = self.prompt.fields
        if self._has_blanks:
            yield from self._blanks(width, with_answers)
        elif any(field.label for field in fields):
            yield from self._legend(fields[0], width)
            yield Piece(SPACE)
            for index in range(len(fields)):
                yield from self._labelled_row(index, width, with_answers)
        elif fields and fields[0].options:
            yield from self._options(0, width, with_answers)
        elif fields and with_answers:
            yield from [self._ruled_line(width)] * LINES.get(self.prompt.kind, 1)

    def _blanks(self, width: float, with_answers: bool) -> Iterator[Piece]:
        fields = self.prompt.fields
        for has_options, run in groupby(range(len(fields)), lambda index: bool(fields[index].options)):
            if has_options:
                for index in run:
                    options = self._options(index, width - LABEL_WIDTH, with_answers)
                    first, *rest = (piece.moved(LABEL_WIDTH) for piece in options)
                    label = self._label(index, ROW_HEIGHT / 2 if with_answers else _LEGEND_MIDDLE)
                    yield from (overlay(label, first), *rest)
            elif with_answers:
                half = (width - COLUMN_GAP) / 2
                yield from in_rows([self._written_cell(index, half) for index in run], 2, half + COLUMN_GAP)

    def _options(self, index: int, width: float, with_answers: bool) -> list[Piece]:
        """Put each bubble beside its option or, if the options need more than a page, below them all."""
        field = self.prompt.fields[index]
        if not with_answers:
            return self._legend(field, width)
        indent = _bubble_width(field) + CLEARANCE
        columns, texts = self._option_texts(field, width, indent)
        cells = []
        for position, ((option, _source), text) in enumerate(
            zip(field.displayed_options, texts, strict=True)
        ):
            middle = max(text.first_line_middle + SPACE / 2, ROW_HEIGHT / 2)
            bubble = self._bubble(index, position, option).moved(down=middle - ROW_HEIGHT / 2)
            beside = text.whole.moved(indent, middle - text.first_line_middle)
            cells.append(overlay(bubble, stack((beside, Piece(SPACE / 2)))))
        grid = stack(in_rows(cells, columns, width / columns))
        if grid.height > MAX_PIECE_HEIGHT:
            row = self._bubble_row(index, width).cropped(width, self._bubble_crop(index))
            return [*self._legend(field, width), row.moved(down=SPACE)]
        return [grid.cropped(width, self._bubble_crop(index))]

    def _option_texts(self, field: AnswerField, width: float, indent: float) -> tuple[int, list[LaidOutText]]:
        """Return a number of columns in which no option wraps, and the options in display order."""
        sources = _without_letters(
            [option_text(field, option) for option, _source in field.displayed_options]
        )
        widths = [self._markdown(source, width - indent).natural_width for source in sources]
        columns = _column_count(len(sources), int(width // (indent + max(widths) + COLUMN_GAP)))
        # At its natural width, right-to-left text stays beside its letter.
        return columns, [self._markdown(*option) for option in zip(sources, widths, strict=True)]

    def _legend(self, field: AnswerField, width: float) -> list[Piece]:
        """Return the lettered options, without bubbles."""
        indent = _letter_width(field) + 2.5 * MM
        columns, texts = self._option_texts(field, width, indent)
        options = []
        for position, text in enumerate(texts):
            first, *rest = (piece.moved(indent) for piece in text.slices)
            letter = _centred(self._letter(position), text.first_line_middle)
            options.append([overlay(letter, first).moved(down=SPACE), *rest])
        if any(text.height > MAX_PIECE_HEIGHT / 2 for text in texts):
            return [piece for option in options for piece in option]
        return in_rows([stack(option) for option in options], columns, width / columns)

    def _labelled_row(self, index: int, width: float, with_answers: bool) -> list[Piece]:
        """Return a prompt to match or an item to sort, with its bubbles beside it or else below it."""
        field = self.prompt.fields[index]
        room = width - LABEL_WIDTH
        if not with_answers:
            return self._beside_label(index, self._markdown(field.label, room), _LEGEND_MIDDLE)
        row_width = len(field.options) * _bubble_pitch(field)
        widest = max(self._markdown(other.label, room).natural_width for other in self.prompt.fields)
        text_width = min(widest, room - row_width - COLUMN_GAP)
        if text_width >= min(widest, room / 3):
            text = self._markdown(field.label, text_width)
            if text.height <= MAX_LABEL_HEIGHT:
                left = LABEL_WIDTH + text_width + COLUMN_GAP
                bubbles = self._bubble_row(index, row_width).moved(left)
                row = overlay(stack(self._beside_label(index, text, ROW_HEIGHT / 2)), bubbles)
                return [row.cropped(left + row_width, self._bubble_crop(index))]
        pieces = self._beside_label(index, self._markdown(field.label, room), ROW_HEIGHT / 2)
        last = stack((pieces[-1], self._bubble_row(index, room).moved(LABEL_WIDTH, SPACE / 2)))
        return [*pieces[:-1], last.cropped(width, self._bubble_crop(index))]

    def _beside_label(self, index: int, text: LaidOutText, middle: float) -> list[Piece]:
        first, *rest = (piece.moved(LABEL_WIDTH) for piece in text.slices)
        first = first.moved(down=max(middle - text.first_line_middle, SPACE / 2))
        return [overlay(self._label(index, middle), first), *rest]

    def _bubble_row(self, index: int, width: float) -> Piece:
        field = self.prompt.fields[index]
        bubbles = [
            self._bubble(index, position, option)
            for position, (option, _source) in enumerate(field.displayed_options)
        ]
        pitch = _bubble_pitch(field)
        return stack(in_rows(bubbles, int((width - _bubble_width(field)) // pitch) + 1, pitch))

    def _bubble(self, index: int, position: int, option: int) -> Piece:
        field = self.prompt.fields[index]
        letter = self._letter(position)
        rect = QRectF(_bubble_width(field) - 2 * RADIUS, ROW_HEIGHT / 2 - RADIUS, 2 * RADIUS, 2 * RADIUS)
        ring = Piece(ROW_HEIGHT, (PlacedContent(rect, Ring(self.prompt.item, index, option)),))
        return overlay(_centred(letter, ROW_HEIGHT / 2).moved(_letter_width(field) - letter.width), ring)

    def _bubble_crop(self, index: int) -> BubbleCrop:
        is_single = self.prompt.fields[index].kind != MultipleChoice.kind()
        return BubbleCrop(self._number, self.prompt.item, index, is_single)

    def _bubble_cell(self, index: int, width: float) -> Piece:
        cell = overlay(self._label(index), self._bubble_row(index, width - LABEL_WIDTH).moved(LABEL_WIDTH))
        if self.prompt.kind == MultipleChoice.kind():
            note = _("For question {number}, mark all that apply.").format(number=self._number)
            cell = stack((self._note(note, width).moved(down=SPACE), cell))
        return cell.cropped(width, self._bubble_crop(index))

    def _written_cell(self, index: int, width: float) -> Piece:
        lines = [self._ruled_line(width, LABEL_WIDTH)] * LINES.get(self.prompt.fields[index].kind, 1)
        return overlay(self._label(index), stack(lines))

    def _ruled_line(self, width: float, indent: float = 0) -> Piece:
        line = PlacedContent(QRectF(indent, 0, width - indent, LINE_HEIGHT - SPACE), RuledLine())
        return Piece(LINE_HEIGHT, (line,)).cropped(width, WrittenCrop(self._number, self.prompt.item))

    def _label(self, index: int, middle: float = ROW_HEIGHT / 2) -> Piece:
        return _centred(self._tight(f"<b>{self.label(index)}</b>", _LABEL_SIZE), middle)

    def _letter(self, position: int) -> LaidOutText:
        return self._tight(f"<b>{option_letter(position)}</b>", SMALL_SIZE)

    def _note(self, note: str, width: float) -> Piece:
        return stack((self._tight(f"<i>{escape(note)}</i>", SMALL_SIZE, width).whole, Piece(SPACE / 2)))

    def _tight(self, html: str, size: int = BODY_SIZE, width: float = 100 * MM) -> LaidOutText:
        return self._texts.tight(html, width, size)

    def _markdown(self, text: str, width: float) -> LaidOutText:
        return self._texts.markdown(text, width, self._context)


def number_questions(texts: TextLayouts, prompts: Sequence[ItemPrompt]) -> list[QuestionPieces]:
    """Number the prompts of a draw from 1, except for text-only items."""
    questions = []
    number = 0
    for prompt in prompts:
        number += bool(prompt.fields)
        questions.append(QuestionPieces(texts, prompt, number if prompt.fields else 0))
    return questions


def question_groups(
    questions: Sequence[QuestionPieces], width: float, *, with_answers: bool
) -> list[PieceGroup]:
    """Lay out one copy's questions. A short text-only item stays with the question that it introduces."""
    groups: list[PieceGroup] = []
    is_introduced = False
    for question in questions:
        group = question.group(width, with_answers=with_answers)
        if is_introduced and groups[-1].height + group.height <= MAX_PIECE_HEIGHT:
            group = group._replace(pieces=[*groups.pop().pieces, Piece(3 * SPACE), *group.pieces])
        groups.append(group)
        is_introduced = not question.prompt.fields and group.height <= MAX_INTRODUCTION_HEIGHT
    return groups


def _without_letters(options: list[str]) -> list[str]:
    """Remove "(A)", "(B)" and so on if every option starts with the letter that is printed beside it.

    The importer adds these labels when an option refers to others, because the screen shows no letters.
    """
    texts = []
    for position, option in enumerate(options):
        words = option.split(maxsplit=1)
        if len(words) < 2 or words[0].upper() != f"({option_letter(position)})":
            return options
        texts.append(words[1])
    return texts


def _column_count(options: int, fitting: int) -> int:
    """Return the number of columns for a question's options, given that `fitting` columns would fit.

    The options use as few rows as possible and fill them evenly. Two or three options still get four columns
    if those fit, so that they line up with other questions.
    """
    most = min(max(fitting, 1), MAX_OPTION_COLUMNS)
    if options <= most:
        return min(max(options, 4), most)
    rows = math.ceil(options / most)
    return math.ceil(options / rows)


def _centred(text: LaidOutText, middle: float) -> Piece:
    return text.whole.moved(down=max(middle - text.first_line_middle, 0))


def _letter_width(field: AnswerField) -> float:
    return 2.6 * MM * len(option_letter(len(field.options) - 1))


def _bubble_width(field: AnswerField) -> float:
    return _letter_width(field) + CLEARANCE + 2 * RADIUS


def _bubble_pitch(field: AnswerField) -> float:
    """Return the distance between bubbles in a row, which keeps each letter nearest to its own bubble."""
    return _bubble_width(field) + 3.2 * MM


@lru_cache(maxsize=5_000)
def _short_name(text: str) -> str:
    return textwrap.shorten(BLANK_MARKER.sub("____", item_plain_text(text)), 60, placeholder="…")
