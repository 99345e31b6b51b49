"""Runs the tutor's question dispatcher with worker events that the test supplies."""

from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.tutoring.authorisation import QuestionAuthoriser
from lms_desktop.node.tutoring.dispatcher import QuestionDispatcher
from lms_desktop.protocol.tutor import (
    AnswerFailed,
    AnswerUpdate,
    AuthorisedQuestion,
    Cancel,
    QuestionQueued,
    QuestionUpdate,
    RelevanceChecked,
    SourcesRetrieved,
    WorkerCommand,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.tutor_messages import (
    AnswerStatus,
    QuotedPassage,
    StudyTask,
    TutorAnswer,
    TutorQuestion,
)
from tests.node.endpoints import now_ms
from tests.node.in_process import SeededSchool
from tests.node.log_builder import Author, LedgerReplica
from tests.node.tutoring.cluster import final_answer

MACHINE, WORKSTATION = 4, 6
SOURCE = QuotedPassage(7, 1, "The smallest value of a heap stands at its root.", 700)
RELEVANT = RelevanceChecked(AnswerStatus.ANSWERED, 700, 300, "", SOURCE)


class Harness:
    """The question dispatcher on a real ledger. `sent` records the requests that reached the worker."""

    def __init__(self, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> None:
        self.school = SeededSchool()
        self.replica = LedgerReplica()
        self.replica.apply(self.school.entries)
        self.applied = len(self.school.entries)
        permission = QuestionAuthoriser(self.replica.db, self.school.cluster_id, now_ms)
        self.sent: list[WorkerCommand] = []
        self.worker_up = True
        key = self.school.machines[MACHINE]
        self.dispatcher = QuestionDispatcher(
            MACHINE, key, self.school.cluster_id, permission, self._send, now_ms, timeouts
        )

    def apply(self) -> None:
        """Apply the school's new entries."""
        self.replica.apply(self.school.entries[self.applied :])
        self.applied = len(self.school.entries)

    def _send(self, request: WorkerCommand) -> bool:
        if self.worker_up:
            self.sent.append(request)
        return self.worker_up

    def ask(
        self,
        text: str = "Where is the root?",
        author: Author | None = None,
        course: int | None = None,
        study: StudyTask | None = None,
        turns: tuple[bytes, ...] = (),
        assignment: int = 0,
    ) -> bytes:
        author = author or self.school.alice
        question = TutorQuestion(
            author=author.number,
            course=self.school.course if course is None else course,
            assignment=assignment,
            question_id=random_bytes(16),
            time_ms=now_ms(),
            text=text,
            study=study,
            turns=turns,
        ).sign(self.school.cluster_id, author.key)
        self.dispatcher.submit(question.raw, WORKSTATION)
        return question.question_id

    def dispatched(self) -> list[bytes]:
        """Return the IDs of the questions sent to the worker, in order."""
        return [request.id for request in self.sent if isinstance(request, AuthorisedQuestion)]

    def cancelled(self) -> list[bytes]:
        """Return the IDs of the questions that the worker was told to cancel."""
        return [request.id for request in self.sent if isinstance(request, Cancel)]

    def messages(self, question_id: bytes) -> tuple[AnswerUpdate, ...]:
        stream = self.dispatcher.streams.get(question_id, WORKSTATION)
        assert stream is not None
        return stream.after(0)

    def failure(self, question_id: bytes) -> str:
        """Return a question's failure code, or ""."""
        end = self.messages(question_id)[-1]
        return end.code if isinstance(end, AnswerFailed) else ""

    def start_answer(self, question_id: bytes) -> None:
        self.dispatcher.on_update(QuestionUpdate(question_id, QuestionQueued(0, 0)))

    def quote(self, question_id: bytes) -> None:
        """Report the question's sources, after which it would wait for the language model."""
        for update in (QuestionQueued(0, 0), RELEVANT, SourcesRetrieved((SOURCE,))):
            self.dispatcher.on_update(QuestionUpdate(question_id, update))

    def answer(self, question_id: bytes) -> TutorAnswer:
        return final_answer(self.messages(question_id))

    def crash(self) -> None:
        """Crash the worker and start its replacement."""
        self.worker_up = False
        self.dispatcher.on_worker_exit(True)
        self.worker_up = True
        self.dispatcher.dispatch()
