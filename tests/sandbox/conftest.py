from collections.abc import Iterator
from contextlib import closing

import pytest

from lms_desktop.sandbox.process import Sandbox


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    with closing(Sandbox()) as sandbox:
        yield sandbox
