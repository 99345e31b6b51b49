"""Makes it visible when two graders mark the same answer without seeing each other's mark.

A save names the version that was on the grader's screen, not the latest one that their computer has.

See docs/design/offline-writes.md#concurrent-edits.
"""

from typing import Final

from lms_desktop.client.courses.record_history import read_versions
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.paper.decisions import ScriptDecision
from lms_desktop.school.quizzes.quiz_records import QuizMark
from lms_desktop.school.record_history import list_replaced_versions
from lms_desktop.school.records import NO_BASE, RecordAddress

_KINDS: Final = (QuizMark, ScriptDecision)


class _OwnSaves(dict[tuple[str, RecordAddress, int], int]):
    """The ID of each version that this session has saved, by its type, address and base."""


async def save_over(
    session: Session, content: QuizMark | ScriptDecision, address: RecordAddress, shown: int | None
) -> WriteResult:
    """Queue a mark or a decision about bubbles. Raises like `save_record`.

    Args:
        shown: The ID of the version that the page loaded, or None if there was none.
    """
    own = session.feature_state(_OwnSaves)
    base = shown or NO_BASE
    while (content.TYPE, address, base) in own:  # A page is not loaded again after each of its own edits.
        base = own[content.TYPE, address, base]
    sent = await save_record(session, content, **address._asdict(), base=base, wait_s=0)
    own[content.TYPE, address, base] = sent.record_id
    return sent


async def load_mark_conflicts(session: Session, course_id: int, assignment_id: int) -> dict[int, str]:
    """Return the name of a grader whose mark was replaced unseen by a different one, by student ID."""
    rows = await session.query(list_replaced_versions, session.person.number, course_id)
    conflicts = {}
    for kind in _KINDS:
        replaced = [row for row in rows if row.type == kind.TYPE]
        item_ids = sorted({item for row in replaced for item in (row.item, row.base, row.rival, row.current)})
        opened = await read_versions(session, kind, item_ids)
        for row in replaced:
            if row.item not in opened:
                continue
            address = opened[row.item][0]
            others = [opened.get(item) for item in (row.base, row.rival, row.current)]
            if address.assignment == assignment_id and opened[row.item] not in others:
                conflicts[address.student] = row.author_name
    return conflicts
