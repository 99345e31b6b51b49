"""Filters a model's token stream into complete sentences that are checked against the sources."""

import re
from collections.abc import Iterator
from typing import Final

from lms_desktop.text.words import LETTERS
from lms_desktop.tutor.ingest.chunking import BLOCK_BREAK, Span, split_sentences
from lms_desktop.tutor.llm.grounding import GroundingChecker, Unsupported
from lms_desktop.tutor.retrieval.text_analysis import contains_text, detect_language

MAX_ANSWER_CHARS: Final = 3_900
MAX_SENTENCE_CHARS: Final = 600  # anything longer is treated as runaway output
MAX_UNRELATED_RUN: Final = 3  # this many consecutive unrelated sentences end the answer
_MIN_LANGUAGE_CHARS: Final = 30  # shorter text has too few stop words to tell its language
_WITHHELD: Final = (Unsupported.SOLUTION, Unsupported.VERDICT)

CONTEXT_LABEL: Final = "From the course:"
QUESTION_LABEL: Final = "Question:"
STUDENT_LABEL: Final = "Student:"
_QUESTION_END: Final = re.compile(r"[?？؟][*_\"”’»]*\s*\Z")

REASONING_BLOCK: Final = re.compile(
    r"(?:<think(?:ing)?>|\[THINK\]).*?(?:</think(?:ing)?>|\[/THINK\]|\Z)|</think>|\[/THINK\]", re.DOTALL
)
_BLOCK: Final = re.compile(
    r"```[\s\S]*?(?:```|\Z)|^\$\$[\s\S]*?(?:\$\$|\Z)|^\\\[[\s\S]*?(?:\\\]|\Z)|^\|.*(?:\n\|.*)*", re.MULTILINE
)
"""A code block, display formula or table, which may be unfinished."""
_SENTENCE_END: Final = re.compile(r"[.!?…؟۔।॥。！？][\"'”’»)\]]{0,4}\Z")
_SENTENCE_BREAK: Final = re.compile(r"(?<=[.!?…؟۔।॥。！？\n])\s+")
_BARE_CLAUSE: Final = re.compile(r"[^\W_][^.:!?…؟۔।॥。！？\n]*")
_WORD: Final = re.compile(rf"(?:{LETTERS}|\w)+")
_LIST_MARKER: Final = re.compile(r"\A\s*\d{1,2}[.)]\s")
_REPETITION: Final = re.compile(r"(.{8,80}?)\W*\1\W*\1")


