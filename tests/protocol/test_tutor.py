"""Serialisation and validation of tutor worker messages."""

from typing import Any

import pytest

from lms_desktop.protocol.tutor import (
    MAX_FRAME_BYTES,
    AnswerFailed,
    AnswerFinished,
    AuthorisedQuestion,
    Cancel,
    Document,
    DocumentFile,
    IndexCourse,
    IndexProgress,
    Ping,
    Pong,
    QuestionQueued,
    QuestionUpdate,
    Ready,
    RelevanceChecked,
    SourcesRetrieved,
    TextDelta,
    WorkerBusy,
    WorkerCommand,
    WorkerReport,
)
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage
from lms_desktop.wire import WireError, decode, encode

ID = bytes(range(16))
SOURCE = QuotedPassage(7, 3, "Heaps are partial orders.", 641)
COMMANDS: list[WorkerCommand] = [
    IndexCourse(4, 3, (Document(9, "material", "Week 1", "", (DocumentFile(0, "/a", bytes(32)),)),), False),
    AuthorisedQuestion(ID, 5, 4, 0, "Why a heap?", (("What?", "That."),), False, True, (8, 9), 60_000),
    Cancel(ID),
    Ping(3),
]
REPORTS: list[WorkerReport] = [
    Ready("generative", "gpt2", ""),
    Pong(3, 2, 1, 1 << 28, 0, 40),
    IndexProgress(4, 3, "building", 1, 2, ((9, "a scan"),)),
    QuestionUpdate(ID, QuestionQueued(2, 900)),
    QuestionUpdate(ID, RelevanceChecked(AnswerStatus.ANSWERED, 612, 401, "on_topic", SOURCE)),
    QuestionUpdate(ID, RelevanceChecked(AnswerStatus.DECLINED, -20, 401, "off_topic", None)),
    QuestionUpdate(ID, SourcesRetrieved((SOURCE, SOURCE))),
    QuestionUpdate(ID, TextDelta("A heap")),
    QuestionUpdate(ID, AnswerFinished("generative", "A heap is.", ((0, 5),))),
    QuestionUpdate(ID, AnswerFailed("deadline", "It took too long.", True)),
    QuestionUpdate(ID, WorkerBusy()),
]


def test_messages_round_trip_in_one_direction_only() -> None:
    for command in COMMANDS:
        assert decode(WorkerCommand, encode(command)) == command
        with pytest.raises(WireError):
            decode(WorkerReport, encode(command))
    for report in REPORTS:
        assert decode(WorkerReport, encode(report)) == report
        with pytest.raises(WireError):
            decode(WorkerCommand, encode(report))


@pytest.mark.parametrize(
    "values",
    [
        [],
        [2],
        ["Other"],
        ["Cancel"],
        ["Cancel", ID, 1],
        ["Cancel", ID[1:]],
        ["Cancel", "text"],
        ["Ping", True],
        ["AuthorisedQuestion", ID, 5, 4, 0, "text", [["question"]], False, True, [], 1],
        ["AuthorisedQuestion", ID, 5, 4, 0, "text", [], 0, True, [], 1],
        ["IndexCourse", 4, 1, [[9, "material", "Week 1", "", "", None]], False],
    ],
)
def test_malformed_command_is_rejected(values: list[Any]) -> None:
    with pytest.raises(WireError):
        decode(WorkerCommand, encode(values))


def test_oversized_frame_is_rejected() -> None:
    with pytest.raises(WireError):
        decode(
            WorkerReport, encode(QuestionUpdate(ID, TextDelta("x" * MAX_FRAME_BYTES))), limit=MAX_FRAME_BYTES
        )
