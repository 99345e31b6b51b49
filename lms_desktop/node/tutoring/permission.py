"""Whether a question may be asked: who signed it, when, whether they belong to the course, and what its staff
set.

Refusals are PeerErrors whose code goes to the app as it is: `not_allowed`, `stale`, `tutor_off` (its words
are the staff's reason), `tutor_limit`.
"""

import sqlite3
import time
from collections.abc import Callable
from dataclasses import dataclass

from lms_desktop.node.errors import PeerError
from lms_desktop.protocol.tutor import SAMPLE_COURSE
from lms_desktop.school.courses import is_enrolled, is_staff
from lms_desktop.school.people import Role, person_key, role_of
from lms_desktop.school.tutor import (
    TutorMode,
    TutorStateRow,
    closed_assignments,
    closed_solutions,
    tutor_setting,
)
from lms_desktop.translation import N_
from lms_desktop.trust.asks import Ask

FRESH_MS = 10 * 60_000
HOUR_S = 3_600.0
ASKERS = 10_000


@dataclass(frozen=True, slots=True)
class TutorPermit:
    """A question that may be asked, whether passages are all that staff allow as its answer, in how many
    steps they let it help, the assignments of the course that it may not be about, and the solutions that are
    not quoted yet."""

    ask: Ask
    hints_only: bool
    steps: int
    closed: frozenset[int]
    solutions: frozenset[int]


class Permission:
    """Judges questions by the ledger as it is applied here. It also counts them: `per_hour` of a student in a
    course. Those who teach it are not counted: they try it out."""

    def __init__(self, db: sqlite3.Connection, cluster_id: bytes, now_ms: Callable[[], int]) -> None:
        self._db = db
        self._cluster_id = cluster_id
        self._now_ms = now_ms
        self._asked: dict[tuple[int, int], dict[bytes, float]] = {}  # by author and course: when, by digest

    def check(self, raw: bytes) -> TutorPermit:
        """Who asks what; raises PeerError where it may not be asked, WireError for what is no ask."""
        ask = Ask.parse(raw)
        key = person_key(self._db, ask.author)
        if key is None or not ask.verify(self._cluster_id, key):
            raise PeerError("not_allowed", N_("This question is not signed by who asks it"))
        now = self._now_ms()
        if abs(now - ask.time_ms) > FRESH_MS:
            raise PeerError(
                "stale",
                N_("The question was signed too long ago, or a clock is wrong"),
                next_step=N_("Ask again; if this goes on, check this computer's clock."),
            )
        if ask.course == SAMPLE_COURSE and role_of(self._db, ask.author) is Role.ADMINISTRATOR:
            return TutorPermit(ask, False, 1, frozenset(), frozenset())
        teaches = is_staff(self._db, ask.course, ask.author)
        if not (teaches or is_enrolled(self._db, ask.course, ask.author)):
            raise PeerError("not_allowed", N_("Only the people of the course may ask its tutor"))
        if not self._is_open(ask):
            raise PeerError(
                "not_allowed", N_("There is no such course or assignment, or it is in the archive")
            )
        setting = tutor_setting(self._db, ask.course, ask.assignment, now)[0]
        if setting.mode == TutorMode.OFF:
            reason = setting.reason.rstrip(".") or N_("The instructor has switched the tutor off here")
            raise PeerError("tutor_off", reason)
        if not teaches:
            self._count(ask, setting)
        closed = closed_assignments(self._db, ask.course, now)
        solutions = closed_solutions(self._db, ask.course)
        return TutorPermit(ask, setting.mode == TutorMode.HINTS, setting.steps, closed, solutions)

    def _is_open(self, ask: Ask) -> bool:
        row = self._db.execute(
            "SELECT 1 FROM school_courses WHERE course = ?1 AND NOT archived AND (?2 = 0 OR EXISTS ("
            "SELECT 1 FROM school_assignments WHERE assignment = ?2 AND course = ?1 AND NOT archived))",
            (ask.course, ask.assignment),
        ).fetchone()
        return row is not None

    def _count(self, ask: Ask, setting: TutorStateRow) -> None:
        """Once, also where it was handed back and comes again."""
        now, who, digest = time.monotonic(), (ask.author, ask.course), ask.digest(self._cluster_id)
        asked = {each: at for each, at in self._asked.pop(who, {}).items() if now - at <= HOUR_S}
        self._asked[who] = asked  # the last one: who has not asked for longest is forgotten first
        if len(self._asked) > ASKERS:
            del self._asked[next(iter(self._asked))]
        if digest not in asked and len(asked) >= setting.per_hour:
            minutes = int((HOUR_S - (now - min(asked.values()))) // 60) + 1
            raise PeerError(
                "tutor_limit",
                f"{setting.per_hour} questions an hour may be asked here",
                next_step=f"Ask again in {minutes} min, or ask the instructor.",
            )
        asked.setdefault(digest, now)
