"""Fixtures of the client tests."""

from tests.e2e.conftest import classroom as classroom
