"""Secrets never appear in a repr, which logs and crash reports print."""

import dataclasses

import pytest

from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.machines.setup import CreatedSchool
from lms_desktop.client.session import Role
from lms_desktop.client.signin.signin import FirstSignIn
from lms_desktop.config import Provisioning, Seed


@pytest.mark.parametrize(
    "holder",
    [
        PrintableInvitation("Mia", "mia", Role.STUDENT, "six secret words", "School"),
        Provisioning(bytes(32), (Seed("host", 1, 2, b"k" * 32),), b"six secret words".ljust(32)),
    ],
)
def test_the_secret_is_not_in_the_repr(holder: object) -> None:
    assert "six secret words" not in repr(holder)


@pytest.mark.parametrize("kind", [CreatedSchool, FirstSignIn])
def test_a_passphrase_is_left_out_of_the_repr(kind: type) -> None:
    fields = {field.name: field for field in dataclasses.fields(kind)}
    assert not fields["passphrase"].repr
