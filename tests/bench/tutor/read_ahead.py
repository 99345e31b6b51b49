"""The CPU time from Enter to the end of an answer, without and with a saved slot for its passage.

Set `LMS_BENCH_MODEL` to a GGUF model's directory. Each question is asked twice. The first time saves its
passage, in the same file that an idle host would write. The times are totals, and include the safety and
relevance checks, retrieval, reranking and the Yes/No question.

With `--against`, compare `answers_cpu_s`. A build that cannot read ahead is asked only once.
"""

import os
import shutil
import tempfile
from collections.abc import Mapping
from contextlib import closing
from importlib.util import find_spec
from pathlib import Path
from unittest import mock

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.resources import resource
from lms_desktop.tutor import standalone
from tests.bench.tutor.llm import READINGS, cpu_seconds

QUESTIONS = ("Why do corals bleach?", "What is the thermocline?", "How does an atoll form?")
"""There are more passages than llama.cpp has slots with two threads, so none stays in memory."""


def measure(quick: bool) -> Mapping[str, float]:
    """Ask every question, and then all of them again."""
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as name,
        mock.patch.dict(os.environ, {"LMS_DESKTOP_ENCODER": "onnx"}),
        mock.patch.object(standalone, "DEADLINE_MS", 900_000),
    ):
        folder = Path(name)
        for reading in READINGS:
            shutil.copy(resource("courses", reading), folder)
        course = standalone.load_trial_course(folder)
        model = Path(os.environ["LMS_BENCH_MODEL"])
        if find_spec("lms_desktop.tutor.worker.read_ahead") is None:
            with closing(standalone.Trial(course, folder, model)) as trial:
                trial.build_index(lambda _done, _total: None)
                return {"answers_cpu_s": _ask_all(trial)}
        from lms_desktop.tutor.llm.saved_slots import SavedSlots
        from lms_desktop.tutor.worker.read_ahead import ReadAhead

        saved = SavedSlots(folder / "slots")
        read_ahead = ReadAhead(saved, is_computer_in_use=lambda: True)
        with closing(standalone.Trial(course, folder, model, read_ahead)) as trial:
            trial.build_index(lambda _done, _total: None)
            unread_s = _ask_all(trial)
            read_s = _ask_all(trial)
        sizes = [path.stat().st_size for path in saved.folder.glob("*.*")]
    return {
        "new_passage_cpu_s": unread_s,
        "answers_cpu_s": read_s,
        "ratio": read_s / unread_s,
        "restored": saved.hits,
        "slot_mb": sum(sizes) / len(sizes) / 1e6,
    }


def _ask_all(trial: standalone.Trial) -> float:
    started = cpu_seconds()
    for question in QUESTIONS:
        print(question, trial.ask(TrialQuestion(question, "")).answer, flush=True)
    return cpu_seconds() - started
