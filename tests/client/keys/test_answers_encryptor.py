"""Reusing encoded responses does not change what an autosave contains."""

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.quizzes.autosaves import AnswersEncryptor, AttemptAnswers
from lms_desktop.trust.quizzes import decrypt_attempt_value
from lms_desktop.wire import encode

KEY = bytes(32)


def test_each_save_has_the_canonical_encoding_of_its_own_answers() -> None:
    encryptor = AnswersEncryptor(KEY, 1024)
    kept = Response(0, ("kept",))
    for responses in (
        (kept, Response(1, ("1.5",))),
        (kept, Response(1, ("1,5",), locale="fr")),
        (kept,),
        (),
    ):
        answers = AttemptAnswers(1, 2, 0, 1, responses)
        assert decrypt_attempt_value(KEY, answers.TOPIC, encryptor.encrypt(answers)) == encode(answers)
