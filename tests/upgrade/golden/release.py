"""The files of a golden school, and what its users must see.

`school.zip` has the data and user folders of computer A, a backup and signed documents. As an archive, it is
out of reach of ignore patterns and line-ending conversion. `expected.json` is a `GoldenSchool`.
"""

import asyncio
import hashlib
from pathlib import Path
from typing import Any

import msgspec

from lms_desktop.assessment.items import BODY_TYPES
from lms_desktop.client.attendance.register import load_register
from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.discussions.topics import load_discussion
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.replaced_versions import load_replaced_versions
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.messages import threads
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.quizzes.attempt import resume_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.records import load_records, read_blob
from lms_desktop.client.report_cards.own_cards import load_own_cards
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.abandoned import list_archived_keys
from lms_desktop.client.submissions.answer_autosaves import load_local_answers
from lms_desktop.client.submissions.tested_files import read_tested_files
from lms_desktop.client.tutor.conversations import list_course_exchanges
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.school.audit.retention import get_retention
from lms_desktop.school.courses.announcements import list_announcement_readers
from lms_desktop.school.courses.assignments import list_unseen_assignments
from lms_desktop.school.lessons import QuestionRound, RoundItems
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.records import RECORD_TYPES
from lms_desktop.school.rules import COMMAND_SPECS, active_rules_version
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.envelope import Envelope, ErasedPayload, decode_payload
from lms_desktop.wire import added_fields, decode, encode

RELEASES = Path(__file__).parents[1] / "releases"
ARCHIVE_FILE, EXPECTED_FILE = "school.zip", "expected.json"
UNSENT_TEXT = b"Submitted just before the power failed."
_FIRST_VERSION_WITH_ALL_FIELDS = 4
"""From this rules version on, `find_uncovered` requires the story to set each added field of a record."""


class GoldenSchool(msgspec.Struct):
    """A golden school's test credentials and expected results. New fields need defaults.

    Attributes:
        written_ms: UTC time, not before the last log entry.
        ids: Courses and assignments, by their part in the story.
        seen: What `observe` returned in that release.
    """

    written_ms: int
    passphrases: dict[str, str]
    recovery_key: str
    device_secret: bytes
    ids: dict[str, int]
    seen: dict[str, Any] = {}

    async def sign_in(self, node: DemoNode, username: str) -> Session:
        return await signin.sign_in(
            node.link, username=username, passphrase=self.passphrases[username], user_data=node.user_data
        )


async def observe(node: DemoNode, golden: GoldenSchool) -> dict[str, Any]:
    """Return as JSON values what the instructor and a student see, whatever the date.

    Later releases may add keys, but must keep the meaning of these.
    """
    staff, student = [await golden.sign_in(node, username) for username in ("omar", "mia")]
    seen = (
        await _course_content(staff, golden.ids)
        | await _graded_work(staff, student, golden.ids)
        | await _unfinished_work(student, golden.ids)
        | await _class_records(staff, student, golden.ids)
        | await _changes_and_dialogues(staff, student, golden.ids)
        | await _runs_and_rounds(staff, student, golden.ids)
        | await _locked_drafts(node, golden)
    )
    for reader, session in {"staff": staff, "student": student}.items():
        book = await load_gradebook(session, course=golden.ids["course"])
        seen[f"totals for {reader}"] = {
            line.username: [line.total and line.total.percent, line.percent] for line in book.lines
        }
        for index, term in enumerate(book.terms):
            seen[f"{term.name} for {reader}"] = {
                line.username: line.terms[index].percent for line in book.lines
            }
        seen[f"grades for {reader}"] = {
            f"{line.username}: {column.title}": [
                cell.latest.points,
                cell.released.points,
                cell.latest.days_late,
                cell.latest.exempt,
            ]
            for line in book.lines
            for column, cell in zip(book.columns, line.cells, strict=True)
            if cell.latest.points is not None or cell.latest.exempt
        }
        session.sign_out()
    return seen


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


async def _hash_files(stored: StoredFiles) -> dict[str, str]:
    return {file.name: _hash(await stored.read(file)) for file in stored.files}


async def _course_content(staff: Session, ids: dict[str, int]) -> dict[str, Any]:
    bank = ItemBank(staff, ids["course"])
    await bank.load()
    seen: dict[str, Any] = {
        "people": sorted(account.name for account in await list_accounts(staff)),
        "material": await _hash_files(await course.open_material(staff, material=ids["material"])),
        "course drafts": sorted(
            draft.content.title for draft in await drafts.list_drafts(staff, course=ids["course"])
        ),
        "questions": {item.body.kind(): _hash(encode(item)) for item in bank.items.values()},
        "thread": [post.text for post in (await threads.load_thread(staff, question=ids["thread"])).posts],
        "tutor": [exchange.text for exchange in await list_course_exchanges(staff, course=ids["course"])],
    }
    for name, kind in RECORD_TYPES.items():
        contents = [
            record.content
            for key in ("course", "next course", "tutor group")
            for record in await load_records(staff, kind, course=ids[key])
        ]
        seen[f"records: {name}"] = sorted(_hash(encode(content)) for content in contents)
        for field, added in added_fields(kind).items():
            if added.version >= _FIRST_VERSION_WITH_ALL_FIELDS:
                uses = sum(getattr(content, field) != added.default for content in contents)
                seen[f"records with {name}.{field}"] = uses
    return seen


