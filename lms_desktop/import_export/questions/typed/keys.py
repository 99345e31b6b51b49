"""Finds the keys that a typed test states, and removes their marks from the options.

A wrong key silently changes grades, while a missing one costs a click. So a question gets a key only if each
statement about it has exactly one reading, and all of them agree.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from difflib import get_close_matches
from typing import Final, NamedTuple

from lms_desktop.i18n import N_, _
from lms_desktop.import_export.questions.typed.answer_lists import ListedAnswer, read_entries
from lms_desktop.import_export.questions.typed.labels import BULLET, LETTER, TICKS
from lms_desktop.import_export.questions.typed.lines import COLOURS, OBJECT, TypedLine, to_markdown
from lms_desktop.import_export.questions.typed.structure import (
    AnswerListSegment,
    QuestionSegment,
    Segment,
    TypedOption,
)

_SYMBOL: Final = "symbol"
_LAST_SYMBOL: Final = re.compile(r"(?<=[^\s*])(?: *\*+| +[/+#<=!@]+)\s*$")
_SIGN: Final = rf"[^\w\s{OBJECT}.,;:?%'\"“”…(){{}}\[\]]"
_AFFIX: Final = re.compile(
    rf"^(?:\*(?=\w)|{_SIGN}{{1,3}} )| (?:{_SIGN}{{1,3}}|[(\[][^\W\d]{{3,20}}[)\]]|[-–—] [^\W\d]{{3,20}})$"
)
"""What could be a teacher's own mark: a sign before or after an option, or one word that is set off."""
_LAST_LETTER: Final = re.compile(rf"(?i)(?:\s[(\[] ?|\t|  |[:=] ?){LETTER}[ .)\]]*$")
_STYLES: Final = {
    "b": N_("Bold type"),
    "u": N_("Underlining"),
    "mark": N_("Highlighting"),
    "color": N_("Text colour"),
    _SYMBOL: N_("Mark beside the option"),
}
_FORMULA_MARK: Final = re.compile(
    r'(?: mathvariant="bold(?:-italic)?"| math(?:color|background)="[^"]*")(?=[^<>]*>([^<>]*))'
    r"|\\(?:mathbf|boldsymbol|bm|boxed|underline|(?:text)?color\{[\w#]+\}|textbf)(?=\s*\{([^{}]*))"
    r"|(?<!\w)\\(?:bf(?![a-z])|color\{[\w#]+\})"  # These apply to the rest of their group.
)
"""Emphasis in MathML or TeX. One of the groups is the symbol that it applies to."""
_UNEMPHASISED: Final = {' mathvariant="bold"': ' mathvariant="normal"', r"\textbf": r"\text"}
_FORMULA_KINDS: Final = ("mathml", "tex")
_CORRECT: Final = r"(?:correct(?: answer| option)?|right answer|answer|ans)"
_TICK: Final = (
    rf"[{TICKS}]\ufe0f?(?: ?{_CORRECT}$)?|(?<!\S)[(\[]{_CORRECT}[)\]]"
    rf"|(?:←|<-+|//| -+>) ?{_CORRECT}$| [-–—]+ ?correct answer$"
)
_CROSS: Final = r"[❌✗✘]\ufe0f?|[(\[](?:incorrect|wrong)[)\]]"
_VERDICT: Final = re.compile(rf"[(\[]?(?:(?P<tick>{_TICK})|{_CROSS})[)\]]?", re.IGNORECASE)
_TICKED_LABEL: Final = re.compile(rf"[{TICKS}]|\[[xX]\]|\*\S")
_NAME: Final = rf"(?:[ivx]{{2,4}}|{LETTER}|\d)"
_SEPARATOR: Final = re.compile(r"(?:[\s,;&()\[\].]|\band\b|\boptions?\b)+", re.IGNORECASE)
_NAME_AND_TEXT: Final = re.compile(
    rf"(?is)(?:[-•] |option )?[(\[]?({_NAME})(\.?\)\.?|[.\]:]| ?[-–—]| )\s*(.+)"
)
_ANOTHER_NAME: Final = re.compile(rf"(?<![^\s(,&/])(?:(?i:{LETTER})(?:[.),]|$)|[B-H]\b)")


class StatedKey(NamedTuple):
    """What a test says about one question's answer.

    Attributes:
        options: The indexes of the correct options. Empty if there is no usable key.
        origin: Where the key came from, or why there is none. Localised.
        lines: The answer as it was written.
    """

    options: frozenset[int] = frozenset()
    origin: str = ""
    lines: Sequence[TypedLine] = ()


