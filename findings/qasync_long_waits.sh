#!/usr/bin/env bash
# A timeout of 25 days or more raises OverflowError on qasync's event loop, but not on asyncio's.
#
# qasync 0.29.1 with PySide6 6.12.1. Each call_later becomes a Qt timer, whose interval is a signed 32-bit number of
# milliseconds (24 days 20 hours). asyncio.sleep, timeout and wait_for all use call_later, so a deadline a month away
# fails immediately. Wait in shorter steps.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check qasync==0.29.1 PySide6-Essentials==6.12.1

cat >"$folder/wait.py" <<'PYTHON'
import asyncio
import os
import warnings

os.environ["QT_QPA_PLATFORM"] = "offscreen"
warnings.simplefilter("ignore")  # Qt's binding warns of the number as well
import qasync
from PySide6.QtCore import QCoreApplication


async def answer() -> str:
    return "answered"


async def tell(loop: str) -> None:
    for days in (24, 25):
        try:
            said = await asyncio.wait_for(answer(), days * 86_400)
        except OverflowError:
            said = "OverflowError"
        print(f"{loop}, {days} days: {said}")


asyncio.run(tell("asyncio"))
application = QCoreApplication([])
with qasync.QEventLoop(application) as loop:
    loop.run_until_complete(tell("qasync"))
PYTHON

seen=$("$folder/venv/bin/python" "$folder/wait.py")
echo "$seen"
[ "$seen" = "asyncio, 24 days: answered
asyncio, 25 days: answered
qasync, 24 days: answered
qasync, 25 days: OverflowError" ]
