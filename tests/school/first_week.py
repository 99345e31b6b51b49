"""A fixture that extends `PopulatedSchool` with the less common commands of a school's first week."""

from lms_desktop.assessment.grading_scheme import Holiday
from lms_desktop.school.courses.announcements import (
    Announcement,
    AnnouncementEdit,
    AnnouncementPublish,
    AnnouncementSeen,
)
from lms_desktop.school.courses.assignments import AssignmentClose
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave
from lms_desktop.school.grading.grades import GradeFile
from lms_desktop.school.grading.rewrap import ItemWrappedKey, StudentRewrap
from lms_desktop.school.home_access.settings import AccessSet
from lms_desktop.school.machines.lifecycle import SchoolEdit
from lms_desktop.school.machines.machines import GuestTokenAdd
from lms_desktop.school.people.appearance import AppearanceSet
from lms_desktop.school.people.people import PersonInvite, PersonRename, PersonSetRole, Role
from lms_desktop.school.report_cards.closed_terms import TermClose
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.submissions.submissions import SubmissionWithdraw
from lms_desktop.school.years import SchoolYear
from tests.school.populated_school import PopulatedSchool
from tests.school.world import (
    ACCESS,
    ADMIN,
    DAY,
    START,
    World,
    bank_comment,
    fake_encrypted_item,
    make_grant,
    make_override,
    seed,
    signing_key_for,
)


def reset_person_keys(world: World, person: int, name: str) -> None:
    """Reinvite a person and give them new keys derived from `name`."""
    invite = PersonInvite(person, signing_key_for("invitation code " + name).public)
    invitation, _ = world.apply(ADMIN, invite).result.effects
    assert isinstance(invitation, int)
    world.accept(invitation, world.make_acceptance(person, name))


def add_guest_room(world: World, label: str = "Room 1", ttl_ms: int = 300 * DAY) -> int:
    """Create a guest room token and return its ID."""
    add = GuestTokenAdd(label, signing_key_for(label).public, seed(label + " curve"), world.now + ttl_ms)
    (token,) = world.apply(ADMIN, add).result.effects
    assert isinstance(token, int)
    return token


class FirstWeek(PopulatedSchool):
    """Bo has reset his passphrase. Ann has an exemption and an extension, and has unsubmitted work."""

    def __post_init__(self) -> None:
        super().__post_init__()
        world, instructor = self.world, self.instructor
        world.accept(ADMIN, SchoolEdit("Hillside College", "Europe/Paris"))
        world.accept(ADMIN, PersonSetRole(self.other_instructor, Role.ADMINISTRATOR))
        world.accept(ADMIN, PersonRename(self.ann, "Ann Lee-Moe", "ann.moe"))
        self.room = add_guest_room(world)
        self.guest = world.add_machine(self.room, "PC 1")
        self.extension = world.accept(instructor, make_override(self.assignment, self.ann, START + 9 * DAY))
        self.exemption = world.accept(instructor, make_override(self.later, self.ann))
        world.accept(instructor, AssignmentClose(self.old, True))
        self.bo_submission = world.accept(self.bo, world.make_submission(self.assignment))
        self.withdrawn_submission = world.accept(
            self.ann, world.make_submission(self.assignment, self.ann_submission)
        )
        world.accept(self.ann, SubmissionWithdraw(self.withdrawn_submission))
        self.comment = world.accept(instructor, bank_comment(self.course, None, fake_encrypted_item()))
        self.file = world.accept(instructor, GradeFile(self.assignment, self.ann, seed("returned"), 1_000))
        blob = AttachedBlob(seed("a draft's files"), 2_000)
        self.draft = world.accept(instructor, DraftSave(self.course, None, fake_encrypted_item(), None, blob))
        self.announcement = world.accept(
            instructor, AnnouncementPublish(self.course, Announcement("No class", "On Friday."))
        )
        self.school_announcement = world.accept(
            ADMIN, AnnouncementPublish(None, Announcement("Closed", "On Monday."))
        )
        world.accept(
            instructor,
            AnnouncementEdit(self.announcement, self.announcement, Announcement("No class", "On Thursday.")),
        )
        world.accept(ADMIN, AccessSet(ACCESS))
        year = SchoolYear(1, "2026–27", 100, 399, (Holiday(150, 155),))
        world.accept(ADMIN, CalendarSave((year,), default_year=year.id))
        world.accept(ADMIN, TermsSave((SchoolTerm(1, "2026–27", "Autumn", 100, 199),)))
        world.accept(ADMIN, TermClose((1,)))
        world.accept(self.ann, make_grant("Phone"))
        world.accept(self.ann, AppearanceSet("dark", 150))
        world.accept(self.ann, AnnouncementSeen(self.announcement))
        self.group = world.add_group(instructor, self.course, [self.other_instructor], self.ann)
        reset_person_keys(world, self.bo, "bo again")
        world.accept(
            instructor,
            StudentRewrap(
                self.course,
                self.bo,
                (ItemWrappedKey(self.bo_submission, WrappedKey(2, b"for bo's new key")),),
            ),
        )
