"""Prompt construction and batched answer generation with a local language model."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from lms_desktop.errors import translatable
from lms_desktop.protocol.tutor import (
    AnswerFailed,
    AnswerFinished,
    AuthorisedQuestion,
    QuestionUpdate,
    TextDelta,
    WorkerBusy,
)
from lms_desktop.tutor.llm import scheduler
from lms_desktop.tutor.llm.answer_filter import CONTEXT_LABEL, QUESTION_LABEL, AnswerFilter
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.scheduler import GenerationEnded, NextToken, Scheduler
from lms_desktop.tutor.llm.tokenizer import ChatTemplateError, Tokenizer
from lms_desktop.tutor.retrieval.search import extractive_answer

# --- prompts ---

SYSTEM_PROMPT: Final = (
    "You are the tutor of a course at a school. Answer the student's question in a few short sentences, in "
    "the language of the question. Say only what the course says below, and say it simply."
)
ANSWER_LABEL: Final = "Answer:"
EMPTY_REASONING: Final = "<think>\n\n</think>\n\n"
"""Prefilled so that a reasoning model answers immediately."""

STUDENT_WORK_LABEL: Final = "What I have so far:"
MAX_STUDENT_WORK_CHARS: Final = 1_200  # keep the tail, where the student is stuck and errors appear

MAX_ANSWER_TOKENS: Final = 256
MIN_PASSAGE_CHARS: Final = 80  # a passage truncated below this is dropped
MAX_HISTORY_CHARS: Final = 400  # per previous question or answer

ChatHistory = Sequence[tuple[str, str]]


class QuestionTooLongError(Exception):
    """The question alone exceeds the model's context window."""