class KeyFinder:
    """Finds the keys of one test, whose answer lists and use of formatting apply to all its questions."""

    def __init__(self, segments: Sequence[Segment]) -> None:
        questions = [segment for segment in segments if isinstance(segment, QuestionSegment)]
        choices = [question for question in questions if question.options]
        uses = Counter(
            style for question in choices for style in _STYLES if len(_marked(question.options, style)) == 1
        )
        # Formatting that only a few questions have is emphasis, or an accident.
        needed = max(len(choices) / 3, min(len(choices), 2))
        self._styles = [
            style for style in uses if uses[style] >= needed and (style != _SYMBOL or uses[style] > 1)
        ]
        self._previous = dict(zip(choices[1:], choices, strict=False))
        self._listed = dict(_listed_keys(segments))
        keyless = [question for question in choices if not any(self._statements(question))]
        self._affixes = {question: _lone_affixes(question) for question in keyless}
        counts = Counter(affix for affixes in self._affixes.values() for affix in affixes)
        # What one option of most questions has is a mark. Whether it means right or wrong is unknown.
        self._unknown_marks = {affix for affix in counts if counts[affix] > max(len(choices) / 2, 1)}

    def key(self, question: QuestionSegment) -> StatedKey:
        statements = list(self._statements(question))
        if not statements:
            return StatedKey()
        if not question.options:
            return statements[0]._replace(lines=[line for key in statements for line in key.lines])
        if unclear := [key for key in statements if not key.options]:
            return unclear[0]
        if len({key.options for key in statements}) > 1:
            origins = "; ".join(key.origin for key in statements)
            return StatedKey(origin=_("These disagree: {sources}").format(sources=origins))
        is_crossed_out = any(_is_crossed_out(question.options[index]) for index in statements[0].options)
        if is_crossed_out and not _are_ticks_content(question):
            return StatedKey(origin=_("The option that is marked is also crossed out"))
        return statements[0]

    def notes(self, question: QuestionSegment) -> Iterator[str]:
        """Yield localised warnings about text that `option_texts` removes, and signs that it leaves."""
        removal = _("“{text}” was removed from an option.")
        lone_mark = _("Only one option has “{text}”. Check that it does not give away the answer.")
        for affix in self._affixes.get(question, ()):
            if affix in self._unknown_marks:
                yield removal.format(text=affix.strip())
            elif not any(map(str.isalpha, affix)):
                yield lone_mark.format(text=affix.strip())
        if _formula_marks(question.options).keys() - self.key(question).options:
            yield _("Emphasis was removed from a formula, because it could give away the answer.")
        if not question.answers and (letter := _letter_after_options(question)):
            yield lone_mark.format(text=letter)
        options = () if _are_ticks_content(question) else question.options
        for text in (line.text.strip() for option in options for line in option.lines):
            match = _VERDICT.search(text)
            if match and match.start() and (rest := _VERDICT.sub("", text[match.end() :]).strip(" .")):
                yield removal.format(text=rest.replace(OBJECT, "…")[:80])

    def _statements(self, question: QuestionSegment) -> Iterator[StatedKey]:
        is_stated = False
        for lines in question.answers:
            key = _written_key(question, lines, _("Answer line “{answer}”"))
            previous = self._previous.get(question)
            if len(key.options) > 1 and previous and not previous.answers:
                key = StatedKey(origin=_("The answer line may list the answers to several questions"))
            is_stated |= bool(key.options)
            yield key
        if question in self._listed:
            is_stated |= bool(self._listed[question].options)
            yield self._listed[question]
        marks = list(self._marks(question))
        if question.is_split_uncertain:
            # A key that names a lettered option is right, whatever the lines above the options are.
            # So is a mark on one, unless those lines have the mark of an earlier question's key.
            is_marked = bool(marks) and not self._has_marked_text(question)
            is_doubtful = not ((is_stated or is_marked) and question.has_lettered_options)
        else:
            is_doubtful = bool(marks) and has_stray_options(question)
        if is_doubtful:
            yield StatedKey(origin=_("Some options may not have been recognised"))
        yield from marks

    def _has_marked_text(self, question: QuestionSegment) -> bool:
        """Return whether a line below the question's first is marked as this test marks its keys."""
        lines = [line for line in question.stem[1:] if line.text.strip()]
        has_style = any(_share([line], style) > 0.5 for line in lines for style in self._styles)
        return has_style or has_verdict(lines)

    def _marks(self, question: QuestionSegment) -> Iterator[StatedKey]:
        ticked = frozenset(index for index, option in enumerate(question.options) if _is_ticked(option))
        if 0 < len(ticked) < len(question.options) and not _are_ticks_content(question):
            yield StatedKey(ticked, _("Mark beside the option"))
        for style in self._styles:
            marked = _marked(question.options, style)
            if len(marked) == 1 or (marked and (question.answers or ticked)):
                yield StatedKey(marked, _(_STYLES[style]))
            elif marked:
                yield StatedKey(origin=_("Several options are marked"))

    def option_texts(self, question: QuestionSegment) -> tuple[str, ...]:
        """Return the options as Markdown, without anything that marks one of them, key or not."""
        options = [option.lines for option in question.options]
        for affix, (index, unmarked) in self._affixes.get(question, {}).items():
            if affix in self._unknown_marks:
                options[index][0] = unmarked
        if not _are_ticks_content(question):
            has_symbol = _SYMBOL in self._styles and not _are_symbols_content(question.options)
            options = [[_unmarked(line, has_symbol=has_symbol) for line in lines] for lines in options]
        for index, symbols in _formula_marks(question.options).items():
            options[index] = [_without_emphasis(line, symbols) for line in options[index]]
        removed = set(COLOURS)
        for style in ("b", "u", "s", "i"):
            shares = [_share(lines, style) for lines in options]
            is_in_each = all(0 < share < 1 for share in shares)  # as in "Which underlined sound differs?"
            is_content = (
                shares.count(1) != 1 if style == "i" else is_in_each
            )  # italics name species and books
            if not is_content:
                removed.add(style)
        return tuple(to_markdown(lines, frozenset(removed)) for lines in options)


