"""One valid example of every command, and the types of author that may send it.

Add each new command to `ALLOWED` and to `_build_scenario`. The tests of authorisation, purging and
rejections then cover it.
"""

import functools
from collections.abc import Iterator
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.attendance.lesson_end import LessonEnd
from lms_desktop.school.audit.audit import Checkpoint, Purge
from lms_desktop.school.audit.decisions import DecisionUndo
from lms_desktop.school.audit.held_changes import HeldChangesDecide
from lms_desktop.school.audit.rejections import RejectionSeen, SubmissionDismiss, UnsentWorkReport
from lms_desktop.school.audit.retention import RetentionSet
from lms_desktop.school.cohorts.cohorts import CohortCreate, CohortDelete, CohortLink, CohortSave
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect
from lms_desktop.school.courses.announcements import (
    Announcement,
    AnnouncementEdit,
    AnnouncementPublish,
    AnnouncementSeen,
    AnnouncementWithdraw,
)
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentArchive,
    AssignmentClose,
    AssignmentEdit,
    AssignmentPublish,
    AssignmentSeen,
    SubmissionType,
    TopicMode,
)
from lms_desktop.school.courses.courses import (
    Course,
    CourseArchive,
    CourseCreate,
    CourseEdit,
    CourseEnrol,
    CourseSetGroup,
    CourseSetStaff,
    CourseUnenrol,
    GroupKeyGeneration,
)
from lms_desktop.school.courses.drafts import DraftDelete, DraftSave
from lms_desktop.school.courses.images import ImageUpload
from lms_desktop.school.courses.key_holders import CourseConfirmKit, CourseRepairKeys, CourseRotateKey
from lms_desktop.school.courses.materials import (
    Material,
    MaterialArchive,
    MaterialEdit,
    MaterialPublish,
    MaterialRead,
)
from lms_desktop.school.courses.memberships import MembershipPeriod
from lms_desktop.school.courses.overrides import Override
from lms_desktop.school.courses.plan import PlanMove
from lms_desktop.school.courses.sections import Section, SectionEdit, SectionPublish, SectionRemove
from lms_desktop.school.courses.student_keys import StudentKeyConfirm
from lms_desktop.school.discussions.keys import HolderKey, TopicKeyCreate, TopicKeyShare
from lms_desktop.school.discussions.moderation import (
    TopicMute,
    TopicPostHide,
    TopicPostReport,
    TopicReportDismiss,
    TopicReveal,
)
from lms_desktop.school.discussions.posts import (
    TopicPost,
    TopicPostApprove,
    TopicPostEdit,
    TopicPostShare,
    TopicRepliesSeen,
)
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.calendar import CalendarSave, CourseSetYears, YearFinish
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave
from lms_desktop.school.grading.grades import (
    GradeCorrect,
    GradeDraft,
    GradeFile,
    GradeRelease,
    GradeSeen,
    GradeWrappedKey,
)
from lms_desktop.school.grading.regrade_requests import RegradeWindowSet
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey, RewrapRequest, StudentRewrap
from lms_desktop.school.home_access.devices import DeviceGrant, DeviceRenew, DeviceRevoke
from lms_desktop.school.home_access.settings import AccessSet
from lms_desktop.school.machines.lifecycle import KitRecovery, RulesUpgrade, SchoolEdit, SchoolRecovery, Void
from lms_desktop.school.machines.machines import (
    GuestTokenAdd,
    MachineAddress,
    MachineJoin,
    MachineUpdate,
    TokenAdd,
    TokenRevoke,
)
from lms_desktop.school.messages.threads import (
    ClassAnswer,
    ClassAnswerWithdraw,
    ReplySeen,
    StaffThreadCreate,
    ThreadCreate,
    ThreadPost,
    ThreadResolve,
)
from lms_desktop.school.paper.placements import PageEdit, PileDelete, PileEdit
from lms_desktop.school.people.appearance import AppearanceSet
from lms_desktop.school.people.passphrases import PassphraseChange
from lms_desktop.school.people.people import (
    InvitationAccept,
    PersonAdd,
    PersonInvite,
    PersonRename,
    PersonSetActive,
    PersonSetRole,
    Role,
    WrappedKeysSet,
)
from lms_desktop.school.people.recovery_kit import (
    FIRST_KIT,
    AdministratorAppoint,
    KitConfirm,
    KitRegister,
    KitReplace,
    KitSuspend,
    get_kit,
)
from lms_desktop.school.people.roster_checks import RosterCheck
from lms_desktop.school.quizzes.quizzes import (
    AttemptExtend,
    AttemptGrant,
    AttemptReopen,
    AttemptStart,
    QuizItemWithdraw,
    QuizSettingsEdit,
    SittingEnd,
    SittingStart,
)
from lms_desktop.school.records import (
    OwnRecordSave,
    RecordDelete,
    RecordSave,
    RecordSeen,
    RecordShare,
    SharedKey,
)
from lms_desktop.school.report_cards.card_style import CardStyle, CardStyleSet
from lms_desktop.school.report_cards.class_teachers import (
    ClassTeachersClear,
    ClassTeachersSet,
    RecordsKeeperSet,
)
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen
from lms_desktop.school.report_cards.seals import REPORT_CARD, CardIssue, CardWithdraw, Seal, WithdrawalReason
from lms_desktop.school.rollover.promotions import RolloverSave
from lms_desktop.school.rollover.provisioning import CopyStage, CourseCopyAdvance, CourseProvision
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.partners import PartnerDecide, PartnerName
from lms_desktop.school.submissions.receipt_verification import ReceiptClaim
from lms_desktop.school.submissions.submissions import Submission, SubmissionAccept, SubmissionWithdraw
from lms_desktop.school.tutor.tutor import TutorConfigure, TutorExchange, TutorMode
from lms_desktop.school.waits import WaitCancel, WaitWitness, list_waits
from lms_desktop.school.year_archives import YearArchiveVerify, YearFilesAttach, YearFilesFree
from lms_desktop.school.years import SchoolYear
from lms_desktop.trust.keyring import RecoveryKey
from tests.school.discussions.debate import Debate
from tests.school.sample_records import Diary, Mark, sample_types
from tests.school.world import (
    ACCESS,
    ADMIN,
    DAY,
    MACHINE_A,
    NEXT_RULES_VERSION,
    START,
    ZONE,
    Classroom,
    fake_encrypted_item,
    make_file_set,
    make_generation,
    make_grant,
    make_override,
    seed,
    signing_key_for,
)

