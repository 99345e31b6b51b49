"""Run a school behind a shaped link, to try real windows on it. Needs root.

Prints the command that opens a window on each computer, and everyone's passphrase. Then reads changes to the
link from standard input: `2` limits it to 2 Mbit/s, `2 1` also loses 1% of packets, and `2 100` drops it.
`kill A` cuts a computer's power. End of input removes the school.
"""

import asyncio
import shlex
import sys
import tempfile
from pathlib import Path

from tests.support.machines.network import REQUIREMENTS, Shape, can_use_namespaces
from tests.support.machines.two_rooms import Computer, TwoRoomSchool, two_room_school

CLASSROOM = "PQ"
MATERIAL_BYTES = 3_000_000


async def main(folder: Path) -> None:
    async with two_room_school(folder, classroom=CLASSROOM, students=len(CLASSROOM)) as school:
        for name in CLASSROOM:
            await school.boot(name, guest=False)
        await school.publish(school.random_file(MATERIAL_BYTES))
        for name, computer in school.computers.items():
            print(f"{name} ({'classroom' if name in CLASSROOM else 'office'}): {_window_command(computer)}")
        for person in school.people:
            print(f"{person.username} ({person.role.name.lower()}): {person.passphrase}")
        print(__doc__, flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            try:
                _obey(school, line.split())
            except KeyError, ValueError:
                print("Enter MBIT_PER_S, MBIT_PER_S LOSS_PERCENT or kill NAME.")
            print(f"{school.network.uplink.carried_bytes() / 1e6:.1f} MB have crossed the link.", flush=True)


def _window_command(computer: Computer) -> str:
    folders = f"LMS_DESKTOP_DATA={computer.data}", f"LMS_DESKTOP_USER_DATA={computer.user_data}"
    prefix = computer.network.command_prefix(computer.index)
    return shlex.join((*prefix, "env", *folders, sys.executable, "-m", "lms_desktop"))


def _obey(school: TwoRoomSchool, words: list[str]) -> None:
    match words:
        case ["kill", name]:
            school.cut_power(school.computers[name])
        case [rate]:
            school.network.shape(school.network.uplink, Shape(float(rate)))
        case [rate, percent]:
            school.network.shape(school.network.uplink, Shape(float(rate), loss=float(percent) / 100))
        case _:
            raise ValueError(words)


if __name__ == "__main__":
    if not can_use_namespaces():
        sys.exit(f"This {REQUIREMENTS}.")
    with tempfile.TemporaryDirectory(prefix="lms-links-", ignore_cleanup_errors=True) as temporary:
        asyncio.run(main(Path(temporary)))
