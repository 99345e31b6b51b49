"""Decodes the demo's video with a frozen program."""

import subprocess
from collections.abc import Mapping, Sequence

import msgspec

from lms_desktop.documents.media.messages import PlayerControls, PlayerState
from lms_desktop.resources import resource
from lms_desktop.system.pipe_server import LENGTH_PREFIX_BYTES

VIDEO = resource("courses", "light-in-the-sea.webm")
MAX_REQUESTS = 600


def assert_plays_video(program: Sequence[str], environment: Mapping[str, str]) -> None:
    """Check that the program's media subprocess returns a picture and its subtitle."""
    with subprocess.Popen(
        [*program, "play"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment
    ) as process:

        def call(request: bytes) -> PlayerState:
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.write(len(request).to_bytes(LENGTH_PREFIX_BYTES) + request)
            process.stdin.flush()
            length = int.from_bytes(process.stdout.read(LENGTH_PREFIX_BYTES))
            return msgspec.msgpack.decode(process.stdout.read(length), type=PlayerState)

        assert call(VIDEO.read_bytes()).has_video
        controls = PlayerControls(size=(480, 480), subtitles=VIDEO.with_suffix(".vtt").read_bytes())
        states = (call(msgspec.msgpack.encode(controls)) for _request in range(MAX_REQUESTS))
        shown = next(((state.frame.height, state.subtitle[:8]) for state in states if state.frame), None)
        assert shown == (270, "Sunlight")