PEOPLE = (
    "administrator",
    "instructor",
    "assistant",
    "other assistant",
    "other teacher",
    "student",
    "outsider",
)
STAFF = ("instructor",)
STAFF_OF_THE_STUDENT = ("instructor", "assistant")
STAFF_AND_ADMINISTRATOR = ("instructor", "administrator")
STUDENT = ("student",)
ALLOWED: dict[type[Command], tuple[str, ...]] = {
    WrappedKeysSet: PEOPLE,
    PersonAdd: ("administrator",),
    PersonInvite: STAFF_AND_ADMINISTRATOR,
    InvitationAccept: ("invitation",),
    PersonSetActive: ("administrator",),
    TokenAdd: ("administrator",),
    TokenRevoke: ("administrator",),
    MachineJoin: ("token",),
    MachineUpdate: ("administrator",),
    MachineAddress: ("machine",),
    CourseCreate: ("administrator", "instructor"),
    CourseEdit: STAFF,
    CourseArchive: STAFF_AND_ADMINISTRATOR,
    CourseSetStaff: STAFF_AND_ADMINISTRATOR,
    CourseSetGroup: STAFF,
    CourseRotateKey: STAFF,
    CourseRepairKeys: STAFF_AND_ADMINISTRATOR,
    KitRegister: ("administrator",),
    CourseConfirmKit: STAFF,
    KitConfirm: ("administrator", "instructor", "assistant", "other assistant", "other teacher"),
    KitReplace: ("administrator",),
    KitSuspend: ("administrator",),
    AdministratorAppoint: ("kit",),
    PassphraseChange: STAFF,  # Anyone may, but the sample's proof names the instructor.
    CohortCreate: ("administrator",),
    CohortSave: ("administrator",),
    CohortDelete: ("administrator",),
    MembershipCorrect: STAFF_AND_ADMINISTRATOR,
    ClassTeachersSet: ("administrator",),
    RecordsKeeperSet: ("administrator",),
    ClassTeachersClear: ("administrator",),
    RetentionSet: ("administrator",),
    TermClose: ("administrator",),
    CardIssue: STAFF,
    CardWithdraw: STAFF,
    CardStyleSet: ("administrator",),
    TermsSave: ("administrator",),
    CalendarSave: ("administrator",),
    RosterCheck: ("administrator",),
    RolloverSave: ("administrator",),
    CourseProvision: ("administrator",),
    CourseCopyAdvance: STAFF,
    WaitWitness: ("machine",),
    WaitCancel: ("administrator",),
    TermReopen: ("administrator",),
    YearFilesFree: ("administrator",),
    YearArchiveVerify: ("administrator",),
    YearFilesAttach: ("administrator",),
    YearFinish: ("administrator",),
    CourseSetYears: STAFF_AND_ADMINISTRATOR,
    CohortLink: STAFF_AND_ADMINISTRATOR,
    CourseEnrol: STAFF_AND_ADMINISTRATOR,
    CourseUnenrol: STAFF_AND_ADMINISTRATOR,
    MaterialPublish: STAFF,
    MaterialEdit: STAFF,
    MaterialArchive: STAFF,
    MaterialRead: STUDENT,
    AppearanceSet: PEOPLE,
    AccessSet: ("administrator",),
    DeviceGrant: ("student", "outsider"),
    DeviceRenew: STUDENT,
    DeviceRevoke: ("student", "administrator"),
    AssignmentSeen: STUDENT,
    SectionPublish: STAFF,
    SectionEdit: STAFF,
    SectionRemove: STAFF,
    PlanMove: STAFF,
    AssignmentPublish: STAFF,
    AssignmentEdit: STAFF,
    AssignmentArchive: STAFF,
    Override: STAFF,
    Submission: STUDENT,
    SittingStart: STAFF_OF_THE_STUDENT,
    SittingEnd: STAFF_OF_THE_STUDENT,
    AttemptExtend: STAFF_OF_THE_STUDENT,
    QuizItemWithdraw: STAFF,
    QuizSettingsEdit: STAFF,
    AttemptGrant: STAFF,
    AttemptReopen: STAFF_OF_THE_STUDENT,
    AttemptStart: STUDENT,
    GradeDraft: STAFF_OF_THE_STUDENT,
    GradeRelease: STAFF_OF_THE_STUDENT,
    GradeCorrect: STAFF_OF_THE_STUDENT,
    GradeSeen: STUDENT,
    Void: (*PEOPLE, "machine", "token", "invitation"),
    RulesUpgrade: ("administrator",),
    TutorConfigure: STAFF,
    TutorExchange: ("student", "instructor"),
    ThreadCreate: STUDENT,
    StaffThreadCreate: STAFF_OF_THE_STUDENT,
    ThreadPost: ("student", *STAFF_OF_THE_STUDENT),
    ThreadResolve: STAFF_OF_THE_STUDENT,
    ClassAnswer: STAFF,
    ReplySeen: STUDENT,
    TopicKeyCreate: STAFF,
    TopicKeyShare: STAFF,
    TopicPost: ("student", *STAFF_OF_THE_STUDENT, "other assistant"),
    TopicPostEdit: STUDENT,
    TopicPostShare: STAFF_OF_THE_STUDENT,
    TopicPostApprove: STAFF_OF_THE_STUDENT,
    TopicRepliesSeen: STUDENT,
    TopicPostHide: STAFF_OF_THE_STUDENT,
    TopicMute: STAFF_OF_THE_STUDENT,
    TopicReveal: STAFF,
    LessonEnd: (*STAFF_OF_THE_STUDENT, "other assistant"),
    TopicPostReport: STUDENT,
    TopicReportDismiss: STAFF_OF_THE_STUDENT,
    PersonSetRole: ("administrator",),
    PersonRename: ("administrator",),
    StudentRewrap: STAFF,
    GroupRewrap: STAFF,
    StudentKeyConfirm: STAFF,
    GuestTokenAdd: ("administrator",),
    AssignmentClose: STAFF,
    DraftSave: STAFF,
    DraftDelete: STAFF,
    DecisionUndo: STAFF,
    ClassAnswerWithdraw: STAFF,
    SubmissionWithdraw: STUDENT,
    PartnerName: STUDENT,
    PartnerDecide: STAFF,
    SubmissionAccept: STAFF_OF_THE_STUDENT,
    SubmissionDismiss: STAFF_OF_THE_STUDENT,
    HeldChangesDecide: STAFF,
    RejectionSeen: STUDENT,
    RecordSeen: STUDENT,
    RewrapRequest: STUDENT,
    PileEdit: STAFF,
    PileDelete: STAFF,
    UnsentWorkReport: STUDENT,
    RecordSave: STAFF_OF_THE_STUDENT,
    RegradeWindowSet: STAFF,
    OwnRecordSave: STUDENT,
    RecordShare: STAFF_OF_THE_STUDENT,
    RecordDelete: STAFF_OF_THE_STUDENT,
    GradeFile: STAFF_OF_THE_STUDENT,
    SchoolRecovery: ("administrator",),
    KitRecovery: ("kit",),
    SchoolEdit: ("administrator",),
    AnnouncementPublish: STAFF,
    AnnouncementEdit: STAFF,
    ImageUpload: STAFF,
    AnnouncementWithdraw: STAFF,
    AnnouncementSeen: ("student", "instructor", "assistant", "other assistant"),
    Purge: ("administrator",),
    Checkpoint: ("administrator", "instructor", "assistant", "other assistant", "other teacher"),
    ReceiptClaim: ("student", "instructor", "administrator", "machine"),
}


