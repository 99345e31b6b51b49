"""Additions stay invisible to older builds, and cannot be written before the school's rules allow them."""

from collections.abc import Iterator
from enum import IntEnum
from typing import Annotated
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.client.errors import FeatureUnavailableError
from lms_desktop.client.records import save_record
from lms_desktop.school import rules
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.gradebook.gradebook import ManualColumn
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.records import RECORD_TYPES, RecordContent, RecordPolicy, RecordSave
from lms_desktop.school.schema import Command, Erasable, without_content
from lms_desktop.wire import Record, Since, at_version, decode, encode, required_version, values_since
from tests.e2e import lab
from tests.school.world import ADMIN, Classroom, World, fake_encrypted_item, initial_world
from tests.school.world import NEXT_RULES_VERSION as NEXT
from tests.support.async_tests import async_test
from tests.support.templates import Templates


class OldColour(IntEnum):
    RED = 0


class OldCircle(Record, tag="circle"):
    colour: OldColour = OldColour.RED


class OldDraw(Command):
    shapes: tuple[tuple[int, OldCircle], ...]


@values_since(BLUE=NEXT)
class Colour(IntEnum):
    RED = 0
    BLUE = 1


class Circle(Record, tag="circle"):
    colour: Colour = Colour.RED
    label: Annotated[str, Erasable("erased"), Since(NEXT)] = ""


class Square(Record, tag="square"):
    SINCE = NEXT


class Draw(Command):
    shapes: tuple[tuple[int, Circle | Square], ...]


UNCHANGED = Draw(((1, Circle()),))
ADDITIONS = [Draw(((1, shape),)) for shape in (Circle(label="a"), Circle(Colour.BLUE), Square())]


@pytest.fixture
def note_type() -> Iterator[type[RecordContent]]:
    with patch.dict(RECORD_TYPES):

        class Note(RecordContent):
            TYPE = "test-note"
            POLICY = RecordPolicy("Note", Changes.GRADES, since=NEXT)

        yield Note


def outcome(world: World, kind: type[Command], body: bytes) -> int:
    """Apply `body` in a build where the command has the type `kind`."""
    with patch.dict(rules.COMMAND_SPECS):
        rules.rule(kind, 9_999)(lambda *_arguments: rules.RuleResult((), Changes.NOTHING))
        return rules.apply_command(world.db, kind.KIND, body, world.log[-1].context).code


def test_value_without_additions_keeps_its_bytes() -> None:
    old = OldDraw(((1, OldCircle()),))
    assert encode([UNCHANGED]) == encode([old])
    assert UNCHANGED.body() == without_content(UNCHANGED).body() == old.body()
    assert decode(Draw, encode(old)) == UNCHANGED
    assert required_version(UNCHANGED) == 1


@pytest.mark.parametrize("command", ADDITIONS)
def test_both_builds_reject_an_addition_until_the_upgrade(command: Draw) -> None:
    world, body = initial_world().copy(), command.body()
    assert (decode(Draw, encode(command)), required_version(command)) == (command, NEXT)
    assert outcome(world, OldDraw, body) == outcome(world, Draw, body) == Outcome.INVALID
    assert outcome(world, Draw, UNCHANGED.body()) == Outcome.ACCEPTED
    world.accept(ADMIN, RulesUpgrade(NEXT))
    assert outcome(world, Draw, body) == Outcome.ACCEPTED


def test_both_builds_reject_an_added_field_that_spells_out_its_default() -> None:
    world, body = initial_world().copy(), encode([[(1, ("circle", 0, ""))]])
    assert decode(Draw, body) == UNCHANGED
    assert outcome(world, OldDraw, body) == outcome(world, Draw, body) == Outcome.INVALID


def test_added_field_is_left_out_for_a_school_on_earlier_rules() -> None:
    labelled = Draw(((1, Circle(label="a")),))
    assert at_version(labelled, NEXT - 1) == UNCHANGED
    assert at_version(labelled, NEXT) == labelled


def test_added_field_is_erased() -> None:
    assert without_content(Circle(label="Mia")).label == "erased"


def test_padding_hides_whether_an_added_number_is_used() -> None:
    class Mark(ItemPlaintext):
        bonus: Annotated[int, Since(NEXT)] = 0

    assert Mark().padding_size == Mark(70_000).padding_size


def test_record_type_is_unknown_until_the_upgrade(note_type: type[RecordContent]) -> None:
    room = Classroom()
    save = RecordSave(note_type.TYPE, room.course, None, None, 0, None, fake_encrypted_item())
    for command in (save, replace(save, type="unknown")):
        for author in (room.instructor, room.ann):
            assert room.world.reject(author, command) is Outcome.UNKNOWN_KIND
    room.world.accept(ADMIN, RulesUpgrade(NEXT))
    room.world.accept(room.instructor, save)


@pytest.fixture
def room(templates: Templates) -> Iterator[lab.Classroom]:
    with lab.copy_classroom(templates, lab.ONE_NODE) as copy:
        yield copy


@async_test
async def test_app_queues_no_addition_before_the_upgrade(
    room: lab.Classroom, note_type: type[RecordContent]
) -> None:
    class WeightedColumn(ManualColumn):
        weight: Annotated[int, Since(NEXT)] = 0

    staff = room.instructor
    await save_record(staff, WeightedColumn("Oral", 100), course=room.course, slot=7)
    queued = {item.key for item in await staff.outbox()}
    for content in (WeightedColumn("Oral", 100, weight=2), note_type()):
        assert not staff.supports(content)
        with pytest.raises(FeatureUnavailableError):
            await save_record(staff, content, course=room.course, slot=7)
    with pytest.raises(FeatureUnavailableError):
        await staff.send(ADDITIONS[0], label="Draw")
    assert {item.key for item in await staff.outbox()} <= queued