class PromptBuilder:
    """Builds prompts that fit one model's context window of `context_length` tokens.

    Raises:
        ChatTemplateError: The model's chat template cannot render even a single user message.
    """

    def __init__(self, tokenizer: Tokenizer, context_length: int) -> None:
        self._tokenizer = tokenizer
        self.is_chat_model = bool(tokenizer.template)
        self.answer_tokens = min(MAX_ANSWER_TOKENS, context_length // 4)
        self._max_prompt_tokens = context_length - self.answer_tokens
        self._is_reasoning_model = "think>" in tokenizer.template
        self._has_system_role = self.is_chat_model and self._supports_system_role()

    def build(self, question: str, history: ChatHistory, passages: Sequence[str]) -> list[int]:
        """Return the token IDs of a prompt, leaving space for `answer_tokens`.

        An oversized prompt is trimmed in this order: older exchanges, lower-ranked passages, the last
        exchange, and the end of the top passage.

        Args:
            question: The student's question.
            history: Previous (question, answer) pairs, oldest first.
            passages: Retrieved passages, best first.

        Raises:
            QuestionTooLongError: The question does not fit even without history or passages.
        """
        turns = [
            (
                self._sanitize(past_question)[:MAX_HISTORY_CHARS],
                self._sanitize(past_answer)[:MAX_HISTORY_CHARS],
            )
            for past_question, past_answer in history
        ]
        excerpts = [self._sanitize(passage) for passage in passages]
        question = self._sanitize(question)
        while True:
            tokens = self._encode(question, turns, excerpts)
            if len(tokens) <= self._max_prompt_tokens:
                return tokens
            if len(turns) > 1:
                del turns[0]
            elif len(excerpts) > 1:
                del excerpts[-1]
            elif turns:
                del turns[0]
            elif excerpts:
                shorter = excerpts[0][: len(excerpts[0]) // 2].rpartition(" ")[0]
                excerpts = [shorter] if len(shorter) >= MIN_PASSAGE_CHARS else []
            else:
                raise QuestionTooLongError(
                    translatable(
                        "The question exceeds the model's limit of {limit} tokens.",
                        limit=self._max_prompt_tokens,
                    )
                )

    def _sanitize(self, text: str) -> str:
        """Collapse whitespace and strip special tokens such as `<|endoftext|>`."""
        for special_token in self._tokenizer.special_tokens:
            text = text.replace(special_token, " ")
        return " ".join(text.split())

    def _encode(self, question: str, history: ChatHistory, passages: Sequence[str]) -> list[int]:
        if not self.is_chat_model:
            return self._tokenizer.encode(build_completion_prompt(question, history, passages))
        messages = build_chat_messages(question, history, passages)
        if not self._has_system_role:
            del messages[0]
            messages[0]["content"] = f"{SYSTEM_PROMPT}\n\n{messages[0]['content']}"
        return self._tokenizer.encode(self._render_chat(messages), add_special_tokens=False)

    def _render_chat(self, messages: Sequence[Mapping[str, str]]) -> str:
        """Apply the chat template, closing the reasoning block if the model has one."""
        text = self._tokenizer.apply_chat_template(messages)
        if self._is_reasoning_model and not text.rstrip().endswith("</think>"):
            text = re.sub(r"(?:<think>\s*)?\Z", EMPTY_REASONING, text, count=1)
        return text

    def _supports_system_role(self) -> bool:
        """Probe the template, since some drop system messages and others reject them."""
        user = {"role": "user", "content": QUESTION_LABEL}
        try:
            return SYSTEM_PROMPT in self._render_chat([{"role": "system", "content": SYSTEM_PROMPT}, user])
        except ChatTemplateError:
            self._render_chat([user])  # raises if the template is unusable
            return False


def build_chat_messages(question: str, history: ChatHistory, passages: Sequence[str]) -> list[dict[str, str]]:
    """Return the prompt for a chat model as a list of `role` and `content` messages."""
    messages = [{"role": "system", "content": SYSTEM_PROMPT}]
    for past_question, past_answer in history:
        messages += [
            {"role": "user", "content": past_question},
            {"role": "assistant", "content": past_answer},
        ]
    request = "\n\n".join([*_context_section(passages), f"{QUESTION_LABEL} {question}"])
    return [*messages, {"role": "user", "content": request}]


def build_completion_prompt(question: str, history: ChatHistory, passages: Sequence[str]) -> str:
    """Return the prompt for a base model, which continues it with a space and the answer."""
    parts = _context_section(passages)
    parts += [
        f"{QUESTION_LABEL} {past_question}\n{ANSWER_LABEL} {past_answer}"
        for past_question, past_answer in history
    ]
    parts.append(f"{QUESTION_LABEL} {question}\n{ANSWER_LABEL}")
    return "\n\n".join(parts)


def _context_section(passages: Sequence[str]) -> list[str]:
    """Sort passages by text rather than by rank, so that more prompts hit the prefix cache."""
    return [CONTEXT_LABEL, *sorted(passages)] if passages else []


# --- answers ---

_FAILURE_MESSAGES: Final = {
    scheduler.CANCELLED: translatable("The question was cancelled."),
    scheduler.DEADLINE: translatable("The tutor took too long to answer and may be busy. Try again later."),
    scheduler.OUT_OF_MEMORY: translatable(
        "The tutor does not have enough memory to answer right now. Try again later."
    ),
}


def format_question(request: AuthorisedQuestion) -> str:
    """Return the text of the question, followed by any work that the student attached."""
    return (
        f"{request.text}\n{STUDENT_WORK_LABEL} {request.attached_text[-MAX_STUDENT_WORK_CHARS:]}"
        if request.attached_text
        else request.text
    )


def final_updates(request_id: bytes, answer_filter: AnswerFilter, reason: str) -> list[QuestionUpdate]:
    """Return the last updates for a request that stopped for `reason` (a `scheduler` constant).

    Falls back to an extractive answer if no generated sentence passed the filter.
    """
    if reason in _FAILURE_MESSAGES:
        return [QuestionUpdate(request_id, AnswerFailed(reason, _FAILURE_MESSAGES[reason], True))]
    emitted = answer_filter.flush() if reason == scheduler.COMPLETE else ""
    finished = AnswerFinished("generative", answer_filter.text, tuple(answer_filter.unsupported))
    if not answer_filter.text:
        finished = AnswerFinished("extractive", extractive_answer(answer_filter.sources), ())
    return [
        *([QuestionUpdate(request_id, TextDelta(emitted))] if emitted else []),
        QuestionUpdate(request_id, finished),
    ]


class AnswerGenerator:
    """Generates answers to concurrent requests with a local model. Not thread-safe.

    Only `step` is slow: it runs one forward pass. Every submitted request ends with exactly one of
    `AnswerFinished`, `AnswerFailed` and `WorkerBusy`.
    """

    def __init__(self, name: str, context_length: int, tokenizer: Tokenizer, queue: Scheduler) -> None:
        self.name = name
        self._tokenizer = tokenizer
        self._prompter = PromptBuilder(tokenizer, context_length)
        self._scheduler = queue
        self._filters: dict[bytes, AnswerFilter] = {}
        self._rejections: list[QuestionUpdate] = []

    @property
    def load(self) -> tuple[int, int]:
        """The numbers of queued and running requests."""
        return self._scheduler.queued, self._scheduler.active

    @property
    def tokens_per_second(self) -> int:
        """The measured decoding throughput, or 0 before the first answer."""
        return self._scheduler.tokens_per_second

    @property
    def is_idle(self) -> bool:
        """Whether `step` has nothing to do."""
        return self._scheduler.is_idle and not self._rejections

    def submit(self, request: AuthorisedQuestion, grounding: GroundingChecker, deadline: float) -> None:
        """Queue a question. A request whose ID is already in progress is ignored.

        Args:
            request: The authorised question.
            grounding: Holds the retrieved passages, best first.
            deadline: The `time.monotonic` value after which the request fails.
        """
        if request.id in self._filters:
            return
        try:
            prompt = self._prompter.build(
                format_question(request), request.history, [source.quote for source in grounding.sources]
            )
        except QuestionTooLongError as error:
            failed = AnswerFailed(
                "too_long", translatable("{error} Try a shorter question.", error=error), False
            )
            self._rejections.append(QuestionUpdate(request.id, failed))
            return
        answer_filter = AnswerFilter(request.text, grounding, self._tokenizer.decode)
        self._filters[request.id] = answer_filter
        self._scheduler.submit(request.id, request.student, prompt, self._prompter.answer_tokens, deadline)

    def cancel(self, request_id: bytes) -> None:
        """Cancel a request, which then ends with `AnswerFailed`. Unknown IDs are ignored."""
        self._scheduler.cancel(request_id)

    def step(self) -> list[QuestionUpdate]:
        """Run one scheduler step and return the resulting updates."""
        updates, self._rejections = self._rejections, []
        for event in self._scheduler.step():
            match event:
                case NextToken(id=request_id, token=token):
                    answer_filter = self._filters[request_id]
                    if emitted := answer_filter.add_token(token):
                        updates.append(QuestionUpdate(request_id, TextDelta(emitted)))
                    if answer_filter.is_complete:
                        self._scheduler.finish(request_id)
                case GenerationEnded(id=request_id, reason=reason):
                    updates += final_updates(request_id, self._filters.pop(request_id), reason)
                case QuestionUpdate(id=request_id, update=update):
                    updates.append(event)
                    if isinstance(update, WorkerBusy):
                        del self._filters[request_id]
        return updates