class Scenario(NamedTuple):
    """One author of each type and one valid command of each kind."""

    classroom: Classroom
    authors: dict[str, int]
    commands: dict[type[Command], Command]


@pytest.fixture
def scenario() -> Iterator[Scenario]:
    """A private copy of the scenario."""
    with sample_types():
        cached = _build_scenario()
        yield cached._replace(classroom=cached.classroom.copy())


@functools.cache
def _build_scenario() -> Scenario:
    classroom = Classroom()
    world, instructor, course, assignment = (
        classroom.world,
        classroom.instructor,
        classroom.course,
        classroom.assignment,
    )
    person, invitation = world.invite("New Person", "new", Role.STUDENT)
    token = world.add_token()
    assistant = world.add_person("tom", Role.INSTRUCTOR)
    group = world.add_group(instructor, course, [assistant], classroom.ann, classroom.bo)
    other_assistant = world.add_person("una", Role.INSTRUCTOR)
    classmate = world.add_person("cy")
    world.accept(instructor, CourseEnrol(course, (classmate,)))
    other_group = world.add_group(instructor, course, [other_assistant], classmate)
    world.add_course(classroom.other_instructor, classroom.outsider, title="Music")
    authors = {
        "administrator": ADMIN,
        "instructor": instructor,
        "assistant": assistant,
        "other assistant": other_assistant,
        "other teacher": classroom.other_instructor,
        "student": classroom.ann,
        "outsider": classroom.outsider,
        "machine": MACHINE_A,
        "token": token,
        "invitation": invitation,
        "kit": world.register_kit(),
    }
    world.accept(ADMIN, AccessSet(ACCESS))
    world.accept(classroom.ann, make_grant("Phone"))
    cohort = world.accept(ADMIN, CohortCreate("7A", (classroom.outsider,)))
    world.accept(
        ADMIN,
        CalendarSave((SchoolYear(1, "2026–27", 100, 399),), (SchoolTerm(2, "2026–27", "Spring", 200, 299),)),
    )
    tutor_group = world.add_course(instructor)
    form = world.accept(ADMIN, CohortCreate("7B", (classroom.bo,)))
    world.accept(ADMIN, ClassTeachersSet(form, tutor_group, (instructor,)))
    card = RecordSave(REPORT_CARD, tutor_group, None, classroom.bo, 2, None, fake_encrypted_item())
    world.accept(instructor, CardIssue.of(card, Seal(10**11, seed("first card"), START)))
    world.accept(ADMIN, CalendarSave((SchoolYear(3, "2025–26", 10, 99),)))
    world.accept(ADMIN, YearFinish(3))
    world.accept(ADMIN, YearFilesFree(3, (bytes(12),)))
    wait = list_waits(world.db)[-1]
    future = ("2191", 800_000, 800_100)
    world.accept(ADMIN, CalendarSave((SchoolYear(9, *future),), (SchoolTerm(9, "2191", *future),)))
    material = world.add_material(instructor, course)
    quiz = world.add_quiz(instructor, course, QuizSettings())
    start_attempt = AttemptStart(quiz, 1, fake_encrypted_item(student=1))
    world.accept(classroom.bo, start_attempt)
    taken = world.add_quiz(instructor, course, QuizSettings())
    attempt = world.accept(classroom.bo, replace(start_attempt, assignment=taken))
    world.accept(classroom.bo, replace(world.make_submission(taken), attempt=attempt))
    section = world.accept(instructor, SectionPublish(course, Section("Week 1")))
    draft = world.draft_grade(instructor, assignment, classroom.bo)
    released = world.draft_grade(instructor, assignment, classroom.ann)
    world.release_grades(instructor, assignment, released)
    question = world.add_thread(classroom.ann, course)
    reply = world.accept(instructor, ThreadPost(question, fake_encrypted_item(student=1)))
    submission = world.accept(classroom.ann, world.make_submission(assignment))
    save_mark = RecordSave(Mark.TYPE, course, assignment, classroom.ann, 0, None, fake_encrypted_item())
    mark = world.accept(instructor, save_mark)
    untouched = world.accept(
        instructor, AssignmentPublish(course, Assignment("Essay", "", None, START + DAY, ZONE, 1_000))
    )
    expired = Assignment(
        "Expired", "", None, START - DAY, ZONE, 1_000, closes=START - DAY, allows_partners=True
    )
    closed = world.accept(instructor, AssignmentPublish(course, expired))
    test = Assignment("Test", "", None, START + DAY, ZONE, 1_000, submission_type=SubmissionType.PAPER)
    on_paper = world.accept(instructor, AssignmentPublish(course, test))
    held = world.accept(classroom.ann, world.make_submission(closed, queued_at=START - DAY))
    rejected = world.reject_and_record(classroom.ann, world.make_submission(closed))
    saved_draft = world.accept(instructor, DraftSave(course, None, fake_encrypted_item()))
    class_answer = world.accept(
        instructor, ClassAnswer(course, None, None, "When is it due?", "On Friday.", ())
    )
    announcement = world.accept(
        instructor, AnnouncementPublish(course, Announcement("No class", "On Friday."))
    )
    announced_at = world.index
    debate = Debate(classroom)
    post = debate.post(classroom.ann)
    answer = debate.post(classroom.bo, parent=post)
    debate.change(topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    world.start_epoch()
    world.accept(ADMIN, Void())
    group_keys = (
        GroupKeyGeneration(group, make_generation(assistant, number=2, parent_generation=2)),
        GroupKeyGeneration(other_group, make_generation(other_assistant, number=2, parent_generation=2)),
    )
    valid: tuple[Command, ...] = (
        WrappedKeysSet(b"wrapped"),
        PersonAdd("Some One", "someone", Role.INSTRUCTOR, seed("invitation")),
        PersonInvite(classroom.ann, seed("invitation")),
        world.make_acceptance(person, "new"),
        PersonSetActive(classroom.bo, False),
        TokenAdd("Lab 2", signing_key_for("Lab 2").public, seed("Lab 2 curve"), 3, world.now + DAY),
        TokenRevoke(token),
        world.make_join(token, "B"),
        MachineUpdate(MACHINE_A, "Front desk", None, None, False),
        MachineAddress("10.0.0.1", 5501, 5502, bytes(16)),
        CourseCreate(Course("Art", "A1", ""), make_generation(instructor)),
        CourseEdit(course, course, Course("History I", "H1", "")),
        CourseArchive(course, True),
        world.make_passphrase_change(instructor, "changed"),
        world.make_registration(),
        world.make_replacement(RecoveryKey(seed("new kit")[:16])),
        CourseConfirmKit(course, make_generation(instructor, number=2), group_keys),
        KitConfirm(FIRST_KIT),
        KitSuspend(get_kit(world.db)[0].state),
        world.make_appointment("nia"),
        world.sign_repair(CourseRepairKeys(course, make_generation(instructor, number=2), group_keys)),
        CourseRotateKey(course, make_generation(instructor, number=2), group_keys),
        CourseSetStaff(course, make_generation(instructor, classroom.other_instructor, number=2), group_keys),
        CourseSetGroup(course, group, "Tuesday", (classroom.ann,), make_generation(assistant, number=2)),
        CohortCreate("9A", (classroom.ann,)),
        CohortSave(cohort, "8A", (classroom.ann,), ()),
        MembershipCorrect(course, classroom.ann, (MembershipPeriod(1),)),
        ClassTeachersSet(cohort, course, (classroom.instructor,)),
        RecordsKeeperSet(classroom.instructor),
        ClassTeachersClear(cohort),
        CohortDelete(cohort),
        RetentionSet(24),
        CardIssue.of(card, Seal(10**11 + 1, seed("second card"), START)),
        CardWithdraw(tutor_group, 10**11, WithdrawalReason.MISTAKE),
        TermClose((2,)),
        CardStyleSet(CardStyle("Mto School"), b""),
        TermsSave((SchoolTerm(1, "2026–27", "Autumn", 100, 199),)),
        CalendarSave((SchoolYear(2, "2027–28", 465, 764),)),
        RosterCheck(1),
        RolloverSave(1),
        CourseProvision(Course("Art", "A1", ""), make_generation(instructor), 1, course),
        CourseCopyAdvance(course, CopyStage.COMPLETE),
        YearFinish(1),
        YearFilesFree(3, (bytes(12),)),
        WaitWitness(wait.wait, wait.start_id),
        WaitCancel(wait.wait),
        TermReopen(9),
        YearFilesAttach(3, (bytes(12),)),
        YearArchiveVerify(3),
        CourseSetYears(course, (1,)),
        CohortLink(course, cohort, True),
        CourseEnrol(course, (classroom.outsider,)),
        CourseUnenrol(course, (classroom.bo,)),
        MaterialPublish(course, Material("Map", make_file_set())),
        MaterialEdit(material, material, Material("Notes 2", make_file_set())),
        MaterialArchive(material, True),
        MaterialRead(material, material),
        AssignmentSeen(assignment),
        AppearanceSet("dark", 150),
        AccessSet(ACCESS),
        make_grant("Tablet"),
        DeviceRenew(seed("Phone"), 30),
        DeviceRevoke(seed("Phone")),
        SectionPublish(course, Section("Week 2")),
        SectionEdit(section, section, Section("Week 1 and 2")),
        SectionRemove(section),
        PlanMove(course, (material,)),
        AssignmentPublish(course, Assignment("Essay 2", "", None, START + DAY, ZONE, 1_000)),
        AssignmentEdit(assignment, assignment, Assignment("Essay", "", None, START, ZONE, 1_000)),
        AssignmentArchive(assignment, True),
        make_override(assignment, classroom.ann, START + 9 * DAY),
        world.make_submission(assignment, submission),
        GradeDraft(assignment, classroom.ann, released, None, fake_encrypted_item()),
        GradeRelease(assignment, (GradeWrappedKey(draft, WrappedKey(1, b"student")),)),
        GradeCorrect(assignment, classroom.ann, released, None, fake_encrypted_item(student=1)),
        GradeSeen(released),
        SittingStart(quiz, (classroom.ann,)),
        SittingEnd(quiz, (classroom.bo,)),
        AttemptExtend(quiz, (classroom.bo,), 5),
        QuizItemWithdraw(quiz, 0, True),
        QuizSettingsEdit(quiz, QuizSettings(attempts=2)),
        AttemptGrant(quiz, classroom.bo, 2),
        AttemptReopen(taken, (classroom.bo,), 5),
        start_attempt,
        Void(),
        RulesUpgrade(NEXT_RULES_VERSION),
        TutorConfigure(course, assignment, None, TutorMode.OFF, None, None, None, "An exam."),
        world.make_exchange(course, assignment),
        ThreadCreate(course, assignment, None, fake_encrypted_item(student=1)),
        ThreadPost(question, fake_encrypted_item(student=1)),
        StaffThreadCreate(course, assignment, classroom.ann, fake_encrypted_item(student=1)),
        ThreadResolve(question, True),
        ClassAnswer(course, assignment, question, "When is it due?", "On Friday.", ()),
        ReplySeen(reply),
        debate.make_key(),
        TopicKeyShare(debate.key, (HolderKey(group, WrappedKey(1, b"group")),)),
        debate.make_post(parent=post),
        debate.make_edit(post),
        TopicPostShare(debate.topic, debate.version_keys(post)),
        TopicPostApprove(debate.topic, debate.version_keys(post)),
        TopicRepliesSeen(debate.topic, (answer,)),
        TopicPostHide(debate.topic, (post,), True),
        TopicMute(debate.topic, classroom.ann, True),
        TopicReveal(debate.topic),
        TopicPostReport(debate.topic, answer),
        TopicReportDismiss(debate.topic, post),
        PersonSetRole(classroom.other_instructor, Role.ADMINISTRATOR),
        PersonRename(classroom.ann, "Anna Lee", "anna"),
        StudentRewrap(course, classroom.ann, (ItemWrappedKey(question, WrappedKey(1, b"new")),)),
        GroupRewrap(course, classroom.ann, group, (ItemWrappedKey(question, WrappedKey(1, b"new")),)),
        GuestTokenAdd("Room 1", signing_key_for("Room 1").public, seed("Room 1 curve"), world.now + DAY),
        AssignmentClose(assignment, True),
        DraftSave(course, untouched, fake_encrypted_item()),
        DraftDelete(saved_draft),
        ClassAnswerWithdraw(class_answer),
        SubmissionWithdraw(submission),
        SubmissionAccept(closed, held),
        PartnerName(closed, classmate),
        PartnerDecide(closed, held, classmate),
        SubmissionDismiss(rejected),
        DecisionUndo(course, 1),
        HeldChangesDecide(course, (rejected,), False),
        RejectionSeen(rejected),
        UnsentWorkReport(assignment, START),
        save_mark,
        RegradeWindowSet(assignment, START + DAY),
        OwnRecordSave(Diary.TYPE, course, None, classroom.ann, 0, None, fake_encrypted_item(student=1)),
        RecordShare(course, (SharedKey(mark, classroom.ann, WrappedKey(1, b"student")),)),
        RecordDelete(course, (mark,)),
        RecordSeen(mark),
        RewrapRequest((course,)),
        StudentKeyConfirm(course, classroom.ann, seed("ann sealing")),
        LessonEnd(course, START),
        PileEdit(on_paper, (PageEdit(1, student=classroom.ann),)),
        PileDelete(on_paper, (2,)),
        GradeFile(assignment, classroom.ann, seed("returned"), 54_321),
        world.make_recovery(epoch=3),
        world.make_recovery(epoch=3, author=authors["kit"]),
        SchoolEdit("Hill School", "Europe/Paris"),
        AnnouncementPublish(course, Announcement("Room", "We meet in 12.")),
        AnnouncementEdit(announcement, announcement, Announcement("No class", "On Monday.")),
        AnnouncementWithdraw(announcement, True),
        AnnouncementSeen(announcement),
        ImageUpload(course, seed("image"), 100),
        Purge((announced_at,), "Said in error"),
        Checkpoint(2, world.index, seed(f"head {world.index}")),
        world.make_claim(classroom.ann, "ann", assignment),
    )
    return Scenario(classroom, authors, {type(command): command for command in valid})