async def _graded_work(staff: Session, student: Session, ids: dict[str, int]) -> dict[str, Any]:
    results = await QuizScorer(staff, ids["exam"]).load()
    review = await load_own_review(student, results.quiz)
    seen: dict[str, Any] = {
        "quiz scores": {
            str(person): {response.prompt.kind: response.points for response in attempt.responses}
            for person, attempt in results.all_counted().items()
        },
        "quiz review": [response.points for response in review.responses],
    }
    (attempt,) = (await QuizScorer(staff, ids["random quiz"]).load()).all_counted().values()
    seen["random draw"] = [
        [scored.prompt.text, list(scored.prompt.fields[0].order), scored.points]
        for scored in attempt.responses
    ]
    for row in (await load_grading_list(staff, assignment=ids["essay"])).rows:
        seen[f"essays of {row.name}"] = [
            await _hash_files(await open_submission(staff, version=version)) for version in row.versions
        ]
        if grade := row.latest_grade:
            returned = grade.returned and await _hash_files(await open_returned_files(staff, grade.returned))
            seen[f"feedback for {row.name}"] = [grade.feedback, returned]
    return seen


async def _class_records(staff: Session, student: Session, ids: dict[str, int]) -> dict[str, Any]:
    register = await load_register(staff, course=ids["course"])
    (script,) = await load_records(student, Script, course=ids["course"], assignment=ids["paper quiz"])
    (granted,) = (await load_granted_time(staff, [ids["timed quiz"]], [student.person.number])).values()
    seen: dict[str, Any] = {
        "locales": [staff.school_locale.tag, (await course.get_course(staff, ids["course"])).locale.tag],
        "retention": (await staff.query(get_retention))[0].months,
        "attendance": {each.attendee.username: each.summary.percent for each in register.student_totals()},
        "report cards": [
            _hash(await read_blob(student, card.require_content().blob))
            for card in await load_own_cards(student)
        ],
        "returned pages": [_hash(await read_blob(student, page.image)) for page in script.content.pages],
        "granted time": [submitted - counted for submitted, counted in granted.times],
    }
    for name in ("paper quiz", "timed quiz"):
        (attempt,) = (await QuizScorer(staff, ids[name]).load()).all_counted().values()
        seen[name] = [[*scored.response.values, scored.points] for scored in attempt.responses]
    for reader, session in {"staff": staff, "student": student}.items():
        discussion = await load_discussion(session, assignment=ids["topic"])
        seen[f"posts for {reader}"] = [post.text for post in discussion.posts]
    return seen


async def _changes_and_dialogues(staff: Session, student: Session, ids: dict[str, int]) -> dict[str, Any]:
    if "renamed" not in ids:  # The story of 0.4.0 has none of this.
        return {}
    unread = await student.query(list_unseen_assignments, student.person.number)
    readers = await staff.query(list_announcement_readers, ids["corrected announcement"])
    exchanges = await list_course_exchanges(staff, course=ids["course"])
    quiz_drafts = await load_records(staff, QuizDraft, course=ids["course"])
    return {
        "scheduled quizzes": [each.content.scheduled_at for each in quiz_drafts if each.content.scheduled_at],
        "unread again": [row.change.name for row in unread if row.assignment == ids["renamed"]],
        "read before the edit": [row.username for row in readers if row.read and not row.current],
        "replaced versions": [each.row.type for each in await load_replaced_versions(staff, ids["course"])],
        "dialogue turns": [len(exchange.turns) for exchange in exchanges],
        "quoted instructors": [
            source.author for each in exchanges for source in each.sources if source.author
        ],
    }