def without_verdicts(text: str) -> str:
    """Return a text without its ticks, crosses and words such as "(correct)"."""
    return _VERDICT.sub(" ", text)


def _unmarked(line: TypedLine, *, has_symbol: bool) -> TypedLine:
    while match := _VERDICT.search(line.text):
        # What follows a mark at the end is a comment on the key.
        line = line.cut(0, match.start()) if line.text[: match.start()].strip() else line.cut(match.end())
    if has_symbol and (match := _LAST_SYMBOL.search(line.text)):
        line = line.cut(0, match.start())
    return line


def _formula_marks(options: Sequence[TypedOption]) -> dict[int, set[str]]:
    """Map the index of each option whose formulas may be marked as the key to their emphasised symbols.

    Emphasis is content if every option has some, as vectors do. A mark then shows only in the symbols that
    one option emphasises and the others write plainly.
    """
    formulas = [
        " ".join(span.text for line in option.lines for span in line.styles if span.kind in _FORMULA_KINDS)
        for option in options
    ]
    emphasised = [set(map("".join, _FORMULA_MARK.findall(text))) for text in formulas]
    if not all(emphasised):
        return {index: symbols for index, symbols in enumerate(emphasised) if symbols}
    uses = Counter(symbol for symbols in emphasised for symbol in symbols)
    marks = {}
    for index, symbols in enumerate(emphasised):
        others = " ".join(formulas[:index] + formulas[index + 1 :])
        if lone := {symbol for symbol in symbols if uses[symbol] == 1 and f">{symbol}<" in others}:
            marks[index] = lone
    return marks if len(marks) == 1 else {}


def _without_emphasis(line: TypedLine, symbols: set[str]) -> TypedLine:
    def plain(match: re.Match[str]) -> str:
        if "".join(match.groups("")) not in symbols:
            return match[0]
        return _UNEMPHASISED.get(match[0], "")

    styles = (
        span._replace(text=_FORMULA_MARK.sub(plain, span.text)) if span.kind in _FORMULA_KINDS else span
        for span in line.styles
    )
    return replace(line, styles=tuple(styles))


def _lone_affixes(question: QuestionSegment) -> dict[str, tuple[int, TypedLine]]:
    """Map each `_AFFIX` that only one option has to that option's index and its first line without it."""
    lines = [option.row.content for option in question.options]
    texts = [line.text.strip() for line in lines]
    affixes = {}
    for index, line in enumerate(lines):
        for match in _AFFIX.finditer(line.text.rstrip()):
            rest = line.cut(0, match.start()) if match.start() else line.cut(match.end())
            is_alone = sum(match[0].strip() in text for text in texts) == 1
            if is_alone and rest.text.strip() not in texts and "code" not in line.styles[match.start()].marks:
                affixes[match[0]] = (index, rest)
    return affixes


