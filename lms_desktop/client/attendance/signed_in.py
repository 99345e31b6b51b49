"""Which students are signed in at school now, as a suggestion for their teacher.

A student's app reports to the latest-value store, so nothing enters the log and no quorum is needed. The web
page and laptops, which can be at home, never report.
"""

from typing import Final

from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value, read_values
from lms_desktop.client.session import Session
from lms_desktop.school.machines.machines import list_laptops

REPORT_INTERVAL_MS: Final = 5 * 60_000
VALID_MS: Final = REPORT_INTERVAL_MS + 60_000
"""How long a report counts. A student whose computer is switched off appears signed in until it expires."""
TOPIC: Final = "signed-in"
_SUBJECT: Final = 1  # 0 would match every subject
_SIGNED_IN: Final = b"\x01"  # Not encrypted: the value's author and time say as much.


async def report_signed_in(session: Session, *, is_signed_in: bool) -> None:
    """Report the student's state on this computer. Repeat it every `REPORT_INTERVAL_MS` while signed in.

    Raises like `put_value`.
    """
    await session.wait_for_keys()
    node = await session.link.hello()
    laptops = {row.machine for row in await session.query(list_laptops)}
    if node.remote or node.machine in laptops:
        return
    writer = ValueWriter(
        session=session,
        topic=TOPIC,
        subject=_SUBJECT,
        ttl_s=VALID_MS // 1000,
        slot=str(node.machine).encode(),
        takeover=await session.now_ms(),
    )
    await put_value(session, await writer.sign(_SIGNED_IN if is_signed_in else b""), wait_s=0)


async def list_signed_in(session: Session) -> set[int]:
    """Return the people in the whole school who have recently reported that they are signed in."""
    now = await session.now_ms()
    return {
        received.value.author
        for received in await read_values(session, TOPIC, _SUBJECT, thorough=False)
        # A computer that was disconnected delivers an old report, which storage nodes see as new.
        if received.value.ciphertext and max(received.age_ms, now - received.value.takeover) < VALID_MS
    }
