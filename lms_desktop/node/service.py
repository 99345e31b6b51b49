"""The node process: its log, its signals, what it tells the service manager, and how it ends.

    lms-desktop node [--data DIR] [--host ADDRESS] [--port P] [--files-port Q] [--provision FILE]
                     [--name NAME] [--embedded] [--reset-identity [--discard-work]]

`--embedded`: a child of the app, which stops when its standard input ends. `--reset-identity`: empty the
folder but for a provisioning file, and end; for the master of a disk image. Where people's work waits there,
that takes `--discard-work` too.

A node that cannot start says why in one sentence, its last line on standard error. Exit status: 0 when it was
told to stop; 1 when it could not go on and may be started again; 2 for a wrong command line; 78 for what
somebody must mend first.
"""

import asyncio
import contextlib
import logging
import os
import signal
import socket
import sqlite3
import sys
import threading
from collections.abc import Callable, MutableMapping, Sequence
from dataclasses import replace

from lms_desktop.logs import NODE_LOG, log_to
from lms_desktop.loop import selector_loop
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.folder import DataFolder, close_to_others, reset
from lms_desktop.node.machine.lifecycle import State
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.node import Node
from lms_desktop.node.options import Options, parse_options
from lms_desktop.node.recovery.aside import waiting_work
from lms_desktop.node.work.outbox import Trace, silent
from lms_desktop.processes import take_account_of
from lms_desktop.translation import N_
from lms_desktop.trust.errors import TrustError

FAILED = 1
_log = logging.getLogger(__name__)


def main(
    arguments: Sequence[str],
    *,
    clock: Clock = SYSTEM,
    timeouts: Timeouts = DEFAULT_TIMEOUTS,
    trace: Trace = silent,
) -> int:
    """Run a node until it is told to stop; returns the exit status."""
    options = replace(parse_options(arguments), clock=clock, timeouts=timeouts, trace=trace)
    take_account_of(options.data)
    notify = Notify(os.environ)
    if os.name == "posix":
        os.umask(0o077)
    try:
        options.data.mkdir(mode=0o755, parents=True, exist_ok=True)
        if options.reset_identity:
            _reset(options)
            return 0
        log_to(options.data, NODE_LOG)
        close_to_others(options.data)
        with asyncio.Runner(loop_factory=selector_loop) as runner:
            runner.run(_serve(options, notify))
    except (NodeError, TrustError, OSError, sqlite3.Error) as error:
        _log.error("the node ends: %s", error)
        print(f"lms-desktop node: {error}", file=sys.stderr, flush=True)
        return error.exit_status if isinstance(error, NodeError) else FAILED
    except KeyboardInterrupt:
        return 0
    return 0


def _reset(options: Options) -> None:
    """Empty the data folder. Raises NodeError where a node runs on it, or where work would be lost."""
    DataFolder.open(options.data).close()
    waiting = 0 if options.discard_work else waiting_work(options.data)
    if waiting:
        raise NodeError(
            f"Work waits on this machine that may be nowhere else, and would be deleted: {waiting}",
            where=str(options.data),
            next_step=N_(
                "Run the node until the school's computers have taken it; if the machine was taken out of "
                "the school, let it join again. To delete the work all the same, add --discard-work."
            ),
        )
    reset(options.data)


async def _serve(options: Options, notify: "Notify") -> None:
    loop = asyncio.get_running_loop()
    node = Node(options)
    told = False

    def stop() -> None:
        nonlocal told
        told = True
        notify.stopping()
        node.lifecycle.stop()

    for number in (signal.SIGINT, signal.SIGTERM):
        with contextlib.suppress(NotImplementedError):  # Windows: Ctrl+C ends the runner by itself
            loop.add_signal_handler(number, stop)
    if options.embedded:
        threading.Thread(target=_watch_input, args=(loop, stop), daemon=True).start()
    await node.run(notify.ready)
    while node.lifecycle.state is State.REBUILDING and not told:
        node = Node(options)
        await node.run(notify.ready)


def _watch_input(loop: asyncio.AbstractEventLoop, stop: Callable[[], None]) -> None:
    """Ends with the app, however the app ends: the system closes its end of the pipe."""
    with contextlib.suppress(OSError, ValueError):
        # Not sys.stdin, which Python's end and a thread do not share well.
        while os.read(0, 4096):
            pass
    with contextlib.suppress(RuntimeError):  # the loop is closed already
        loop.call_soon_threadsafe(stop)


class Notify:
    """Tells the service manager how the node is: sd_notify, where systemd asks for it by NOTIFY_SOCKET.

    The protocol is a datagram of `NAME=value` lines to a Unix socket (man 3 sd_notify). Elsewhere nothing is
    sent. Made from the environment, which then names the socket no longer: children must not speak for us."""

    def __init__(self, environment: MutableMapping[str, str]) -> None:
        self._address = environment.pop("NOTIFY_SOCKET", "")
        period = environment.pop("WATCHDOG_USEC", "")
        whose = environment.pop("WATCHDOG_PID", str(os.getpid()))
        self._watched_s = int(period) / 1e6 if period.isdigit() and whose == str(os.getpid()) else 0.0
        self._timer: asyncio.TimerHandle | None = None

    def ready(self) -> None:
        """The node serves: the unit is started. From now on the loop says at regular times that it lives."""
        self._say("READY=1\nSTATUS=The node serves this machine.")
        if self._watched_s and self._timer is None:
            self._alive()

    def stopping(self) -> None:
        """The node shuts down in order."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._say("STOPPING=1")

    def _alive(self) -> None:
        self._say("WATCHDOG=1")
        self._timer = asyncio.get_running_loop().call_later(self._watched_s / 2, self._alive)

    def _say(self, text: str) -> None:
        if not self._address or not hasattr(socket, "AF_UNIX"):
            return
        address = "\0" + self._address[1:] if self._address.startswith("@") else self._address
        with contextlib.closing(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)) as sender:
            try:
                sender.setblocking(False)
                sender.sendto(text.encode(), address)
            except OSError as error:
                _log.warning("the service manager was not told (%s)", error.strerror)
