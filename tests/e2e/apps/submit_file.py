"""A client that submits one file, in a separate process so that tests can kill it.

Reads one JSON object from stdin: data, user_data, username, passphrase, assignment, path. Prints one JSON
line per progress update: {"done", "total", "state"}.
"""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import submit
from tests.support.fast_kdf import derive_quickly, use_kdf

COMMAND = (sys.executable, "-m", "tests.e2e.apps.submit_file")
FAST_KDF_ARGUMENT = "quickly"
"""Pass this argument for accounts that were created with the fast test KDF."""


async def run_submission(task: dict[str, Any]) -> None:
    """Sign in and submit the file, printing progress."""
    link = NodeClient(Path(task["data"]), UNATTENDED)
    link.start()
    try:
        session = await signin.sign_in(
            link, username=task["username"], passphrase=task["passphrase"], user_data=Path(task["user_data"])
        )
        assignment = int(task["assignment"])
        prepared = await submit.prepare_submission(session, assignment=assignment, paths=[Path(task["path"])])
        item = await submit.submit_files(
            session, assignment=assignment, prepared=prepared, on_progress=_print_progress
        )
        await submit.wait_for_submission(session, item=item, on_progress=_print_progress)
    finally:
        link.close()


def _print_progress(progress: submit.SubmissionProgress) -> None:
    print(json.dumps({"done": progress.done, "total": progress.total, "state": progress.state}), flush=True)


if __name__ == "__main__":
    if sys.argv[1:] == [FAST_KDF_ARGUMENT]:
        use_kdf(derive_quickly)
    asyncio.run(run_submission(json.loads(sys.stdin.readline())))
