"""A student's app in a process of its own, so that it can be killed: it hands in one file.

One JSON object on stdin: data, user_data, login, passphrase, assignment, path.
One JSON line on stdout a step: {"done", "total", "state"}.
"""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from lms_desktop.client import signin
from lms_desktop.client.link import Link
from lms_desktop.client.timeouts import UNATTENDED
from lms_desktop.client.work import submit
from tests.quick_keys import derive_quickly, use

COMMAND = (sys.executable, "-m", "tests.e2e.app_that_hands_in")
QUICKLY = "quickly"
"""The word after the command for people whose keys were made so (`quick_keys`)."""


async def hand_in(task: dict[str, Any]) -> None:
    """Do the task, and tell each step."""
    link = Link(Path(task["data"]), UNATTENDED)
    link.start()
    try:
        session = await signin.sign_in(
            link, login=task["login"], passphrase=task["passphrase"], user_data=Path(task["user_data"])
        )
        assignment = int(task["assignment"])
        checked = await submit.check(session, assignment=assignment, paths=[Path(task["path"])])
        item = await submit.submit(session, assignment=assignment, checked=checked, on_step=_tell)
        await submit.follow(session, item=item, on_step=_tell)
    finally:
        link.close()


def _tell(step: submit.HandInStep) -> None:
    print(json.dumps({"done": step.done, "total": step.total, "state": step.state}), flush=True)


if __name__ == "__main__":
    if sys.argv[1:] == [QUICKLY]:
        use(derive_quickly)
    asyncio.run(hand_in(json.loads(sys.stdin.readline())))
