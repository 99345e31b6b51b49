"""A Hatch build hook that compiles the translations and downloads MathJax."""

import runpy
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class PrepareResources(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        runpy.run_path(str(Path(self.root, "packaging", "strings.py")))["compile_catalogues"]()
        sys.path.insert(0, self.root)  # the project is not installed yet
        runpy.run_path(str(Path(self.root, "packaging", "mathjax.py")))["install"]()