async def _runs_and_rounds(staff: Session, student: Session, ids: dict[str, int]) -> dict[str, Any]:
    """Use the hashes and nested encodings of rules version 4, which its frozen formats show only as bytes."""
    if "concurrent" not in ids:  # The stories before 0.7.0 have none of this.
        return {}
    course_id = ids["course"]
    program = await load_grading_list(staff, assignment=ids["program"])
    (collected,) = (row for row in program.rows if row.versions)
    assert collected.latest_grade is not None
    submitted = await open_submission(staff, version=collected.versions[0])
    files = {file.name: await submitted.read(file) for file in submitted.files}
    tested = await read_tested_files(staff, ids["program"], files, submitted.run_marks)
    workspace = Workspace(student, await course.get_assignment(student, ids["program"]))
    await asyncio.to_thread(working_copies.restore, student)
    await workspace.open()
    (played,) = await load_records(staff, QuestionRound, course=course_id)
    versions = await student.query(list_submission_versions, ids["concurrent"], student.person.number)
    exchanges = await list_course_exchanges(staff, course=course_id)
    return {
        "submitted output": sorted(files.keys() - tested.keys()),
        "workspace output": sorted(workspace.state.output_names(workspace.row.content)),
        "scores of the current tests": [
            score.selection.tests.hex()
            for score in collected.latest_grade.scores
            if score.selection and score not in collected.outdated_scores
        ],
        "round": [item.text for item in decode(RoundItems, played.content.inline)],
        "current of two concurrent versions": [row.number for row in versions if row.is_current],
        "examples": sum(exchange.is_example for exchange in exchanges),
    }


async def _locked_drafts(node: DemoNode, golden: GoldenSchool) -> dict[str, Any]:
    if "concurrent" not in golden.ids:
        return {}
    student = await golden.sign_in(node, "yusuf")
    keys = await list_archived_keys(student)
    student.sign_out()
    return {"keys of locked drafts": [_hash(encode(row)) for row in keys]}


async def _unfinished_work(student: Session, ids: dict[str, int]) -> dict[str, Any]:
    await asyncio.to_thread(working_copies.restore, student)
    edited = {file.name: _hash(file.path.read_bytes()) for file in working_copies.list_edited_files(student)}
    attempt = await resume_attempt(student, ids["open quiz"])
    workspace = Workspace(student, await course.get_assignment(student, ids["program"]))
    await workspace.open()
    return {
        "open attempt": [value for response in attempt.responses.values() for value in response.values],
        "drafts": [
            draft.text
            for name in ("golden", "form/golden")  # Releases up to 0.6.0 accepted any name.
            for draft in (await student.local_autosaves.load_all(name, SavedText)).values()
        ],
        "typed answers": [local.answer.text for local in (await load_local_answers(student)).values()],
        "working copies": edited,
        "workspace": _hash((workspace.folder.path / "main.py").read_bytes()),
    }


def _list_used_additions(envelope: Envelope) -> set[str]:
    """Return the command's fields that have `Since` and are set, as "Command.field"."""
    kind = COMMAND_SPECS[envelope.kind].command
    return {
        f"{kind.__name__}.{name}"
        for name, added in added_fields(kind).items()
        if getattr(decode(kind, envelope.body), name) != added.default
    }


def find_uncovered(storage: LogStorage, golden: GoldenSchool) -> list[str]:
    """Name what the school's rules version has, but the school does not use."""
    db, rules = storage.db, active_rules_version(storage.db)
    accepted, rejected = set[int](), set[int]()
    used_fields = set[str]()
    for index, code in db.execute("SELECT idx, code FROM ledger_outcomes WHERE length(envelope)").fetchall():
        entry = storage.entry(index)
        assert entry is not None
        if ErasedPayload.parse(entry.payload) is None:
            envelope = Envelope.parse(decode_payload(entry.payload)[0])
            (rejected if code else accepted).add(envelope.kind)
            if not code:
                used_fields |= _list_used_additions(envelope)
    accepted |= rejected & {RulesUpgrade.KIND}  # A new school already has the latest rules.
    scored = {kind for scores in golden.seen["quiz scores"].values() for kind in scores}
    is_covered = {
        **{
            spec.command.__name__: kind in accepted
            for kind, spec in COMMAND_SPECS.items()
            if spec.rules[0][0] <= rules
        },
        **{
            f"{spec.command.__name__}.{name}": f"{spec.command.__name__}.{name}" in used_fields
            for spec in COMMAND_SPECS.values()
            for name, added in added_fields(spec.command).items()
            if added.version <= rules
        },
        **{
            name: golden.seen.get(f"records: {name}")
            for name, kind in RECORD_TYPES.items()
            if kind.POLICY.since <= rules
        },
        **{name: name in scored for name, body in BODY_TYPES.items() if rules >= body.SINCE},
        "a rejected command": rejected,
        "an erasure": db.execute("SELECT 1 FROM school_erased").fetchone(),
        "a segment": storage.base.index,
    }
    # A student who works on paper has a grade, but no essay.
    essays = {name for name in golden.seen if name.startswith("essays of ")}
    is_covered["an essay"] = any(golden.seen[name] for name in essays)
    return [name for name, value in (is_covered | golden.seen).items() if not value and name not in essays]
