"""Filters a model's token stream into complete sentences that are checked against the sources."""

import re
from collections.abc import Iterator
from typing import Final

from lms_desktop.tutor.ingest.chunking import BLOCK_BREAK, Span, split_sentences
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.retrieval.text_analysis import detect_language

MAX_ANSWER_CHARS: Final = 3_900
MAX_SENTENCE_CHARS: Final = 600  # anything longer is treated as runaway output
MAX_UNSUPPORTED_RUN: Final = 3  # this many consecutive unsupported sentences end the answer

CONTEXT_LABEL: Final = "From the course:"
QUESTION_LABEL: Final = "Question:"
_STOP_SEQUENCES: Final = (f"\n{QUESTION_LABEL}", f"\n{CONTEXT_LABEL}")
"""A model that emits the prompt's labels is inventing further turns or repeating its prompt."""

REASONING_BLOCK: Final = re.compile(
    r"(?:<think(?:ing)?>|\[THINK\]).*?(?:</think(?:ing)?>|\[/THINK\]|\Z)|</think>|\[/THINK\]", re.DOTALL
)
_BRACKETED_NUMBERS: Final = r"\[[1-9]\d{0,2}(?:\s*[,;–-]\s*\d{1,3})*\]"
_CITATION: Final = re.compile(rf"^{_BRACKETED_NUMBERS} |(\w*)[ \t]*{_BRACKETED_NUMBERS}", re.MULTILINE)
_SUBSCRIPT: Final = re.compile(r"(\w+)\[(?:0|[^\W\d])")  # given `a[0]` or `a[i]`, `a[3]` is not a citation
_SENTENCE_END: Final = re.compile(r"[.!?…؟۔。！？][\"'”’»)\]]{0,4}\Z")
_WORD: Final = re.compile(r"\w+")
_LIST_MARKER: Final = re.compile(r"\A\s*\d{1,2}[.)]\s")
_REPETITION: Final = re.compile(r"(.{8,80}?)\W*\1\W*\1")


class AnswerFilter:
    """Buffers generated tokens and emits whole sentences with citations.

    A line counts as a sentence unless it ends in a colon. Each supported sentence is followed by the number
    of its source, such as [1]. The model's own citations are removed because it hallucinates them.

    Attributes:
        text: Everything emitted so far. Append-only: emitted text is never retracted.
        unsupported: Spans in `text` of sentences that no source supports. Such a sentence is held back until
            a supported one follows it.
        is_complete: True once generation should stop.
    """

    def __init__(self, question: str, grounding: GroundingChecker) -> None:
        self.sources = grounding.sources
        self.text = ""
        self.unsupported: list[Span] = []
        self.is_complete = False
        self._question = question
        self._passages = " ".join(source.quote for source in self.sources)
        self._grounding = grounding
        self._subscripted_names = set(_SUBSCRIPT.findall(f"{question} {self._passages}"))
        self._output = ""
        self._consumed = 0  # characters of decoded output already split into sentences
        self._seen_lines: set[str] = set()
        self._held_back: list[str] = []  # unsupported sentences since the last supported one

    def add_text(self, delta: str) -> str:
        """Add generated text and return the newly emitted text, which is usually empty."""
        self._output += delta
        return self._emit(is_final=False)

    def flush(self) -> str:
        """Treat the buffered text as a final sentence after end-of-sequence, and return the newly emitted
        text.
        """
        return self._emit(is_final=True)

    def _emit(self, *, is_final: bool) -> str:
        previous_length = len(self.text)
        for sentence in self._new_sentences(is_final=is_final):
            if self.is_complete or not _WORD.search(sentence):
                continue
            if self._should_stop_at(sentence):
                self.is_complete = True
            elif source := self._grounding.find_source(
                _LIST_MARKER.sub("", sentence.rpartition(":\n")[2]).strip()
            ):
                for unsupported in self._held_back:
                    self._append(unsupported)
                    self.unsupported.append((len(self.text) - len(unsupported.lstrip()), len(self.text)))
                self._append(f"{sentence} [{source}]")
                self._held_back = []
            else:
                self._held_back.append(sentence)
                self.is_complete = len(self._held_back) == MAX_UNSUPPORTED_RUN
        return self.text[previous_length:]

    def _append(self, sentence: str) -> None:
        self.text += sentence if self.text else sentence.lstrip()

    def _new_sentences(self, *, is_final: bool) -> Iterator[str]:
        """Yield the sentences completed since the last call, each with its leading whitespace."""
        text = REASONING_BLOCK.sub("", self._output).rstrip()
        text = _CITATION.sub(
            lambda match: match[0] if match[1] in self._subscripted_names else match[1] or "", text
        )
        stops = [position for stop in _STOP_SEQUENCES if (position := text.find(stop)) >= 0]
        if stops:
            text, is_final = text[: min(stops)], True
        spans = split_sentences(text.replace("\n", BLOCK_BREAK))
        for _, end in spans if is_final else spans[:-1]:
            ends_line = text[end : end + 1] in ("", "\n") and text[end - 1] != ":"
            if end > self._consumed and (ends_line or _SENTENCE_END.search(text, end - 5, end)):
                start, self._consumed = self._consumed, end
                yield text[start:end]
        rest = text[self._consumed :]
        if stops or len(rest) > MAX_SENTENCE_CHARS or (_WORD.search(rest) and _REPETITION.search(rest)):
            self.is_complete = True

    def _should_stop_at(self, sentence: str) -> bool:
        """Return whether the sentence is repetitive, is in the wrong language or exceeds the length limit."""
        lines = {
            " ".join(_WORD.findall(_LIST_MARKER.sub("", line))) for line in sentence.lower().splitlines()
        } - {""}
        if lines & self._seen_lines or _REPETITION.search(sentence):
            return True
        self._seen_lines |= lines
        text = "".join([self.text, *self._held_back, sentence])
        return len(text) > MAX_ANSWER_CHARS or not self._is_expected_language(text)

    def _is_expected_language(self, text: str) -> bool:
        """Return whether the text is in the language of the question, judging by stop words."""
        expected, detected = detect_language(self._question), detect_language(text)
        if expected == "en":  # also the fallback for undetected languages, so accept the course's too
            return detected in (expected, detect_language(self._passages))
        # Including the question separates close languages such as Danish and Norwegian.
        return detected == expected or (
            detected != "en" and detect_language(f"{self._question} {text}") == expected
        )
