"""A disk that cannot say whether a file exists. Permission bits cannot simulate that, because CI is root."""

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

LISTING = ("listdir", "scandir")


@contextmanager
def failing_lookups(
    path: Path, code: int = errno.EIO, calls: Sequence[str] = ("stat", *LISTING)
) -> Iterator[None]:
    """Make these functions of `os` fail for `path`. Files can still be opened and replaced."""

    def failing(function: Callable[..., Any]) -> Callable[..., Any]:
        def call(target: Any = ".", **options: Any) -> Any:
            if str(target).rstrip(os.sep) == str(path):
                raise OSError(code, os.strerror(code), str(path))
            return function(target, **options)

        return call

    with ExitStack() as stack:
        for name in calls:
            stack.enter_context(patch.object(os, name, failing(getattr(os, name))))
        yield
