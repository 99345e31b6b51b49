"""Where nodes accept a placeholder instead of a student's wrapped key."""

from msgspec.structs import replace

from lms_desktop.school.encrypted_items import DEFERRED_KEY, WrappedKey
from lms_desktop.school.grading.rewrap import list_stale_items
from lms_desktop.school.outcomes import Outcome
from tests.school.discussions.debate import Debate
from tests.school.shared_overrides import save_override, share
from tests.school.world import Classroom


def test_a_release_that_arrives_after_the_first_sign_in_awaits_its_key(classroom: Classroom) -> None:
    item = save_override(classroom)
    classroom.world.accept(classroom.instructor, share(classroom, item, DEFERRED_KEY))
    stale = list_stale_items(classroom.world.db, classroom.course, classroom.ann)
    assert [row.item for row in stale] == [item]


def test_a_deferred_key_never_replaces_a_real_one(classroom: Classroom) -> None:
    item = save_override(classroom)
    for key in (WrappedKey(1, b"real"), DEFERRED_KEY):
        classroom.world.accept(classroom.instructor, share(classroom, item, key))
    assert list_stale_items(classroom.world.db, classroom.course, classroom.ann) == []


def test_only_releases_can_defer_a_key(classroom: Classroom) -> None:
    post = Debate(classroom).make_post()
    post = replace(post, content=replace(post.content, student=DEFERRED_KEY))
    assert classroom.world.reject(classroom.ann, post) is Outcome.WRONG_KEY
