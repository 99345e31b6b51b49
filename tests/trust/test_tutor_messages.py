"""Signed tutor questions and answers."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import astuple, replace

from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.tutor_messages import (
    MAX_ATTACHED_TEXT_LENGTH,
    MAX_QUESTION_LENGTH,
    AnswerStatus,
    DialogueTurn,
    QuotedPassage,
    SignedTurn,
    TutorAnswer,
    TutorQuestion,
    truncate_history,
    truncate_turns,
)
from lms_desktop.wire import WireError, encode

HISTORY = (("What is a mole?", "A number of particles."), ("Why?", "To count by weighing."))
SOURCES = (
    QuotedPassage(50, 3, "A mole is 6.022e23 particles.", 712),
    QuotedPassage(51, 0, "Explain the mole.", -40),
)
QUESTION = TutorQuestion(3, 50, 0, bytes(range(16)), 1_700_000_000_000, "And how many grams?", HISTORY)
ANSWER = TutorAnswer(
    machine=2,
    question_digest=bytes(32),
    time_ms=1_700_000_001_000,
    status=AnswerStatus.ANSWERED,
    score=431,
    engine="extractive",
    text="It counts particles. It is blue.",
    sources=SOURCES,
    unsupported=((21, 32),),
)
OTHER_QUESTIONS = (
    replace(QUESTION, author=4),
    replace(QUESTION, course=51),
    replace(QUESTION, assignment=9),
    replace(QUESTION, question_id=bytes(16)),
    replace(QUESTION, time_ms=1_700_000_000_001),
    replace(QUESTION, text="And how many litres?"),
    replace(QUESTION, history=HISTORY[:1]),
    replace(QUESTION, confirmed=True),
)
OTHER_ANSWERS = (
    replace(ANSWER, machine=3),
    replace(ANSWER, question_digest=bytes(31) + b"\1"),
    replace(ANSWER, status=AnswerStatus.DECLINED),
    replace(ANSWER, score=430),
    replace(ANSWER, text="It counts particles. It is grey."),
    replace(ANSWER, sources=SOURCES[:1]),
    replace(ANSWER, unsupported=()),
)


@pytest.mark.parametrize(("valid", "others"), [(QUESTION, OTHER_QUESTIONS), (ANSWER, OTHER_ANSWERS)])
def test_signature_covers_cluster_key_and_every_field(
    valid: TutorQuestion | TutorAnswer,
    others: tuple[TutorQuestion | TutorAnswer, ...],
    cluster_id: bytes,
    signer: SigningKey,
) -> None:
    signed = valid.sign(cluster_id, signer)
    parsed = type(valid).parse(signed.raw)
    assert parsed == valid
    assert parsed.verify(cluster_id, signer.public)
    assert not parsed.verify(bytes(32), signer.public)
    assert not parsed.verify(cluster_id, SigningKey.generate().public)
    for other in others:
        forged = type(valid).parse(signed.signature + encode(other))
        assert not forged.verify(cluster_id, signer.public)


def test_question_digest_is_unique(cluster_id: bytes, signer: SigningKey) -> None:
    question = QUESTION.sign(cluster_id, signer)
    digests = {other.sign(cluster_id, signer).digest(cluster_id) for other in OTHER_QUESTIONS}
    digests |= {
        question.digest(bytes(32)),
        TutorQuestion.parse(bytes(64) + encode(QUESTION)).digest(cluster_id),
    }
    assert len(digests) == len(OTHER_QUESTIONS) + 2
    assert question.digest(cluster_id) not in digests


def test_history_is_truncated_to_fit(cluster_id: bytes, signer: SigningKey) -> None:
    long_history = [(f"question {number}", "x" * 5_000) for number in range(20)]
    truncated = truncate_history(long_history)
    assert [question for question, _ in truncated] == [f"question {number}" for number in range(14, 20)]
    assert {len(text) for _, text in truncated} == {MAX_QUESTION_LENGTH}
    widest = truncate_history([("𝒳" * MAX_QUESTION_LENGTH, "𝒳" * MAX_QUESTION_LENGTH)] * 6)
    assert len(widest) == 1, "only the newest pair fits"
    replace(QUESTION, text="𝒳" * MAX_QUESTION_LENGTH, history=widest).sign(cluster_id, signer)
    attached_text = "𝒳" * MAX_ATTACHED_TEXT_LENGTH
    with_attachment = truncate_history(long_history, attached_text)
    assert len(with_attachment) < len(truncated), "attached text shares the history's size budget"
    replace(
        QUESTION, text="𝒳" * MAX_QUESTION_LENGTH, history=with_attachment, attached_text=attached_text
    ).sign(cluster_id, signer)


@pytest.mark.parametrize(
    "change",
    [
        {0: 0},
        {0: True},
        {1: -1},
        {2: -1},
        {2: None},
        {3: bytes(15)},
        {4: -1},
        {4: 253_370_764_800_000},
        {5: ""},
        {5: " \n"},
        {5: "x" * 2_001},
        {6: (("a", "b"),) * 7},
        {6: (("a",),)},
        {6: (("a", "x" * 2_001),)},
        {7: 0},
        {8: "x" * 4_001},
        {9: "more"},
    ],
    ids=str,
)
def test_malformed_question_is_rejected(change: dict[int, object]) -> None:
    _assert_rejected(QUESTION, change)


@pytest.mark.parametrize(
    "change",
    [
        {0: 0},
        {0: True},
        {1: bytes(31)},
        {2: -1},
        {2: 253_370_764_800_000},
        {3: 0},
        {3: 4},
        {3: True},
        {4: 10_001},
        {4: "high"},
        {5: "x" * 301},
        {6: "x" * 101},
        {7: "x" * 4_001},
        {8: ((50, 3, "A quote.", 712),) * 9},
        {8: ((0, 3, "A quote.", 712),)},
        {8: ((50, -1, "A quote.", 712),)},
        {8: ((50, True, "A quote.", 712),)},
        {8: ((50, 100_001, "A quote.", 712),)},
        {8: ((50, 3, "x" * 1_601, 712),)},
        {8: ((50, 3, "A quote."),)},
        {9: ((0, 33),)},
        {9: ((2, 2),)},
        {9: ((-1, 2),)},
        {9: ((0, 1),) * 65},
        {9: ((0,),)},
        {len(TutorAnswer.__struct_fields__): "more"},
    ],
    ids=str,
)
def test_malformed_answer_is_rejected(change: dict[int, object]) -> None:
    _assert_rejected(ANSWER, change)


def _assert_rejected(valid: TutorQuestion | TutorAnswer, change: dict[int, object]) -> None:
    fields = dict(enumerate(astuple(valid)))
    assert type(valid).parse(bytes(64) + encode(tuple(fields.values()))) == valid
    with pytest.raises(WireError):
        type(valid).parse(bytes(64) + encode(tuple((fields | change).values())))


@pytest.mark.parametrize("raw", [b"", b"\xc1", encode(()), encode("x"), bytes(33 * 1024)])
def test_arbitrary_bytes_are_rejected(raw: bytes) -> None:
    for kind in (TutorQuestion, TutorAnswer):
        with pytest.raises(WireError):
            kind.parse(raw)


@given(st.data())
def test_mutated_bytes_are_rejected_or_canonical(data: st.DataObject) -> None:
    for valid in (QUESTION, ANSWER):
        raw = bytearray(encode(valid))
        for _ in range(data.draw(st.integers(1, 3))):
            raw[data.draw(st.integers(0, len(raw) - 1))] = data.draw(st.integers(0, 255))
        try:
            parsed = type(valid).parse(bytes(64) + raw)
        except WireError:
            continue
        assert encode(parsed) == raw


def test_oversized_answer_cannot_be_signed(cluster_id: bytes, signer: SigningKey) -> None:
    widest = tuple(QuotedPassage(50, 1, "𝒳" * 800, 1) for _ in range(8))
    fits = replace(ANSWER, text="", sources=widest, unsupported=())
    assert len(fits.sign(cluster_id, signer).raw) > 25_000
    for invalid in (
        replace(ANSWER, text="x" * 4_001),
        replace(ANSWER, text="\ud83d" * 40),
        replace(fits, text="字" * 4_000),
        replace(ANSWER, score=1 << 70),
    ):
        with pytest.raises(WireError):
            invalid.sign(cluster_id, signer)
    with pytest.raises(ValueError, match="out of range"):
        replace(ANSWER, unsupported=((30, 40),))


@pytest.mark.parametrize("feedback", ["No.", "𝒳" * 500])
def test_a_long_dialogue_keeps_its_topic_and_latest_turns(
    cluster_id: bytes, signer: SigningKey, feedback: str
) -> None:
    turns = [DialogueTurn("Old?", "Old.", SOURCES), DialogueTurn("New?", "New.", SOURCES)]
    turns += [DialogueTurn(str(number), feedback) for number in range(60)]
    raw = [SignedTurn(4, 1, 7, turn).sign(cluster_id, signer).raw for turn in turns]
    topic, *latest = truncate_turns(raw, QUESTION)
    assert topic == raw[1]
    assert 5 < len(latest) < 60
    assert latest == raw[-len(latest) :]
    replace(QUESTION, turns=(topic, *latest)).sign(cluster_id, signer)