def _letter_after_options(question: QuestionSegment) -> str:
    """Return an option's letter that is set off at the end of the last option, and of no other."""
    endings = [_LAST_LETTER.search(option.lines[-1].text) for option in question.options]
    if not endings or any(endings[:-1]) or not (last := endings[-1]):
        return ""
    names = [option.row.name.lower() for option in question.options]
    is_lone = _mentions(last[0], names) and not _mentions(last.string[: last.start()], names)
    return last[0].strip() if is_lone else ""


def _are_symbols_content(options: Sequence[TypedOption]) -> bool:
    """Return whether options differ only in a last symbol, as "int" and "int *" do."""
    texts = {option.row.content.text.strip() for option in options}
    return len({_LAST_SYMBOL.sub("", text) for text in texts}) < len(texts)


def _is_crossed_out(option: TypedOption) -> bool:
    return _share(option.lines, "s") > 0.5 or bool(re.search(f"(?i){_CROSS}", option.row.line.text))


def _are_ticks_content(question: QuestionSegment) -> bool:
    """Return whether ticks and crosses are what the options say, as in the rows of a table."""
    texts = (option.row.content.text.strip() for option in question.options)
    return any(_VERDICT.fullmatch(text) or len(re.findall(f"[{TICKS}❌✗✘]", text)) > 1 for text in texts)


def has_verdict(lines: Sequence[TypedLine]) -> bool:
    """Return whether any line is marked as right or wrong, as by a tick."""
    return any(_VERDICT.search(line.text) for line in lines)


def has_stray_options(question: QuestionSegment) -> bool:
    """Return whether some options seem to be in the question's text, or to belong to another question."""
    names = [option.row.name for option in question.options if option.row.name]
    has_bullets = not names and any(re.match(rf"\s*{BULLET}", line.text) for line in question.stem)
    has_repeats = len(set(names)) < len(names)
    return question.is_split_uncertain or has_bullets or has_repeats or has_verdict(question.stem[1:])


def _is_ticked(option: TypedOption) -> bool:
    label = option.row.line.text[: option.row.end]
    verdicts = (verdict for line in option.lines for verdict in _VERDICT.finditer(line.text.rstrip()))
    return bool(_TICKED_LABEL.search(label)) or any(verdict["tick"] for verdict in verdicts)


def _share(lines: Sequence[TypedLine], style: str) -> float:
    """Return the share of the visible characters that have a style, apart from closing punctuation."""
    if style == _SYMBOL:
        return float(bool(_LAST_SYMBOL.search(lines[0].text)) and "code" not in lines[0].styles[-1].marks)
    flags = [
        style in span.marks
        for line in lines
        for character, span in zip(line.text.rstrip(" .,;"), line.styles, strict=False)
        if not character.isspace()
    ]
    return sum(flags) / max(len(flags), 1)


def _marked(options: Sequence[TypedOption], style: str) -> frozenset[int]:
    """Return the options whose text or label stands out from the others by a style."""
    if style == _SYMBOL and _are_symbols_content(options):
        return frozenset()
    texts = [_share(option.lines, style) for option in options]
    labels = [_share([option.row.line.cut(0, option.row.end)], style) for option in options]
    marked: set[int] = set()
    for shares in (texts, labels):
        if not all(shares) and max(shares) > 0.5:
            marked |= {index for index, share in enumerate(shares) if share}
    return frozenset(marked)


def _wording(lines: Sequence[TypedLine]) -> str:
    """Return text for comparison, in which formulas and pictures still differ, and 10² is not 102."""
    parts = []
    for line in lines:
        for character, span in zip(line.text, line.styles, strict=True):
            script = "^" * ("sup" in span.marks) + "_" * ("sub" in span.marks)
            parts.append(span.text + span.src if character == OBJECT else script + character)
        parts.append(" ")
    return " ".join(_VERDICT.sub("", "".join(parts)).split()).removesuffix(".")


def _written_key(question: QuestionSegment, lines: Sequence[TypedLine], origin: str) -> StatedKey:
    lines = [line for line in lines if line.text.strip()]
    readings = [_read_answer(question, _wording([line])) for line in lines]
    quoted = " ".join(line.text.strip() for line in lines).replace(OBJECT, "…")[:80]
    # Further lines may explain the wrong options, so they count only if they repeat an option exactly.
    exact = {_wording([option.row.line]) for option in question.options}
    is_clear = all(readings) and (len(lines) == 1 or all(_wording([line]) in exact for line in lines))
    if question.options and (not is_clear or _share(lines, "s")):
        return StatedKey(origin=_("Unclear answer: {answer}").format(answer=quoted), lines=lines)
    return StatedKey(frozenset().union(*readings), origin.format(answer=quoted), lines)


