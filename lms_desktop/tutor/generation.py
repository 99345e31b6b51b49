"""Generated answers, for a class at once: prompts from questions and their passages, answers from tokens."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from lms_desktop.protocol.tutor import AskUpdate, Busy, Failed, Finished, PermittedAsk, Token
from lms_desktop.translation import N_
from lms_desktop.tutor import scheduler
from lms_desktop.tutor.draft import HEADING, QUESTION, AnswerDraft
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.retrieval import extractive_answer
from lms_desktop.tutor.scheduler import Ended, NextToken, Scheduler
from lms_desktop.tutor.tokenizer import BadTemplate, Tokenizer

# --- the prompt ---

SYSTEM: Final = (
    "You are the tutor of a course at a school. Answer the student's question in a few short sentences, in "
    "the language of the question. Say only what the course says below, and say it simply."
)
ANSWER: Final = "Answer:"
NO_THOUGHT: Final = "<think>\n\n</think>\n\n"
"""What a model that thinks before it answers is told to have thought."""

SHOWN: Final = "What I have so far:"
SHOWN_CHARS: Final = 1_200  # its end: there they are stuck, and there an error message says what is wrong

ANSWER_TOKENS: Final = 256
LEAST_PASSAGE: Final = 80  # characters; what is left of a shortened passage is worth reading above this
EARLIER_CHARS: Final = 400  # of each earlier question and answer

Pairs = Sequence[tuple[str, str]]


class QuestionTooLong(Exception):
    """The question alone does not fit in what the model reads at once."""


class Prompter:
    """Builds prompts for one model; `context` is in tokens.

    Raises BadTemplate where the model's chat template takes no conversation.
    """

    def __init__(self, tokenizer: Tokenizer, context: int) -> None:
        self._tokenizer = tokenizer
        self.chat = bool(tokenizer.template)
        self.answer_tokens = min(ANSWER_TOKENS, context // 4)
        self._room = context - self.answer_tokens
        self._thinks = "think>" in tokenizer.template
        self._has_system_role = self.chat and self._takes_system_role()

    def prompt(self, question: str, history: Pairs, passages: Sequence[str]) -> list[int]:
        """Return the prompt's tokens; with the answer's they fit the context.

        What has no room is left out in this order: the conversation but its last exchange, from the oldest
        on; passages but the best, from the last on; the last exchange; the end of the best passage. Raises
        QuestionTooLong.
        """
        talk = [
            (self._plain(asked)[:EARLIER_CHARS], self._plain(said)[:EARLIER_CHARS]) for asked, said in history
        ]
        pages = [self._plain(passage) for passage in passages]
        question = self._plain(question)
        while True:
            tokens = self._tokens(question, talk, pages)
            if len(tokens) <= self._room:
                return tokens
            if len(talk) > 1:
                del talk[0]
            elif len(pages) > 1:
                del pages[-1]
            elif talk:
                del talk[0]
            elif pages:
                shorter = pages[0][: len(pages[0]) // 2].rpartition(" ")[0]
                pages = [shorter] if len(shorter) >= LEAST_PASSAGE else []
            else:
                raise QuestionTooLong(
                    f"The question is longer than what the model reads at once ({self._room} tokens)."
                )

    def _plain(self, text: str) -> str:
        """The text on one line, without what the model would take for its own marks (`<|endoftext|>`)."""
        for mark in self._tokenizer.marks:
            text = text.replace(mark, " ")
        return " ".join(text.split())

    def _tokens(self, question: str, talk: Pairs, pages: Sequence[str]) -> list[int]:
        if not self.chat:
            return self._tokenizer.encode(plain_form(question, talk, pages))
        messages = conversation(question, talk, pages)
        if not self._has_system_role:
            del messages[0]
            messages[0]["content"] = f"{SYSTEM}\n\n{messages[0]['content']}"
        return self._tokenizer.encode(self._chat(messages), whole=False)

    def _chat(self, messages: Sequence[Mapping[str, str]]) -> str:
        """The conversation's text up to where the model's answer begins, with nothing left to think."""
        text = self._tokenizer.converse(messages)
        if self._thinks and not text.rstrip().endswith("</think>"):
            text = re.sub(r"(?:<think>\s*)?\Z", NO_THOUGHT, text, count=1)
        return text

    def _takes_system_role(self) -> bool:
        """Some templates leave out what the system says, others refuse it."""
        user = {"role": "user", "content": QUESTION}
        try:
            return SYSTEM in self._chat([{"role": "system", "content": SYSTEM}, user])
        except BadTemplate:
            self._chat([user])  # a template that refuses this too cannot be used
            return False


def conversation(question: str, talk: Pairs, pages: Sequence[str]) -> list[dict[str, str]]:
    """Return the prompt for a model that takes a conversation: each turn's `role` and `content`."""
    messages = [{"role": "system", "content": SYSTEM}]
    for asked, said in talk:
        messages += [{"role": "user", "content": asked}, {"role": "assistant", "content": said}]
    request = "\n\n".join([*_pages(pages), f"{QUESTION} {question}"])
    return [*messages, {"role": "user", "content": request}]


