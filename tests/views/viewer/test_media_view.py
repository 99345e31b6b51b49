"""Playing video and audio. The files in `tests/documents/recordings` come from FFmpeg's test sources."""

import sys
from collections.abc import Callable
from pathlib import Path

import msgspec
import psutil
import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses import materials
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.sources import Source
from lms_desktop.demo.school import DemoSchool
from lms_desktop.documents.media.messages import VideoFrame
from lms_desktop.resources import resource
from lms_desktop.views.screen.page import Route
from lms_desktop.views.viewer import media_view
from lms_desktop.views.viewer.citation_panel import CitationPanel
from lms_desktop.views.viewer.media_view import MediaView
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.runner import Runner, find, visible_text
from tests.views.school import open_session

VIDEO = resource("courses", "light-in-the-sea.webm")
SUBTITLES = VIDEO.with_suffix(".vtt")
RECORDINGS = Path(__file__).parents[2] / "documents" / "recordings"
OpenPlayer = Callable[..., MediaView]


@pytest.fixture(autouse=True)
def no_sound_device(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PULSE_SERVER", f"unix:{tmp_path}/absent")
    monkeypatch.setenv("PIPEWIRE_REMOTE", f"{tmp_path}/absent")


@pytest.fixture
def open_player(qtbot, run: Runner) -> OpenPlayer:
    def open_(data: bytes, **subtitles: bytes) -> MediaView:
        view = MediaView("file", data, subtitles)
        qtbot.addWidget(view)
        view.resize(640, 480)
        view.show()
        view.activateWindow()
        view.surface.setFocus()
        run.until(lambda: view.state or view.notice.text())
        return view

    return open_


def decoders() -> list[psutil.Process]:
    processes = psutil.process_iter(["ppid", "cmdline"])
    parent = psutil.Process().pid
    return [p for p in processes if p.info["ppid"] == parent and (p.info["cmdline"] or [""])[-1] == "play"]


def test_video_plays_seeks_and_pauses_by_keyboard(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player(VIDEO.read_bytes(), English=SUBTITLES.read_bytes())
    run.until(lambda: not view.surface.image.isNull() and view.surface.subtitle.startswith("Sunlight"))
    first = view.surface.image.copy()
    assert "0:00 / 0:25" in visible_text(view)
    assert find_label_problems(view) == []
    for _press in range(3):
        QTest.keyClick(view.surface, Qt.Key.Key_Right)
    run.until(lambda: view.surface.subtitle.startswith("Blue light") and view.surface.image != first)
    assert (view.state.position_ms, view.state.is_playing) == (15_000, False)
    find(view, "file.subtitles").setCurrentText("No subtitles")
    run.until(lambda: not view.surface.subtitle)
    find(view, "file.speed").setCurrentText("0.5×")
    QTest.keyClick(view.surface, Qt.Key.Key_Space)
    run.until(lambda: view.state.position_ms > 15_100)
    assert find(view, "file.play").accessibleName() == "Pause"
    view.hide()
    run.until(lambda: not view.state.is_playing)
    assert view.state.position_ms < view.state.duration_ms
    assert "PySide6.QtMultimedia" not in sys.modules


def test_full_screen_ends_with_escape(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player(VIDEO.read_bytes())
    QTest.keyClick(view.surface, Qt.Key.Key_F)
    run.until(lambda: view.surface.window().isFullScreen() and view.surface.hasFocus())
    QTest.keyClick(view.surface, Qt.Key.Key_Escape)
    run.until(lambda: view.surface.window() is view and view.surface.hasFocus())
    run.until(lambda: view.surface.width() == view.width() == 640)


def test_embedded_subtitles_can_be_chosen(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player((RECORDINGS / "subtitled.mp4").read_bytes())
    find(view, "file.subtitles").setCurrentText("English")
    view.toggle_playing()
    run.until(lambda: view.surface.subtitle == "A red square" and not view.surface.image.isNull())
    colour = view.surface.image.pixelColor(30, 30)
    assert colour.red() > 200 > 50 > colour.blue()


@pytest.mark.skipif(sys.platform != "linux", reason="hides the sound device through PulseAudio's settings")
def test_audio_without_a_sound_device_says_so_and_ends(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player((RECORDINGS / "silence.mp3").read_bytes())
    assert "No sound device" in view.notice.text()
    view.toggle_playing()
    run.until(lambda: find(view, "file.play").accessibleName() == "Play")


def test_ten_bit_video_shows_its_picture(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player((RECORDINGS / "ten-bit-red.mov").read_bytes())
    run.until(lambda: not view.surface.image.isNull())
    image = view.surface.image
    for point in (image.rect().topLeft(), image.rect().bottomRight()):
        colour = image.pixelColor(point)
        assert colour.red() > 200 > 50 > max(colour.green(), colour.blue())


def test_unsupported_codec_is_explained(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player((RECORDINGS / "av1.mp4").read_bytes())
    view.toggle_playing()
    run.until(lambda: "codec is not supported" in view.notice.text())


def test_unreadable_subtitles_are_reported(open_player: OpenPlayer, run: Runner) -> None:
    view = open_player(VIDEO.read_bytes(), English=b"Lecture notes")
    run.until(lambda: "subtitles cannot be read" in view.notice.text() and not view.surface.image.isNull())


@pytest.mark.parametrize(
    "data",
    [b"", VIDEO.read_bytes()[:20], b"YUV4MPEG2 W2 H2 F1:1\nFRAME\n" + bytes(6)],
    ids=["empty", "truncated", "format that is not allowed"],
)
def test_unplayable_file_is_explained(open_player: OpenPlayer, data: bytes) -> None:
    assert "format is not supported" in open_player(data).notice.text()


def test_crash_of_the_decoder_is_explained(open_player: OpenPlayer, run: Runner) -> None:
    before = decoders()
    view = open_player(VIDEO.read_bytes())
    [decoder] = set(decoders()) - set(before)
    decoder.kill()
    run.until(lambda: "stopped unexpectedly" in view.notice.text())


def test_frame_with_too_few_pixels_is_rejected() -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert({"width": 2, "height": 2, "pixels": bytes(4)}, VideoFrame)


def test_course_video_opens_at_a_citation_and_stops_when_the_app_locks(
    school: DemoSchool, open_app: Callable[..., Actor], run: Runner
) -> None:
    omar = run(open_session(school, "omar"))
    course = run(list_courses(omar))[0].course
    prepared, _errors = run(materials.prepare_materials([SUBTITLES, VIDEO]))
    [material], _result = run(materials.publish(omar, course=course, materials=prepared))
    mia = open_app("A").sign_in("mia")
    panel = CitationPanel("ask", omar, mia.page.tasks)
    panel.show_source(Source(material, 1, "Blue light", file=1, name=SUBTITLES.name, start_ms=15_000))
    run.until(lambda: panel.findChild(MediaView))
    run.until(lambda: find(panel, "ask.cited.picture").subtitle.startswith("Blue light"))
    panel.close_panel()
    run.until(lambda: not decoders())

    mia.window.shell.navigate(Route("material", material, "Light", course))
    surface = mia.find("reader.picture")
    run.until(lambda: surface.subtitle.startswith("Sunlight"))
    for name in ("files", "save_all", "print"):
        assert not mia.page.findChild(QWidget, f"reader.{name}").isVisible()
    assert not mia.page.prevents_idle_lock
    mia.press("reader.play")
    assert mia.page.prevents_idle_lock
    assert decoders()
    mia.lock()
    run.until(lambda: not decoders())


def test_subtitles_are_named_by_language_where_that_is_clear() -> None:
    clear = ["how_to_captions_es.vtt", "how_to.pt-BR.srt"]
    unclear = ["how_to.vtt", "how_to.zz.vtt", "how_to.en.vtt", "how_to.en.srt"]
    assert media_view.name_subtitles("how_to.mp4", clear + unclear) == ["Spanish", "Portuguese", *unclear]