def _read_answer(question: QuestionSegment, answer: str) -> frozenset[int]:
    """Return the options that an answer names or repeats, or none unless it has exactly one reading."""
    names = [option.row.name.lower() for option in question.options]
    texts = [_wording(option.lines) for option in question.options]
    repeated = _equal_texts(texts, answer)
    words = _SEPARATOR.sub(" ", answer).lower().split()
    if words and words == sorted(set(words)) and all(names.count(word) == 1 for word in words):
        named = frozenset(map(names.index, words))
        if len(words) > 1:  # "A and B" can also mean the option "Both A and B".
            repeated |= {index for index, text in enumerate(texts) if _mentions(text, names) == set(words)}
        is_aiken = any(row.line.text == f"ANSWER: {answer}" for row in question.rows) and len(answer) == 1
        return named if is_aiken or not repeated or repeated == named else frozenset()
    if repeated:
        positions = [str(index + 1) for index in range(len(names)) if index not in repeated]
        return repeated if len(repeated) == 1 and answer not in positions else frozenset()
    match = _NAME_AND_TEXT.fullmatch(answer)
    if not match or names.count(match[1].lower()) != 1:
        return frozenset()
    index = names.index(match[1].lower())
    rest = match[3]
    if repeated := _equal_texts(texts, rest) or _equal_texts(texts, rest.strip("()")):
        return repeated & {index}
    mentioned = {other for other, text in enumerate(texts) if text and rest.lower().startswith(text.lower())}
    # "A cell wall", "E. coli", "B-cells" and "2.5" name no option.
    is_set_off = match[2] not in (" ", "-", ".")
    is_label = match[1].isalpha() and (is_set_off or (match[2] == "." and bool(mentioned)))
    comment = rest.removeprefix(texts[index])
    mentioned |= {
        other
        for other, text in enumerate(texts)
        if text and re.search(rf"(?i)(?<!\w){re.escape(text)}(?!\w)", comment)
    }
    is_alone = mentioned <= {index} and not _ANOTHER_NAME.search(comment)
    # A dash introduces a reason. Other new text, as in "a) iron", may answer one part of an open question.
    is_reason = match[2].endswith(("-", "–", "—"))
    is_same = index in mentioned or bool(get_close_matches(rest.lower(), [texts[index].lower()]))
    return frozenset({index} if is_label and is_alone and (is_reason or is_same) else ())


def _mentions(text: str, names: Sequence[str]) -> set[str]:
    """Return the options' names that are words of a text."""
    return set(re.findall(r"\w+", text.lower())).intersection(names)


def _equal_texts(texts: Sequence[str], answer: str) -> frozenset[int]:
    exact = frozenset(index for index, text in enumerate(texts) if answer and text == answer)
    return exact or frozenset(
        index for index, text in enumerate(texts) if answer and text.casefold() == answer.casefold()
    )


def _listed_keys(segments: Sequence[Segment]) -> Iterator[tuple[QuestionSegment, StatedKey]]:
    groups: list[tuple[list[QuestionSegment], list[ListedAnswer]]] = [([], [])]
    for segment in segments:
        if isinstance(segment, AnswerListSegment):
            groups[-1][1].extend(read_entries(segment.rows))
        elif isinstance(segment, QuestionSegment):
            if groups[-1][1]:
                groups.append(([], []))
            groups[-1][0].append(segment)
    for questions, entries in groups:
        pairs = _match_entries(questions, entries)
        for question, entry in pairs:
            yield question, _written_key(question, [entry.answer], _("Answer list “{answer}”"))
        if entries and not pairs:
            origin = _("The answer list does not fit (answers: {answers}, questions: {questions})")
            unfit = StatedKey(origin=origin.format(answers=len(entries), questions=len(questions)))
            yield from ((question, unfit) for question in questions if not question.answers)


def _match_entries(
    questions: Sequence[QuestionSegment], entries: Sequence[ListedAnswer]
) -> list[tuple[QuestionSegment, ListedAnswer]]:
    """Pair a list with all the questions, or with all that have options. Otherwise return nothing.

    If a list is one short, any entry may be missing, and automatic numbering has shifted those after it.
    """
    if len({entry.number for entry in entries}) == len(entries):  # It may be in columns.
        entries = sorted(entries, key=lambda entry: entry.number)
    numbers = [entry.number for entry in entries]
    if [question.number for question in questions] == numbers:
        return list(zip(questions, entries, strict=True))
    choices = [question for question in questions if question.options]
    if [question.number for question in choices] != numbers:
        return []
    pairs = list(zip(choices, entries, strict=True))
    return pairs if all(_read_answer(question, _wording([entry.answer])) for question, entry in pairs) else []
