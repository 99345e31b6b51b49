"""An answer on its way from a model to the screen: whole sentences, each held against the passages."""

import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.passages import BLOCK, Span, split_sentences
from lms_desktop.tutor.question import language

ANSWER_CHARS: Final = 3_900
SENTENCE_CHARS: Final = 600  # what is longer will never end
ASTRAY: Final = 3  # sentences running that no source carries: the model has left its sources

HEADING: Final = "From the course:"
QUESTION: Final = "Question:"
_STOPS: Final = (f"\n{QUESTION}", f"\n{HEADING}")
"""The prompt's labels: there a model begins to play the other parts too, or to recite its prompt."""

THOUGHT: Final = re.compile(
    r"(?:<think(?:ing)?>|\[THINK\]).*?(?:</think(?:ing)?>|\[/THINK\]|\Z)|</think>|\[/THINK\]", re.DOTALL
)
_NUMBERS: Final = r"\[[1-9]\d{0,2}(?:\s*[,;–-]\s*\d{1,3})*\]"
_CITATION: Final = re.compile(rf"^{_NUMBERS} |(\w*)[ \t]*{_NUMBERS}", re.MULTILINE)
_INDEXED: Final = re.compile(r"(\w+)\[(?:0|[^\W\d])")  # beside `a[0]` or `a[i]`, `a[3]` is no citation
_STOPPED: Final = re.compile(r"[.!?…؟۔。！？][\"'”’»)\]]{0,4}\Z")
_WORD: Final = re.compile(r"\w+")
_ITEM: Final = re.compile(r"\A\s*\d{1,2}[.)]\s")
_LOOP: Final = re.compile(r"(.{8,80}?)\W*\1\W*\1")


class AnswerDraft:
    """Tokens in, sentences out; a line is a sentence too, but for one that announces the next (":"). What was
    let out is never taken back.

    `text` is all that was let out. Behind a sentence stands the number of the source that carries it, as [1];
    the model's own citations are left out, for it invents them. `doubtful` are the places of sentences that
    no source carries; such a sentence is let out only where one follows that a source does carry.
    """

    def __init__(self, question: str, evidence: Evidence, decode: Callable[[Sequence[int]], str]) -> None:
        self.sources = evidence.sources
        self.text = ""
        self.doubtful: list[Span] = []
        self.complete = False
        self._question = question
        self._passages = " ".join(source.quote for source in self.sources)
        self._evidence = evidence
        self._lists = set(_INDEXED.findall(f"{question} {self._passages}"))
        self._decode = decode
        self._tokens: list[int] = []
        self._read = 0  # up to where sentences were taken from what the model wrote
        self._said: set[str] = set()
        self._astray: list[str] = []  # sentences since the last that a source carries

    def take(self, token: int) -> str:
        """Return what the token adds to the text, mostly nothing."""
        self._tokens.append(token)
        return self._let_out(ended=False)

    def end(self) -> str:
        """Return what is added where the model has ended by itself: its last words are a sentence too."""
        return self._let_out(ended=True)

    def _let_out(self, *, ended: bool) -> str:
        before = len(self.text)
        for sentence in self._sentences(ended=ended):
            if self.complete or not _WORD.search(sentence):
                continue
            if self._is_unfit(sentence):
                self.complete = True
            elif source := self._evidence.source(_ITEM.sub("", sentence.rpartition(":\n")[2]).strip()):
                for doubtful in self._astray:
                    self._append(doubtful)
                    self.doubtful.append((len(self.text) - len(doubtful.lstrip()), len(self.text)))
                self._append(f"{sentence} [{source}]")
                self._astray = []
            else:
                self._astray.append(sentence)
                self.complete = len(self._astray) == ASTRAY
        return self.text[before:]

    def _append(self, sentence: str) -> None:
        self.text += sentence if self.text else sentence.lstrip()

    def _sentences(self, *, ended: bool) -> Iterator[str]:
        """The sentences that have ended since the last time, each with the white space before it."""
        text = THOUGHT.sub("", self._decode(self._tokens)).rstrip()
        text = _CITATION.sub(lambda it: it[0] if it[1] in self._lists else it[1] or "", text)
        stops = [place for stop in _STOPS if (place := text.find(stop)) >= 0]
        if stops:
            text, ended = text[: min(stops)], True
        places = split_sentences(text.replace("\n", BLOCK))
        for _, end in places if ended else places[:-1]:
            ends_line = text[end : end + 1] in ("", "\n") and text[end - 1] != ":"
            if end > self._read and (ends_line or _STOPPED.search(text, end - 5, end)):
                begin, self._read = self._read, end
                yield text[begin:end]
        rest = text[self._read :]
        if stops or len(rest) > SENTENCE_CHARS or (_WORD.search(rest) and _LOOP.search(rest)):
            self.complete = True

    def _is_unfit(self, sentence: str) -> bool:
        """Whether it repeats another sentence or itself, is in a wrong language, or has no room."""
        lines = {" ".join(_WORD.findall(_ITEM.sub("", line))) for line in sentence.lower().splitlines()} - {
            ""
        }
        if lines & self._said or _LOOP.search(sentence):
            return True
        self._said |= lines
        text = "".join([self.text, *self._astray, sentence])
        return len(text) > ANSWER_CHARS or not self._is_understood(text)

    def _is_understood(self, text: str) -> bool:
        """Whether a text is in the question's language, as far as small words tell."""
        wanted, found = language(self._question), language(text)
        if wanted == "en":  # or none is clear: then that of the course will do
            return found in (wanted, language(self._passages))
        # Danish and Norwegian, say, are told apart with the question's help.
        return found == wanted or (found != "en" and language(f"{self._question} {text}") == wanted)
