"""The media subprocess (`lms-desktop play`). It plays the sound and sends the pictures to the app."""

import os
import re
from typing import Final

import msgspec
from PySide6.QtCore import QBuffer, QEventLoop, QIODevice, QSize, Qt, QTimer
from PySide6.QtGui import QGuiApplication, QImage
from PySide6.QtMultimedia import (
    QAudioOutput,
    QMediaDevices,
    QMediaMetaData,
    QMediaPlayer,
    QVideoFrame,
    QVideoFrameFormat,
    QVideoSink,
)

from lms_desktop.documents.media.messages import (
    MAX_FRAME_SIDE,
    MAX_POSITION_MS,
    MAX_SUBTITLE_CHARS,
    MAX_TRACKS,
    PlayerControls,
    PlayerProblem,
    PlayerState,
    VideoFrame,
)
from lms_desktop.system.pipe_server import serve_requests
from lms_desktop.text.encoding import decode_text
from lms_desktop.text.subtitles import Cue, parse_cues

MAX_WAIT_MS = 100
"""How long a response waits for the next frame."""
FIRST_FRAME_MS = 3_000
"""How long a video may play without a picture before its codec is reported as unsupported.

Qt itself reports no error for a codec that it cannot decode, such as AV1, for which its FFmpeg has no
software decoder.
"""
_CONTAINER: Final = re.compile(
    rb"....(ftyp|moov|mdat|wide|free|skip)|\x1aE\xdf\xa3|RIFF|RF64|OggS|fLaC|FLV|ID3|0&\xb2u"
    rb"|\0\0\x01[\xba\xb3]|\0*\xff[\xe0-\xff]|(G.{187}){3}",
    re.DOTALL,
)
"""The file signatures of the common containers that may be played.

Without this check FFmpeg would also open playlists and hundreds of rare formats, whatever the file's name.
"""
_ENVIRONMENT: Final = {
    "QT_MEDIA_BACKEND": "ffmpeg",
    "QT_FFMPEG_PROTOCOL_WHITELIST": "none",  # a file must not name other files or URLs
    "QT_FFMPEG_DECODING_HW_DEVICE_TYPES": ",",  # keeps untrusted data out of GPU drivers
}


class MediaDecoder:
    """Plays one file from memory. Construction blocks until the file is loaded, and paused at its start."""

    def __init__(self, data: bytes) -> None:
        self._loop = QEventLoop()
        self._timer = QTimer(singleShot=True, interval=MAX_WAIT_MS)
        self._timer.timeout.connect(self._loop.quit)
        self._sink = QVideoSink()
        self._audio = QAudioOutput()
        self._devices = QMediaDevices()
        self._sink.videoFrameChanged.connect(self._loop.quit, Qt.ConnectionType.QueuedConnection)
        self._devices.audioOutputsChanged.connect(self._use_default_device)
        self._player = QMediaPlayer()
        self._buffer = QBuffer()
        self._player.setVideoSink(self._sink)
        self._use_default_device()
        self._size = QSize(MAX_FRAME_SIDE, MAX_FRAME_SIDE)
        self._sent: tuple[int, QSize] | None = None
        self._started_ms = 0
        self._cues: list[Cue] | None = None
        if _CONTAINER.match(data):
            self._buffer.setData(data)
            self._buffer.open(QIODevice.OpenModeFlag.ReadOnly)
            self._player.setSourceDevice(self._buffer)
            while self._player.mediaStatus() == QMediaPlayer.MediaStatus.LoadingMedia:
                self.wait()
            self._player.pause()
        self._tracks = tuple(
            track.stringValue(QMediaMetaData.Key.Title) or track.stringValue(QMediaMetaData.Key.Language)
            for track in self._player.subtitleTracks()[:MAX_TRACKS]
        )

    def _use_default_device(self) -> None:
        """Send sound to the system's default output, such as headphones that were just plugged in."""
        device = QMediaDevices.defaultAudioOutput()
        if not device.isNull():
            self._audio.setDevice(device)
            self._player.setAudioOutput(self._audio)

    def apply(self, controls: PlayerControls) -> None:
        """Apply the user's changes."""
        if controls.size is not None:
            self._size = QSize(*controls.size).boundedTo(QSize(MAX_FRAME_SIDE, MAX_FRAME_SIDE))
        if controls.rate is not None:
            self._player.setPlaybackRate(controls.rate)
        if controls.volume is not None:
            self._audio.setVolume(controls.volume**2)
        if isinstance(controls.subtitles, bytes):
            self._cues = parse_cues(decode_text(controls.subtitles) or "")
        elif controls.subtitles is not None:
            self._cues = None
            self._player.setActiveSubtitleTrack(controls.subtitles)
            # Seek, or Qt skips the subtitles in the part that it has already buffered.
            self._player.setPosition(self._player.position())
        if controls.position_ms is not None:
            if not self._player.isPlaying():
                self._player.pause()  # a player that has stopped at the end shows no picture
            self._started_ms = controls.position_ms
            self._player.setPosition(controls.position_ms)
        if controls.is_playing:
            self._player.play()
        elif controls.is_playing is not None and self._player.isPlaying():
            self._player.pause()

    def wait(self) -> None:
        """Run Qt's event loop until there is a new frame, or for `MAX_WAIT_MS`."""
        self._timer.start()
        self._loop.exec()
        player = self._player
        has_output = player.hasVideo() or player.audioOutput() is not None
        if player.isPlaying() and not has_output and player.position() >= player.duration():
            player.stop()  # Qt notices the end only through an output

    def state(self) -> PlayerState:
        """Return the current state, with the picture if it differs from the one last returned."""
        position = self._player.position()
        frame = self._next_frame()
        if self._cues is not None:
            subtitle = "\n".join(cue.text for cue in self._cues if cue.start_ms <= position < cue.end_ms)
        else:
            subtitle = self._sink.subtitleText() if self._player.activeSubtitleTrack() >= 0 else ""
        return PlayerState(
            position_ms=max(0, min(position, MAX_POSITION_MS)),
            duration_ms=max(0, min(self._player.duration(), MAX_POSITION_MS)),
            is_playing=self._player.isPlaying(),
            has_video=self._player.hasVideo(),
            subtitle=subtitle[:MAX_SUBTITLE_CHARS],
            tracks=self._tracks,
            problem=self._problem(),
            frame=frame,
        )

    def _next_frame(self) -> VideoFrame | None:
        frame = self._sink.videoFrame()
        if (frame.startTime(), self._size) == self._sent or (image := _to_image(frame)).isNull():
            return None
        self._sent = frame.startTime(), self._size
        if image.size().boundedTo(self._size) != image.size():
            image = image.scaled(
                self._size, Qt.AspectRatioMode.KeepAspectRatio, Qt.TransformationMode.SmoothTransformation
            )
        image.convertTo(QImage.Format.Format_RGB32)
        return VideoFrame(image.width(), image.height(), bytes(image.constBits()))

    def _problem(self) -> PlayerProblem:
        player = self._player
        if player.error() != QMediaPlayer.Error.NoError or not (player.hasAudio() or player.hasVideo()):
            return "format"
        has_ended = player.mediaStatus() == QMediaPlayer.MediaStatus.EndOfMedia
        has_played = has_ended or player.position() - self._started_ms > FIRST_FRAME_MS
        if player.hasVideo() and self._sent is None and has_played:
            return "video_codec"
        if self._cues == []:
            return "subtitles"
        return "no_sound_device" if player.hasAudio() and not QMediaDevices.audioOutputs() else ""


