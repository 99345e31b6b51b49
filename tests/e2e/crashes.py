"""Stops a client operation part of the way through, as a power cut would."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

import pytest

from lms_desktop.client.session import Session
from lms_desktop.protocol.local import Submit, SubmitBatch


class _PowerCut(BaseException):
    """The product must not be able to handle this."""


@contextmanager
def crash_after_first_write(session: Session) -> Iterator[None]:
    """End the block as soon as the node has stored the first request that adds to its outbox."""
    call = session.link.call

    async def call_and_crash(request: Any, **options: Any) -> Any:
        response = await call(request, **options)
        if isinstance(request, Submit | SubmitBatch):
            raise _PowerCut
        return response

    with patch.object(session.link, "call", call_and_crash), pytest.raises(_PowerCut):
        yield
