"""Helpers for installing a language model in the scenario."""

import asyncio
import importlib.util
import sys
from pathlib import Path

from lms_desktop.demo.nodes import DemoNode
from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment
from tests.e2e.scenario.state import expect


def can_generate() -> bool:
    """Return whether PyTorch and Transformers are available. A frozen build lacks them."""
    installed = all(importlib.util.find_spec(name) is not None for name in ("torch", "transformers"))
    return installed and not getattr(sys, "frozen", False)


async def add_model(machine: DemoNode, model: Path) -> None:
    """Run `lms-desktop tutor add-model` on a machine. Cancelling the task kills the subprocess."""
    command = await asyncio.create_subprocess_exec(
        *subprocess_command("tutor", "add-model", str(model), "--data", str(machine.data)),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env=subprocess_environment(),
    )
    try:
        output, _ = await command.communicate()
    finally:
        if command.returncode is None:
            command.kill()
            await command.wait()
    expect(command.returncode == 0, f"`tutor add-model` failed: {output.decode()}")
