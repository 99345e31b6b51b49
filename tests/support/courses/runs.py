"""Runs a project's program as the editor does, without a window."""

import asyncio
from collections.abc import Awaitable, Callable

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.programming.projects import CodeProject
from lms_desktop.client.programming.run_files import RunFiles, describe_plan
from lms_desktop.client.programming.run_plan import RunPlan
from lms_desktop.client.programming.running import ProgramRunner
from lms_desktop.sandbox.messages import RunEvent

APPEND = 'with open("scores.txt", "a") as file:\n    file.write("7 ")\nprint(open("scores.txt").read())\n'


class HeadlessEditor:
    """Runs main.py. `message` is what the editor would say about the files, and `output` what was printed."""

    def __init__(self, project: CodeProject, suite: CodeTestSuite | None = None) -> None:
        self.project = project
        self.suite = suite or CodeTestSuite()
        self.run_files = RunFiles(project, self._on_saved)
        self.message = ""
        self.output = ""
        self.is_waiting = asyncio.Event()

    async def type(self, name: str, text: str) -> None:
        await self.project.load(name)
        self.project.edit(name, text)

    async def run(self, code: str = "", on_input: Callable[[], Awaitable[object]] | None = None) -> None:
        """Type `code`, if any, and run it. `on_input` is awaited when the program asks for input."""
        if code:
            await self.type("main.py", code)
        self.message = ""
        self.output = ""
        self.is_waiting.clear()
        async with self.run_files.saving() as on_changes:
            folders = {f"{name}/": b"" for name in await self.project.list_empty_folders()}
            files = folders | await self.project.read_all()
            with ProgramRunner(self.suite, lambda _text: None) as runner:
                answering = asyncio.create_task(self._answer(runner, on_input))
                try:
                    await runner.run(files, "main.py", self._on_events, on_changes=on_changes)
                finally:
                    answering.cancel()

    async def start(self, code: str) -> asyncio.Task[None]:
        """Run `code` until it asks for input, and return the task that Stop would cancel."""
        self.is_waiting.clear()
        task = asyncio.create_task(self.run(code))
        await asyncio.wait_for(self.is_waiting.wait(), 120)
        return task

    async def data(self) -> dict[str, bytes]:
        """Return the files other than main.py."""
        return {name: data for name, data in (await self.project.read_all()).items() if name != "main.py"}

    async def tested_data(self) -> dict[str, bytes]:
        """Like `data`, for the files that tests start with."""
        files = await self.project.for_tests(await self.project.read_all())
        return {name: data for name, data in files.items() if name != "main.py"}

    async def _answer(self, runner: ProgramRunner, on_input: Callable[[], Awaitable[object]] | None) -> None:
        await self.is_waiting.wait()
        if on_input is not None:
            await on_input()
            runner.send("\n")

    def _on_events(self, events: list[RunEvent]) -> None:
        self.output += "".join(event.text for event in events if event.kind in ("stdout", "stderr"))
        if any(event.kind == "read" for event in events):
            self.is_waiting.set()

    def _on_saved(self, plan: RunPlan) -> None:
        self.message = describe_plan(plan, is_kept=self.project.folder is not None)
