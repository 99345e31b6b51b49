"""The memory of a host's worker that has PyTorch installed, but no GPU and no model that needs PyTorch.

It starts the real worker process, and has it answer the sample question. `worker_mb` is the resident memory
that the worker then reports to its node, and `cpu_s` is its CPU time so far.
"""

import importlib.util
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping

import msgspec
import psutil
import zmq

from lms_desktop import __version__
from lms_desktop.protocol.tutor import (
    MAX_FRAME_BYTES,
    SAMPLE_COURSE,
    AnswerFinished,
    AuthorisedQuestion,
    Ping,
    Pong,
    QuestionUpdate,
    WorkerConfig,
    WorkerReport,
)
from lms_desktop.wire import decode, encode

TIMEOUT_MS = 600_000
QUESTION = AuthorisedQuestion(
    bytes(16), 1, SAMPLE_COURSE, 0, "Where does a river begin?", (), False, True, (), TIMEOUT_MS
)


def measure(quick: bool) -> Mapping[str, float]:
    """Start one worker and ask it one question."""
    if importlib.util.find_spec("sentence_transformers") is None:
        raise RuntimeError("install the gpu extra first")
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder, zmq.Context().socket(zmq.ROUTER) as node:
        node_public, node.curve_secretkey = zmq.curve_keypair()
        node.curve_server = True
        node.rcvtimeo = TIMEOUT_MS
        port = node.bind_to_random_port("tcp://127.0.0.1")
        config = WorkerConfig(
            port, node_public, *zmq.curve_keypair(), folder, light=False, release=__version__
        )
        command = (sys.executable, "-m", "lms_desktop", "tutor", "worker")
        environment = {**os.environ, "LMS_DESKTOP_ENCODER": "auto"}
        with psutil.Popen(command, stdin=subprocess.PIPE, env=environment) as worker:
            worker.stdin.write(msgspec.json.encode(config) + b"\n")
            worker.stdin.flush()
            identity, _ready = node.recv_multipart()
            node.send_multipart([identity, encode(QUESTION)])
            while True:
                match decode(WorkerReport, node.recv_multipart()[1], limit=MAX_FRAME_BYTES):
                    case QuestionUpdate(update=AnswerFinished()):
                        node.send_multipart([identity, encode(Ping(1))])
                    case Pong(memory=memory):
                        return {"worker_mb": memory / 1e6, "cpu_s": sum(worker.cpu_times()[:2])}
