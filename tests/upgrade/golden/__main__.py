"""Write this release's golden school: `python -m tests.upgrade.golden`."""

import asyncio

from lms_desktop import __version__
from lms_desktop.system.zmq_loop import new_selector_loop
from tests.upgrade.golden.release import RELEASES
from tests.upgrade.golden.writer import write_golden_school

if (RELEASES / __version__).exists():
    raise SystemExit(f"{__version__} already has a golden school. Raise the version to make a new release.")
with asyncio.Runner(loop_factory=new_selector_loop) as runner:
    runner.run(write_golden_school(RELEASES / __version__))
print(RELEASES / __version__)
