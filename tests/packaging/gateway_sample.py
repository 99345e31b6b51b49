"""Checks an installed gateway whose node belongs to no school with home access."""

import contextlib
from http.client import HTTPConnection

from tests.support.polling import until


def assert_gateway_answers(port: int) -> None:
    """Wait until it listens, and check that it turns visitors away."""

    def answer() -> tuple[int, str | None] | None:
        with (
            contextlib.suppress(OSError),
            contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=10)) as http,
        ):
            http.request("GET", "/")
            with http.getresponse() as response:
                return response.status, response.getheader("Server")
        return None

    assert until(answer, "the gateway") == (503, "lms-desktop")
