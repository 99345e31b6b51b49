"""Every command either asks for the passphrase again, or is listed here as not needing to."""

from types import SimpleNamespace
from typing import Any

from lms_desktop.client.passphrases.passphrase_policy import PASSPHRASE_CONDITIONS, needs_passphrase
from lms_desktop.school.machines.lifecycle import SchoolEdit
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import PersonAdd, PersonInvite, PersonSetActive, Role
from lms_desktop.school.schema import Command
from tests.school.world import COMMANDS, MACHINE_A, Classroom
from tests.support.async_tests import async_test

NEVER_ASKED = """
    AccessSet AdministratorAppoint AnnouncementEdit AnnouncementPublish AnnouncementSeen
    AnnouncementWithdraw AppearanceSet AssignmentArchive AssignmentClose AssignmentEdit AssignmentPublish
    AssignmentSeen AttemptExtend AttemptGrant AttemptReopen AttemptStart CalendarSave CardIssue CardStyleSet
    Checkpoint ClassAnswer ClassAnswerWithdraw CohortCreate CohortDelete CohortLink CohortSave
    CourseArchive CourseCopyAdvance CourseCreate CourseEdit CourseEnrol CourseProvision CourseRotateKey
    CourseSetGroup CourseSetStaff CourseSetYears CourseUnenrol DecisionUndo DeviceGrant DeviceRenew
    DeviceRevoke DraftDelete DraftSave GradeCorrect GradeDraft GradeFile GradeRelease GradeSeen
    GroupRewrap HeldChangesDecide ImageUpload InvitationAccept KitRecovery LessonEnd MachineAddress
    MachineJoin MaterialArchive MaterialEdit MaterialPublish MaterialRead MembershipCorrect Override
    OwnRecordSave PartnerDecide PartnerName PassphraseChange PersonRename PileEdit PlanMove
    QuizItemWithdraw QuizSettingsEdit ReceiptClaim RecordDelete RecordSave RecordSeen RecordShare
    RegradeWindowSet RejectionSeen ReplySeen RewrapRequest RolloverSave RosterCheck RulesUpgrade
    SchoolRecovery SectionEdit SectionPublish SectionRemove SittingEnd SittingStart StaffThreadCreate
    StudentKeyConfirm StudentRewrap Submission SubmissionAccept SubmissionDismiss SubmissionWithdraw
    TermsSave ThreadCreate ThreadPost ThreadResolve TokenRevoke TopicKeyCreate TopicKeyShare TopicMute
    TopicPost TopicPostApprove TopicPostEdit TopicPostHide TopicPostReport TopicPostShare TopicRepliesSeen
    TopicReportDismiss TopicReveal TutorConfigure TutorExchange UnsentWorkReport Void WaitCancel
    WaitWitness WrappedKeysSet YearArchiveVerify YearFilesAttach
"""
"""These are routine, are not signed by a user, or have a form that takes the passphrase."""


def test_every_command_is_classified() -> None:
    others = {command.__name__ for command in COMMANDS if command not in PASSPHRASE_CONDITIONS}
    assert others == set(NEVER_ASKED.split())


@async_test
async def test_only_the_dangerous_forms_of_a_command_ask() -> None:
    room = Classroom()
    key = bytes(32)

    async def query(run: Any, *arguments: object) -> Any:
        return run(room.world.db, *arguments)

    async def asks(*commands: Command) -> bool:
        session: Any = SimpleNamespace(query=query, keep_invitation_codes=False)
        return await needs_passphrase(session, commands)

    assert not await asks(
        PersonAdd("Cy", "cy", Role.STUDENT, key),
        PersonInvite(room.ann, key),
        PersonSetActive(room.ann, False),
        SchoolEdit("Hillside", "UTC"),
        MachineUpdate(MACHINE_A, "Renamed", True, None, False),
    )
    assert await asks(PersonAdd("Cy", "cy", Role.INSTRUCTOR, key))
    assert await asks(PersonInvite(room.ann, key), PersonInvite(room.bo, key))
    assert await asks(PersonInvite(room.instructor, key))
    assert await asks(PersonSetActive(room.instructor, False))
    assert await asks(SchoolEdit("Hillside", "UTC", keep_invitation_codes=True))
    assert await asks(MachineUpdate(MACHINE_A, None, False, None, False))
    assert await asks(MachineUpdate(MACHINE_A, None, None, True, False))
    assert await asks(MachineUpdate(MACHINE_A, None, None, None, True))
