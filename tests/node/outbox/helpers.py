"""Helpers for submitting commands on test nodes and waiting for their outcomes."""

from lms_desktop.school.people.people import WrappedKeysSet
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.receipts import file_commitment
from tests.node.blobs.files import store_blob
from tests.node.in_process import InProcessCluster, InProcessNode, SeededSchool
from tests.node.log_builder import Author
from tests.support.polling import eventually

NONCE = bytes([1]) * 32


def small_command(school: SeededSchool, author: Author, number: int) -> Envelope:
    """Sign a small command that is always accepted."""
    return school.sign(author, WrappedKeysSet(b"wrapped %d" % number))


def make_submission(
    school: SeededSchool,
    node: InProcessNode,
    student: Author,
    data: bytes,
    commitment: bytes = file_commitment(NONCE, ()),
) -> tuple[Envelope, bytes]:
    """Store `data` on the node and return (signed submission, manifest hash)."""
    name, manifest = store_blob(node.store, data, 1 << 20)
    author = school.new_session(student)
    item = school.encrypt(
        author, "submission", school.course, school.assignment, b"details", school.course_key, student.number
    )
    command = Submission(
        school.assignment,
        None,
        node.number,
        school.timestamp,
        name,
        manifest.total_size,
        commitment,
        item.encrypted,
    )
    return school.sign(author, command), name


async def wait_for_outcome(nodes: InProcessCluster, envelope: Envelope, code: int = 0) -> None:
    """Wait until every running replica has this outcome for the command."""
    key = envelope.author, envelope.client_session, envelope.seq

    def settled() -> bool:
        outcomes = [node.ledger.outcome(*key) for node in nodes.running.values()]
        return all(outcome is not None and outcome.code == code for outcome in outcomes)

    await eventually(settled)
