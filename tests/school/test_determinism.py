"""Every replica and every rebuild produces the same tables, effects and outcomes."""

import sqlite3

import msgpack

from lms_desktop.school.grading.grades import GradeCorrect
from lms_desktop.school.people.people import WrappedKeysSet
from lms_desktop.wire import encode
from tests.school.first_week import FirstWeek
from tests.school.world import ADMIN, Classroom, World, apply, fake_encrypted_item


def _replay(world: World) -> World:
    """Apply a world's encoded commands to an empty database."""
    copy = World(genesis=world.genesis)
    for applied in world.log:
        result = apply(copy.db, applied.command.KIND, applied.command.body(), applied.context)
        assert result == applied.result
        assert msgpack.unpackb(encode(result.effects), use_list=False) == result.effects
    return copy


def test_replay_gives_identical_tables_and_effects() -> None:
    school = FirstWeek()
    world = school.world
    world.reject(
        school.bo,
        GradeCorrect(school.assignment, school.bo, school.graded, None, fake_encrypted_item(student=1)),
    )
    world.reject(999, WrappedKeysSet(b"x"))
    world.accept(ADMIN, world.make_recovery())
    copy = _replay(world)
    assert copy.tables() == world.tables()
    assert "\n".join(copy.db.iterdump()) == "\n".join(world.db.iterdump())


def test_replay_is_unaffected_by_rolled_back_transactions(classroom: Classroom) -> None:
    world = classroom.world
    db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
    copy = World(genesis=world.genesis, db=db)
    for applied in world.log:
        for attempt in ("lost", "kept"):
            copy.db.execute("BEGIN")
            apply(copy.db, applied.command.KIND, applied.command.body(), applied.context)
            copy.db.execute("ROLLBACK" if attempt == "lost" else "COMMIT")
    assert copy.tables() == world.tables()