def plain_form(question: str, talk: Pairs, pages: Sequence[str]) -> str:
    """Return the prompt for a model that only continues texts; the answer follows after a space."""
    parts = _pages(pages)
    parts += [f"{QUESTION} {asked}\n{ANSWER} {said}" for asked, said in talk]
    parts.append(f"{QUESTION} {question}\n{ANSWER}")
    return "\n\n".join(parts)


def _pages(pages: Sequence[str]) -> list[str]:
    """In one order, whichever is best: prompts that begin alike are read once."""
    return [HEADING, *sorted(pages)] if pages else []


# --- answers ---

_WORDS: Final = {
    scheduler.CANCELLED: N_("The question was stopped."),
    scheduler.DEADLINE: N_("The answer was not ready in time. Many may be asking; ask again in a while."),
    scheduler.OUT_OF_MEMORY: N_("The tutor's computer lacks the memory to answer now. Ask again in a while."),
}


def question_of(ask: PermittedAsk) -> str:
    """Return the question, with what the student shows of their work."""
    return f"{ask.text}\n{SHOWN} {ask.shown[-SHOWN_CHARS:]}" if ask.shown else ask.text


def ended(ask_id: bytes, draft: AnswerDraft, reason: str) -> list[AskUpdate]:
    """Return how an answer ends: where no sentence of it could be let out, with its passages."""
    if reason in _WORDS:
        return [AskUpdate(ask_id, Failed(reason, _WORDS[reason], True))]
    piece = draft.end() if reason == scheduler.COMPLETE else ""
    done = Finished("generative", draft.text, tuple(draft.doubtful))
    if not draft.text:
        done = Finished("extractive", extractive_answer(draft.sources), ())
    return [*([AskUpdate(ask_id, Token(piece))] if piece else []), AskUpdate(ask_id, done)]


class Generator:
    """A loaded model at work. Everything is called from one thread; only `step` takes long: one forward pass.

    Each ask that was submitted ends in exactly one of Finished, Failed and Busy.
    """

    def __init__(self, name: str, context: int, tokenizer: Tokenizer, queue: Scheduler) -> None:
        self.name = name
        self._tokenizer = tokenizer
        self._prompter = Prompter(tokenizer, context)
        self._scheduler = queue
        self._drafts: dict[bytes, AnswerDraft] = {}
        self._refused: list[AskUpdate] = []

    @property
    def load(self) -> tuple[int, int]:
        """How many questions wait, and how many are answered."""
        return self._scheduler.queued, self._scheduler.active

    @property
    def speed(self) -> int:
        """How many tokens a second the model has written; 0 before its first answer."""
        return self._scheduler.speed

    @property
    def idle(self) -> bool:
        """Whether a step would do nothing."""
        return self._scheduler.idle and not self._refused

    def submit(self, ask: PermittedAsk, evidence: Evidence, deadline: float) -> None:
        """Take a question with the passages that answer it, the best first; `deadline` as `time.monotonic`.

        A question that is in hand already is not taken twice.
        """
        if ask.id in self._drafts:
            return
        try:
            prompt = self._prompter.prompt(
                question_of(ask), ask.history, [source.quote for source in evidence.sources]
            )
        except QuestionTooLong as error:
            failed = Failed("too_long", f"{error} Ask it more shortly.", False)
            self._refused.append(AskUpdate(ask.id, failed))
            return
        draft = AnswerDraft(ask.text, evidence, self._tokenizer.decode)
        self._drafts[ask.id] = draft
        self._scheduler.submit(ask.id, ask.student, prompt, self._prompter.answer_tokens, deadline)

    def cancel(self, ask_id: bytes) -> None:
        """End an answer for which nobody waits; it ends in `Failed`. An unknown id has ended before."""
        self._scheduler.cancel(ask_id)

    def step(self) -> list[AskUpdate]:
        """Do the next piece of work and return what is news of the asks."""
        updates, self._refused = self._refused, []
        for event in self._scheduler.step():
            match event:
                case NextToken(id=ask_id, token=token):
                    draft = self._drafts[ask_id]
                    if piece := draft.take(token):
                        updates.append(AskUpdate(ask_id, Token(piece)))
                    if draft.complete:
                        self._scheduler.finish(ask_id)
                case Ended(id=ask_id, reason=reason):
                    updates += ended(ask_id, self._drafts.pop(ask_id), reason)
                case AskUpdate(id=ask_id, update=update):
                    updates.append(event)
                    if isinstance(update, Busy):
                        del self._drafts[ask_id]
        return updates