class AnswerFilter:
    """Buffers generated tokens and emits whole sentences.

    A line counts as a sentence unless it ends in a colon. Sentences get no citations, because the grounding
    check accepts too many invented statements to vouch for one. Sentences that fail the check are flagged as
    unsupported, with two exceptions:

    - A possible solution to an assignment, or a verdict on the student's work, is never emitted.
    - A sentence that is unrelated to the sources is held back until the model returns to the topic. After
      `MAX_UNRELATED_RUN` of them, the answer ends. If it has no other text, see `release_unconfirmed`.

    Attributes:
        text: Everything emitted so far. Append-only: emitted text is never retracted.
        unsupported: Spans in `text` of sentences that no source supports.
        is_complete: True once generation should stop.
    """

    _STOP_SEQUENCES = (f"\n{QUESTION_LABEL}", f"\n{CONTEXT_LABEL}")
    """A model that emits the prompt's labels is inventing further turns or repeating its prompt."""

    def __init__(
        self,
        question: str,
        grounding: GroundingChecker,
        *,
        already_shown: str = "",
        stop_at_unsupported: bool = False,
    ) -> None:
        """Create the filter for one answer.

        Args:
            question: The answer must be in its language.
            grounding: Holds the sources.
            already_shown: Sentences that occur in this text are skipped, so that a rewording is new.
            stop_at_unsupported: Hold back the first sentence that no source supports, and end the answer.
        """
        self._already_shown = already_shown
        self._stop_at_unsupported = stop_at_unsupported
        self.sources = grounding.sources
        self.text = ""
        self.unsupported: list[Span] = []
        self.is_complete = False
        self._question = question
        self._passages = " ".join(source.quote for source in self.sources)
        self._grounding = grounding
        self._output = ""
        self._consumed = 0  # characters of decoded output already split into sentences
        self._seen_lines: set[str] = set()
        self._held_back: list[str] = []  # unsupported sentences that may still be emitted
        self._has_withheld = False  # the model wrote a possible solution or verdict

    def add_text(self, delta: str) -> str:
        """Add generated text and return the newly emitted text, which is usually empty."""
        self._output += delta
        return self._emit(is_final=False)

    def flush(self) -> str:
        """Treat the buffered text as the last sentence, and return the newly emitted text.

        Call this only if the model ended its answer. At the token limit, the buffer has half a sentence.
        """
        return self._emit(is_final=True)

    def release_unconfirmed(self) -> str:
        """Emit the held-back sentences, all flagged, if the finished answer has no other text.

        Nothing is released if the model also wrote a solution or a verdict, because the sentences around one
        often restate it ("So it is 9.").

        Returns:
            The newly emitted text, or "".
        """
        if self.text or self._has_withheld or any(map(self._contains_withheld, self._held_back)):
            return ""
        self._release_held_back()
        return self.text

    def _emit(self, *, is_final: bool) -> str:
        previous_length = len(self.text)
        for sentence in self._new_sentences(is_final=is_final):
            if self.is_complete or not _WORD.search(sentence):
                continue
            if self._should_stop_at(sentence):
                self.is_complete = True
            elif not contains_text(self._already_shown, sentence):
                self._add_sentence(sentence)
        if is_final and self.text and not self.is_complete:
            self._release_held_back()  # a conclusion such as "So yes." resembles no passage
        return self.text[previous_length:]

    def _check(self, sentence: str, *, allows_verdict: bool = False) -> Unsupported | None:
        """Return why a sentence is flagged or withheld, or None if it can be shown as it is."""
        if blocks := _BLOCK.findall(sentence):
            return self._grounding.check_block("\n".join(blocks))
        statement = _LIST_MARKER.sub("", sentence.rpartition(":\n")[2]).strip()
        result = self._grounding.check(statement, allows_verdict=allows_verdict)
        return result if isinstance(result, Unsupported) else None

    def _add_sentence(self, sentence: str) -> None:
        result = self._check(sentence)
        if result in _WITHHELD:
            self._has_withheld = True
            self.is_complete = self._stop_at_unsupported
        elif self._stop_at_unsupported and result is not None:
            self._held_back.append(sentence)
            self.is_complete = True
        elif result is Unsupported.UNRELATED:
            self._held_back.append(sentence)
            self.is_complete = len(self._held_back) == MAX_UNRELATED_RUN
        else:
            self._release_held_back()
            self._append(sentence, is_flagged=result is Unsupported.UNVERIFIED)

    def _contains_withheld(self, text: str) -> bool:
        """Return whether any single sentence of the text is a possible solution or verdict.

        `split_sentences` joins a short sentence such as "Correct." to the next one, which can disguise it.
        So can Markdown and punctuation, so each part is also checked as a plain statement.
        """
        sentences = _SENTENCE_BREAK.split(text.strip())
        statements = [f"{clause.rstrip('*_ ')}." for clause in _BARE_CLAUSE.findall(text)]
        return any(self._grounding.check(part) in _WITHHELD for part in {*sentences, *statements})

    def _release_held_back(self) -> None:
        for sentence in self._held_back:
            self._append(sentence, is_flagged=True)
        self._held_back = []

    def _append(self, sentence: str, *, is_flagged: bool) -> None:
        self.text += sentence if self.text else sentence.lstrip()
        if is_flagged:
            self.unsupported.append((len(self.text) - len(sentence.lstrip()), len(self.text)))

    def _new_sentences(self, *, is_final: bool) -> Iterator[str]:
        """Yield the sentences completed since the last call, each with its leading whitespace."""
        text = REASONING_BLOCK.sub("", self._output).rstrip()
        stops = [position for stop in self._STOP_SEQUENCES if (position := text.find(stop)) >= 0]
        if stops:
            text = text[: min(stops)]
            is_final = True
        masked = _BLOCK.sub(lambda block: "X" * len(block[0]), text)  # a block is never split
        spans = split_sentences(masked.replace("\n", BLOCK_BREAK))
        for _, end in spans if is_final else spans[:-1]:
            ends_line = masked[end : end + 1] in ("", "\n") and masked[end - 1] != ":"
            if end > self._consumed and (ends_line or _SENTENCE_END.search(masked, end - 5, end)):
                start = self._consumed
                self._consumed = end
                yield text[start:end]
        rest = _BLOCK.sub("", text[self._consumed :])
        if stops or len(rest) > MAX_SENTENCE_CHARS or (_WORD.search(rest) and _REPETITION.search(rest)):
            self.is_complete = True

    def _should_stop_at(self, sentence: str) -> bool:
        """Return whether the sentence is repetitive, is in the wrong language or exceeds the length limit."""
        prose = _BLOCK.sub("", sentence)
        lines = {
            " ".join(_WORD.findall(_LIST_MARKER.sub("", line))) for line in prose.lower().splitlines()
        } - {""}
        if lines & self._seen_lines or _REPETITION.search(prose):
            return True
        self._seen_lines |= lines
        text = "".join([self.text, *self._held_back, sentence])
        return len(text) > MAX_ANSWER_CHARS or not self._is_expected_language(_BLOCK.sub("", text))

    def _is_expected_language(self, text: str) -> bool:
        """Return whether the text is in the language of the question, judging by stop words."""
        expected = detect_language(self._question)
        detected = detect_language(text)
        if len(text) < _MIN_LANGUAGE_CHARS and text.isascii():
            return True
        if expected == "en":  # also the fallback for undetected languages, so accept the course's too
            return detected in (expected, detect_language(self._passages))
        # Including the question separates close languages such as Danish and Norwegian.
        return detected == expected or (
            detected != "en" and detect_language(f"{self._question} {text}") == expected
        )


class OpeningFilter(AnswerFilter):
    """Checks the first answer of a dialogue as usual, except for questions, which claim nothing."""

    _STOP_SEQUENCES = (f"\n{STUDENT_LABEL}", f"\n{CONTEXT_LABEL}")

    def _check(self, sentence: str, *, allows_verdict: bool = False) -> Unsupported | None:
        result = super()._check(sentence, allows_verdict=allows_verdict)
        return None if _QUESTION_END.search(sentence) and result not in _WITHHELD else result


class FeedbackFilter(OpeningFilter):
    """Withholds only possible solutions, because praise and hints are in no passage."""

    def _check(self, sentence: str, *, allows_verdict: bool = True) -> Unsupported | None:
        result = super()._check(sentence, allows_verdict=allows_verdict)
        return result if result is Unsupported.SOLUTION else None

    def _is_expected_language(self, text: str) -> bool:
        """Accept any language. A reply such as "3.2" has none, and a student may switch."""
        return True


class DraftFilter(AnswerFilter):
    """Passes a drafted quiz question through unchecked, because its wrong answers are meant to be false."""

    def _emit(self, *, is_final: bool) -> str:
        text = REASONING_BLOCK.sub("", self._output).strip()
        self.is_complete = text.count(QUESTION_LABEL) > 1
        if is_final:
            self.text = text[:MAX_ANSWER_CHARS]
        return self.text
