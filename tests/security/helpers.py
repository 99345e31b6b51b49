"""Shared fixtures for the tests of the threat model's claims."""

from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine import identity
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.school.grading.grades import GradeDraft
from lms_desktop.school.people.people import Role
from lms_desktop.school.submissions.submissions import Submission
from tests.node.log_builder import Author, LogBuilder
from tests.support.machines import disk_scan


class CourseFixture(LogBuilder):
    """A school with an instructor, two students and a course with an assignment."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.store_admin_keys()
        self.instructor = self.add_person("instructor", Role.INSTRUCTOR, 3)
        self.alice = self.add_person("alice", Role.STUDENT, 5)
        self.bob = self.add_person("bob", Role.STUDENT, 7)
        self.course, self.course_key = self.create_course(self.instructor, [self.alice, self.bob])
        self.assignment = self.publish_assignment(self.instructor, self.course)

    def grade(self, grader: Author, student: Author, content: bytes) -> GradeDraft:
        return self.draft(grader, self.course, self.assignment, student.number, self.course_key, content)

    def submit(self, student: Author, details: bytes) -> tuple[Submission, int]:
        """Commit a submission and return the command and its record ID."""
        command = self.submission(student, self.course, self.assignment, self.course_key, details, 2)
        return command, self.execute(student, command)


def assert_scenario_fails(scenario: Callable[[], None], match: str) -> None:
    """Assert that the scenario fails with a matching message. Call it with a defence disabled."""
    with pytest.raises(AssertionError, match=match):
        scenario()


def secrets_on_disk(folder: Path, school: CourseFixture, secrets: Mapping[str, bytes]) -> list[str]:
    """Replicate the school into `folder` and return the secrets, including private keys, visible in it.

    The files are scanned both while the database is open and after it is closed.
    """
    secrets = {
        **secrets,
        **{f"signing key of {person}": keys.signing.seed for person, keys in school.people.items()},
        **{f"encryption key of {person}": keys.encryption.seed for person, keys in school.people.items()},
        "the course's key": school.course_key.seed,
        "the recovery key": school.recovery.seed,
    }
    machine = identity.start_boot(folder, mac_hashes=())
    storage = LogStorage.open(folder)
    replica = Ledger(storage.db, storage)
    storage.write(None, None, school.entries)
    outcomes = replica.apply(school.entries)
    storage.commit()
    assert {outcome.code for outcome in outcomes} == {0}
    leaked = disk_scan.find_secrets(folder, secrets)
    replica.close()
    storage.close()
    assert disk_scan.find_secrets(folder, {"the machine's own key": machine.signing.seed}), (
        "the scan missed a known plaintext"
    )
    return sorted(leaked | disk_scan.find_secrets(folder, secrets))
