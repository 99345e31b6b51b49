"""The worker loads a model that did not fit once memory is free."""

import queue
from contextlib import closing
from types import SimpleNamespace

import psutil

from lms_desktop.tutor.worker.generation import GenerationThread
from tests.support.timeouts import WAIT_S
from tests.tutor.scripted_gguf import write_scripted_gguf


def test_the_model_is_loaded_once_there_is_enough_memory(tmp_path, monkeypatch):
    memory = SimpleNamespace(total=8 << 30, available=100 << 20)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: memory)
    reports = queue.SimpleQueue()
    folder = write_scripted_gguf(tmp_path / "reciter", "Reefs grow in warm water.")
    with closing(GenerationThread(folder, reports.put)) as thread:
        thread.start()
        ready = reports.get(timeout=WAIT_S)
        assert ready.engine == "extractive"
        assert "of memory" in str(ready.notes)

        memory.available = 4 << 30
        assert reports.get(timeout=WAIT_S).engine == "loading"
        assert reports.get(timeout=WAIT_S).engine == "generative"
