"""The button that adds a language model, against a Hub on loopback."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from lms_desktop.demo.launcher.model_button import ModelCard
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.models import ModelProgress
from lms_desktop.tutor.llm import model_store
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.tasks import TaskScope
from tests.tutor.gguf_files import write_gguf
from tests.tutor.hub import REPOSITORY, Mirror, offer_only_the_original, serve
from tests.views.runner import Runner

pytestmark = pytest.mark.real_subprocesses


@pytest.fixture(autouse=True)
def _empty_model_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lms_desktop.demo.language_model.model_cache", lambda: tmp_path / "cache")


@pytest.fixture
def modules(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder of stand-ins that subprocesses import instead of the real packages."""
    folder = tmp_path / "modules"
    folder.mkdir()
    monkeypatch.setenv("PYTHONPATH", str(folder), prepend=os.pathsep)
    return folder


@pytest.fixture
def hub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Mirror]:
    with serve(write_gguf(tmp_path / "hub" / "tiny.gguf", rows=25_000).parent) as mirror:
        monkeypatch.setenv("HF_ENDPOINT", mirror.address)
        yield mirror


@pytest.fixture
def stopped_school(tmp_path: Path) -> Iterator[DemoSchool]:
    school = DemoSchool(tmp_path / "school")
    yield school
    school.close()


def show_card(qtbot, run: Runner, school: DemoSchool, **options: object) -> ModelCard:
    card = ModelCard(school, LauncherOptions(**options), TaskScope(Notifier()))
    qtbot.addWidget(card)
    card.show()
    card.look_up()
    run.until(card.button.isEnabled)
    return card


def model_jobs() -> list[psutil.Process]:
    return [
        child
        for child in psutil.Process().children()
        if child.status() != "zombie" and "job" in child.cmdline()
    ]


def hide_torch(modules: Path) -> None:
    (modules / "sitecustomize.py").write_text("import sys; sys.modules['torch'] = None")


def test_by_default_the_model_is_added_without_a_click(
    qtbot, run: Runner, stopped_school: DemoSchool, hub: Mirror
) -> None:
    hub.flowing.clear()
    card = show_card(qtbot, run, stopped_school, model=REPOSITORY, adds_model=True)
    run.until(lambda: "Downloading" in card.text.text())
    assert "still downloading" in card.tour_tip
    assert "Cancel" in card.button.text()

    hub.flowing.set()
    run.until(lambda: "is added" in card.text.text())
    assert card.tour_tip == ""


def test_by_default_a_failed_download_is_repeated_without_a_click(
    qtbot, run: Runner, stopped_school: DemoSchool, hub: Mirror, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.demo.launcher.model_button.FIRST_RETRY_DELAY_MS", 300)
    hub.status = 503
    card = show_card(qtbot, run, stopped_school, model=REPOSITORY, adds_model=True)
    run.until(lambda: "tries again by itself" in card.text.text())
    hub.status = 200
    run.until(lambda: "is added" in card.text.text())


def test_the_model_is_added_with_progress_after_a_cancelled_download(
    qtbot, run: Runner, stopped_school: DemoSchool, hub: Mirror, modules: Path
) -> None:
    card = show_card(qtbot, run, stopped_school, model=REPOSITORY)
    assert "(27" in card.button.text()
    assert not hub.requests, "the size is stated before downloading"

    hub.flowing.clear()
    card.button.click()
    run.until(lambda: "Downloading" in card.text.text() and card.bar.value() > 0)
    assert model_jobs()
    card.button.click()
    run.until(lambda: "Cancelled" in card.text.text())
    assert not model_jobs()

    hub.flowing.set()
    card.button.click()
    run.until(lambda: "is added" in card.text.text())
    assert hub.requests[-1][1], "the download was not resumed"
    assert not card.button.isEnabled()
    for node in stopped_school.nodes:
        assert model_store.validate_model(model_store.active_model_path(node.data / "tutor")).is_gguf


def test_the_search_models_are_downloaded_only_after_a_click(
    qtbot, run: Runner, stopped_school: DemoSchool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    encoder = tmp_path / "encoder"
    command = [sys.executable, "-c", "import os, sys; os.mkdir(sys.argv[1])", str(encoder)]
    monkeypatch.setattr("lms_desktop.demo.encoder_download.subprocess_command", lambda *_: command)
    monkeypatch.setattr("lms_desktop.demo.launcher.model_button.has_encoder", encoder.exists)
    card = show_card(qtbot, run, stopped_school)
    card.show_encoder_download()
    assert card.encoder_button.isVisible()
    assert "977.5 MB" in card.encoder_button.text()
    assert not stopped_school.encoder_download.is_running
    assert not encoder.exists()

    card.encoder_button.click()
    run.until(lambda: encoder.exists() and not stopped_school.encoder_download.is_running)
    assert not card.encoder_button.isVisible()
    assert not card.encoder_status.isVisible()


def test_without_a_network_it_says_so_and_can_try_again(
    qtbot, run: Runner, stopped_school: DemoSchool, modules: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hide_torch(modules)
    monkeypatch.setenv("HF_ENDPOINT", "http://127.0.0.1:1")
    card = show_card(qtbot, run, stopped_school)
    assert "(1.9 GB)" in card.button.text()
    card.button.click()
    run.until(lambda: "was not added" in card.text.text())
    assert "connection" in card.text.text()
    assert card.button.isEnabled()
    assert "(1.9 GB)" in card.button.text()
    assert not model_jobs()


@pytest.mark.parametrize("extra", [0, 4_300_000_000])
def test_a_download_that_is_larger_than_the_button_said_is_explained(
    qtbot, run: Runner, stopped_school: DemoSchool, modules: Path, extra: int
) -> None:
    hide_torch(modules)
    card = show_card(qtbot, run, stopped_school)
    card._show_progress(card._option, ModelProgress(1, card._option.size + extra))
    assert ("1.9 GB file is unavailable" in card.text.text()) is bool(extra)


def test_the_larger_original_is_downloaded_only_after_a_second_click(
    qtbot, run: Runner, stopped_school: DemoSchool, hub: Mirror, modules: Path
) -> None:
    offer_only_the_original(hub, modules)
    card = show_card(qtbot, run, stopped_school)
    card.button.click()
    run.until(lambda: "Download the original" in card.button.text())
    assert "is unavailable" in card.text.text()
    assert not hub.requests

    card.button.click()
    run.until(lambda: "Checksum mismatch" in card.text.text())  # the mirror's weights are not real
    assert hub.requests == [("model.safetensors", "")]