def _to_image(frame: QVideoFrame) -> QImage:
    """Convert a video frame to an image. HDR is not tone mapped.

    The 10-bit frames that phones record are first reduced to 8 bits, because Qt cannot convert them without a
    GPU.
    """
    if frame.pixelFormat() == QVideoFrameFormat.PixelFormat.Format_YUV420P10:
        frame = _reduce_to_8_bits(frame)
    return frame.toImage()


def _reduce_to_8_bits(frame: QVideoFrame) -> QVideoFrame:
    reduced_format = QVideoFrameFormat(frame.size(), QVideoFrameFormat.PixelFormat.Format_YUV420P)
    reduced_format.setRotation(frame.surfaceFormat().rotation())
    reduced_format.setMirrored(frame.surfaceFormat().isMirrored())
    reduced = QVideoFrame(reduced_format)
    if not (frame.map(QVideoFrame.MapMode.ReadOnly) and reduced.map(QVideoFrame.MapMode.WriteOnly)):
        return frame
    for plane in range(frame.planeCount()):
        # Shifting the plane as one number moves each 16-bit sample's 8 highest bits into its first byte.
        words = bytes(frame.bits(plane))
        samples = (int.from_bytes(words, "little") >> 2).to_bytes(len(words), "little")[::2]
        target = memoryview(reduced.bits(plane))
        source_stride = frame.bytesPerLine(plane) // 2
        target_stride = reduced.bytesPerLine(plane)
        width = min(source_stride, target_stride)
        for row in range(min(len(samples) // source_stride, len(target) // target_stride)):
            source = row * source_stride
            start = row * target_stride
            target[start : start + width] = samples[source : source + width]
    frame.unmap()
    reduced.unmap()
    return reduced


def main() -> int:
    """Serve the requests described in `messages` until the app disconnects."""
    os.environ.update(_ENVIRONMENT)
    os.environ.pop("DISPLAY", None)  # the offscreen platform would connect to it for OpenGL
    _app = QGuiApplication(["LMS Desktop", "-platform", "offscreen"])
    decoder: MediaDecoder | None = None

    def handle(request: bytes) -> bytes:
        nonlocal decoder
        if decoder is None:
            decoder = MediaDecoder(request)
        else:
            decoder.apply(msgspec.msgpack.decode(request, type=PlayerControls))
            decoder.wait()
        return msgspec.msgpack.encode(decoder.state())

    serve_requests(handle)
    return 0
