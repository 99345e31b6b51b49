"""What tests do in the previous release's app. See `previous_release.open_old_app`.

There, every import below is that release's own, including `tests`. Use only names that both releases have.
"""

import asyncio
import pickle
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

from lms_desktop.client.machines.machines import create_provisioning_file
from lms_desktop.client.machines.setup import join_school
from lms_desktop.client.quizzes.attempt import AttemptState, QuizAttempt, start_attempt
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import wait_for_submission
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoPerson, DemoSchool, wait_for_voters
from tests.e2e.lab import create_classroom
from tests.support.exams import open_exam, write_essay
from tests.support.fast_kdf import derive_cached, derive_quickly, use_kdf
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S
from tests.upgrade.golden.release import GoldenSchool, observe
from tests.upgrade.golden.story import Story


class _ClusterStory(Story):
    async def _manage_computers(self) -> None:
        """Keep the nodes and their addresses."""

    async def prepare_lessons(self) -> None:
        """Leave an open exam."""
        staff = self.staff
        self.ids["open exam"] = (await open_exam(staff, self.course, (self.mia, self.yusuf))).assignment

    async def summarise(self) -> tuple[list[DemoPerson], GoldenSchool]:
        people = self.room.school.people
        passphrases = {person.username: person.passphrase for person in people}
        golden = GoldenSchool(0, passphrases, "", self.phone.secret, self.ids)
        golden.seen = await observe(self.node, golden)
        return people, golden


class _ServiceStory(_ClusterStory):
    async def _recover_from_disaster(self) -> None:
        """It would have to stop the service."""

    async def _manage_school(self) -> None:
        """It needs the epoch after the recovery."""


class _Service(DemoNode):
    """A client of a node that something else runs."""

    @property
    def is_alive(self) -> bool:
        return True


class App:
    """An app that stays open between calls. It works in either release."""

    _student: Session
    _attempt: QuizAttempt
    _typing: asyncio.Task[None]
    _essay = ""

    async def fill_school(
        self, folder: Path, ports: dict[str, tuple[int, int]]
    ) -> tuple[list[DemoPerson], GoldenSchool]:
        """Play the golden story and stop the nodes. All but the first join after its disaster recovery."""
        with closing(DemoSchool(folder, tuple(ports))) as school:
            nodes = school.nodes
            for node in nodes:
                node.port, node.files_port = ports[node.name]
            school.nodes = nodes[:1]
            story = _ClusterStory(await create_classroom(school, students=3), folder / "documents")
            await story.first_term()
            school.nodes = nodes
            await _join(school, story.admin)
            await story.second_term()
            await story.prepare_lessons()
            return await story.summarise()

    async def fill_installed_school(self, computer: Path) -> tuple[list[DemoPerson], GoldenSchool]:
        """Play the golden story on one node that is already running."""
        school = DemoSchool(computer.parent, (computer.name,))
        school.close()
        school.nodes = (_connect(computer),)
        with closing(school):
            story = _ServiceStory(await create_classroom(school, students=3), school.folder / "documents")
            await story.first_term()
            await story.second_term()
            return await story.summarise()

    async def observe(self, computer: Path, golden: GoldenSchool) -> dict[str, Any]:
        with closing(_connect(computer)) as node:
            return await observe(node, golden)

    async def start_exam(self, computer: Path, golden: GoldenSchool, username: str) -> None:
        student = await golden.sign_in(_connect(computer), username)
        self.keep_typing(student, await start_attempt(student, golden.ids["open exam"]))

    def keep_typing(self, student: Session, attempt: QuizAttempt) -> None:
        """Run an attempt as its page does, and add a word to its essay at each tick."""
        self._student = student
        self._attempt = attempt
        self._essay = "".join(response.value() for response in attempt.responses.values())
        self._typing = asyncio.create_task(attempt.run(self._type_word))

    def _type_word(self) -> None:
        self._essay += f"word{len(self._essay)} "
        write_essay(self._attempt, self._essay)

    async def save(self) -> str:
        """Type a word, wait until it is durable, and return the essay up to it."""
        self._type_word()
        essay = self._essay

        async def is_durable() -> bool:
            return (await self._attempt.save(10)).durable

        await eventually(is_durable, "a durable save")
        assert self._attempt.state is AttemptState.ACTIVE
        assert not self._typing.done()
        return essay

    async def submit(self) -> str:
        """Submit the attempt, and return its essay."""
        self._typing.cancel()
        await wait_for_submission(self._student, item=await self._attempt.submit())
        return self._essay


def _connect(computer: Path) -> DemoNode:
    return _Service(computer.name, computer, 0, 0, ())


async def _join(school: DemoSchool, admin: Session) -> None:
    file = await create_provisioning_file(admin, destination=school.folder / "storage.json")
    for node in school.nodes[1:]:
        await node.restart()
        await join_school(node.link, provisioning=file, timeout_s=WAIT_S)
    await wait_for_voters(school.nodes)


async def _serve() -> None:
    app = App()
    while True:
        method, args, kwargs = await asyncio.to_thread(pickle.load, sys.stdin.buffer)
        pickle.dump(await getattr(app, method)(*args, **kwargs), sys.stdout.buffer)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    use_kdf(derive_quickly if sys.argv[1] == "quick" else derive_cached)
    asyncio.run(_serve())
