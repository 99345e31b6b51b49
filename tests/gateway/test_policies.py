"""What a stranger, a classmate and a student can get from the gateway."""

import contextlib
import dataclasses
import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec import Raw
from msgspec import inspect as types
from msgspec.structs import replace

import lms_desktop.node.node  # noqa: F401 (defines every request)
from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.audit.rejected_text import load_rejected_texts
from lms_desktop.client.audit.rejections import list_own_rejections
from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value
from lms_desktop.client.courses import announcements, course, drafts, images
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.courses.materials import add_section
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.courses.plan import load_published_plan
from lms_desktop.client.discussions.moderation import set_hidden
from lms_desktop.client.discussions.topics import report_post, write_post
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError
from lms_desktop.client.files.blobs import get_manifest
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.own_totals import load_own_totals
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import returned_files
from lms_desktop.client.grading.regrade_requests import load_regrades, reply_to_request, request_regrade
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.messages import sending, threads
from lms_desktop.client.paper.print_runs import load_print_runs, save_print_run
from lms_desktop.client.paper.scripts import load_script
from lms_desktop.client.records import (
    prepare_save,
    release_records,
    save_record,
    upload_blob,
)
from lms_desktop.client.report_cards.class_cards import load_card_sheet
from lms_desktop.client.report_cards.signing import sign_cards
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.tutor import tutor
from lms_desktop.client.tutor.conversations import load_conversation
from lms_desktop.gateway.limits import GatewayLimits, Rate
from lms_desktop.gateway.requests import COMMANDS
from lms_desktop.protocol import local
from lms_desktop.protocol.gateway import PresentPermits, Refusal
from lms_desktop.protocol.latest_values import GetValues, ListValueReplicas, ReadValues
from lms_desktop.protocol.rpc import Reply, Request, encode_call
from lms_desktop.protocol.tutor import AnswerFailed, AnswerSigned, AnswerUpdate
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment, TopicMode, get_assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.overrides import Accommodation, list_override_ids, list_overrides
from lms_desktop.school.discussions.keys import list_topic_keys
from lms_desktop.school.discussions.listing import PostFilter, list_topic_posts
from lms_desktop.school.gradebook.gradebook import FinalOverride
from lms_desktop.school.grading.grades import get_grade_file, list_assignment_grades
from lms_desktop.school.grading.regrade_requests import RegradeRequest
from lms_desktop.school.limits import MAX_SUBMISSION_BYTES
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.paper.decisions import ScriptDecision
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.school.queries import QUERIES
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint, QuizAnswerKey, QuizReview
from lms_desktop.school.records import RECORD_TYPES, RecordAddress, list_records
from lms_desktop.school.rules import COMMAND_SPECS
from lms_desktop.school.submissions.submissions import (
    Submission,
    list_student_submissions,
    list_submissions_by_id,
)
from lms_desktop.school.tutor.tutor import ExchangeRow, list_conversation_exchanges
from lms_desktop.school.years import ALL_COURSES, CourseScope
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.tutor_messages import TutorQuestion
from lms_desktop.wire import decode, encode
from tests.e2e.lab import Classroom, read_single_file, submit_file
from tests.gateway.support import open_home, refusal_of, write_work
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material, archive_assignment, archive_material
from tests.support.courses.discussions import add_topic, topic_content
from tests.support.files.images import png
from tests.support.grades.attachments import release_attachments
from tests.support.grades.report_cards import add_tutor_group, issue_all
from tests.support.grades.terms import define_terms
from tests.support.paper.returned_scripts import return_quiz, wait_for_sync
from tests.support.paper.scripts import give_script, page_jpeg, upload_page
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam

UNLIMITED = Rate(10**9, 1)
SECRET = "Confidential"


async def grade(room: Classroom, student: Session, *files: Path, release: bool) -> int:
    """Return the ID of the returned files, or 0."""
    staff, assignment = room.instructor, room.assignment
    grading_list = await load_grading_list(staff, assignment=assignment)
    row = next(row for row in grading_list.rows if row.student == student.person.number)
    returned = None
    if files:
        checked = await drafts.validate_files(files)
        returned = await returned_files.upload_returned_files(
            staff, assignment=assignment, row=row, files=checked
        )
    await save_grade_draft(
        staff, assignment=assignment, row=row, points=1500, feedback="Good", returned=returned
    )
    if release:
        await release_grades(staff, preview=await preview_release(staff, assignment=assignment))
    return returned.file if returned else 0


async def add_secret_work(room: Classroom, *paths: Path, course_id: int = 0) -> int:
    text = f"{SECRET} task: describe how glaciers carve valleys."
    content = Assignment(
        SECRET, text, None, await room.instructor.now_ms() + 10**8, room.instructor.zone, 100
    )
    sent = await course.add_assignment(
        room.instructor, course=course_id or room.course, content=content, paths=paths
    )
    return sent.record_id


@async_test
async def test_a_student_sees_at_home_what_they_see_at_school(classroom: Classroom, tmp_path: Path) -> None:
    student, staff = classroom.students[0], classroom.instructor
    notes, work, marked = (write_work(tmp_path, name) for name in ("notes", "work", "marked"))
    image = await images.store_image(staff, classroom.course, png())
    content = Material("Notes", text=f"![A reef]({image})")
    material = await add_material(staff, course=classroom.course, content=content, paths=[notes])
    await announcements.publish(staff, course=classroom.course, content=Announcement("Trip", "Friday"))
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        files = await course.open_material(phone, material=material.record_id)
        assert await read_single_file(files) == notes.read_bytes()
        assert await images.read_image(phone, image) == png()
        (announcement,) = await announcements.list_own_announcements(phone)
        await announcements.mark_seen(phone, announcement)
        await submit_file(phone, classroom.assignment, work)
        await grade(classroom, student, marked, release=True)

        released = (await load_assignment_details(phone, assignment=classroom.assignment)).grade
        assert released is not None
        assert released.content.returned is not None
        files = await open_returned_files(phone, released.content.returned)
        assert await read_single_file(files) == marked.read_bytes()
        assert await load_own_grades(phone) == await load_own_grades(student)
        row = await course.get_course(phone, classroom.course)
        plan = await load_published_plan(student, row)
        # The gateway hides log indexes, which would show when a draft section was edited.
        items = tuple(item._replace(row=replace(item.row, position=0)) for item in plan.items)
        assert await load_published_plan(phone, row) == dataclasses.replace(plan, items=items)
        books = [await load_gradebook(session, course=classroom.course) for session in (phone, student)]
        assert books[0].lines == books[1].lines
        (total,) = await load_own_totals(phone)
        assert [total] == await load_own_totals(student)


async def plant_posts(room: Classroom, other_course: int) -> tuple[list[int], dict[str, bytes]]:
    """Add a classmate's report, and their posts that are not for the student. Return IDs and secrets."""
    staff = room.instructor
    classmate = room.students[1]
    topics = {
        "held": await add_topic(room, topic_mode=TopicMode.APPROVE_FIRST),
        "hidden": await add_topic(room),
        "selected": await add_topic(room, selected_only=True),
    }
    await assign_to(staff, assignment=topics["selected"], students=[classmate.person.number])
    await Rewrapper(staff).run()
    ids = list(topics.values())
    secrets = {}
    for name, topic in topics.items():
        await write_post(classmate, assignment=topic, text=SECRET)
        (row,) = await staff.query(list_topic_posts, topic, staff.person.number)
        if name == "hidden":
            await set_hidden(staff, assignment=topic, posts=[row.post], hidden=True)
        (key,) = await classmate.query(list_topic_keys, topic, classmate.person.number)
        assert key.student_wrapped_key
        secrets[f"{name} post"] = row.ciphertext
        secrets[f"classmate's key to the {name} post"] = key.student_wrapped_key
    await write_post(
        staff, assignment=topics["hidden"], text="Reported by a classmate, whose name is a secret"
    )
    await report_post(
        classmate, (await classmate.query(list_topic_posts, ids[1], classmate.person.number))[-1]
    )
    foreign = await course.add_assignment(staff, course=other_course, content=topic_content(staff.zone))
    await Rewrapper(staff).run()
    await write_post(classmate, assignment=foreign.record_id, text=SECRET)
    (row,) = await staff.query(list_topic_posts, foreign.record_id, staff.person.number)
    secrets["another course's post"] = row.ciphertext
    return [
        *ids,
        foreign.record_id,
        *(row.post for row in await staff.query(list_topic_posts, ids[0], staff.person.number)),
    ], secrets


async def plant_scripts(room: Classroom) -> tuple[list[int], list[bytes], dict[str, bytes]]:
    """Add a quiz on paper that was returned to both students. Return IDs, hidden blobs and other secrets."""
    staff = room.instructor
    student, classmate = (each.person.number for each in room.students)
    quiz = await return_quiz(staff, room.course, classmate)
    scope: dict[str, Any] = {"course": room.course, "assignment": quiz.assignment}
    await request_regrade(room.students[1], **scope, text=SECRET)
    (thread,) = (await load_regrades(staff, **scope)).threads
    await reply_to_request(staff, thread, SECRET)
    pages = [await upload_page(staff, page_jpeg(number)) for number in range(3)]
    misassigned, own, unreleased = pages
    for page in pages:
        await give_script(staff, **scope, student=student, pages=[page])
        if page is not unreleased:
            await release_attachments(staff, **scope, students=[student])
            await wait_for_sync(staff)
    await save_print_run(staff, PrintLayout("0" * 10, ()), **scope, students=())
    online = await open_exam(staff, room.course)
    review = QuizReview(bytes(32), blob=await upload_blob(staff, SECRET.encode()))
    await save_record(
        staff, review, course=room.course, assignment=online.assignment, student=student, release=True
    )
    rows = [
        row
        for record_type in RECORD_TYPES
        for assignment in (quiz.assignment, online.assignment)
        for row in await staff.query(list_records, record_type, 0, room.course, assignment, None, None, True)
    ]
    _misassigned, released, _unreleased = (
        row for row in rows if row.type == Script.TYPE and row.student == student
    )
    assert {ScriptDecision.TYPE, QuizAnswerKey.TYPE, PrintRun.TYPE} <= {row.type for row in rows}
    secrets = {f"{row.type} {row.item}": row.commitment for row in rows if row is not released}
    other = await load_script(staff, **scope, student=classmate)
    (run,) = await load_print_runs(staff, **scope)
    assert other is not None
    assert review.blob is not None
    blobs = [page.image for page in (misassigned, unreleased, *other.content.pages)]
    blobs += run.content.blob, review.blob
    assert own.image not in blobs
    return [quiz.assignment, online.assignment], [quiz.manifest, *(blob.manifest for blob in blobs)], secrets


async def plant_secrets(room: Classroom, folder: Path) -> tuple[list[int], list[bytes], dict[str, bytes]]:
    """Add what the first student must not see. Return its IDs, its other keys, and bytes that betray it."""
    staff, (student, classmate) = room.instructor, room.students
    other = (await course.create_course(staff, Course(SECRET, "X", ""))).record_id
    await course.enrol(staff, course=other, students=(classmate.person.number,))
    selected, archived = [await add_secret_work(room, write_work(folder, name)) for name in "ab"]
    await assign_to(staff, assignment=selected, students=[classmate.person.number])
    await archive_assignment(staff, assignment=archived)
    ids = [other, selected, archived, await add_secret_work(room, write_work(folder, "c"), course_id=other)]
    file_sets = [(await course.get_assignment(staff, number)).content.files for number in ids[1:]]
    for number in (other, room.course):
        paths = [write_work(folder, str(number))]
        material = await add_material(staff, course=number, content=Material(SECRET), paths=paths)
        notice = await announcements.publish(staff, course=number, content=Announcement(SECRET, SECRET))
        file_sets.append((await course.get_material(staff, material.record_id)).content.files)
        ids += material.record_id, notice.record_id
    await archive_material(staff, material=material.record_id)
    await announcements.withdraw(staff, announcement=notice.record_id)
    section = await add_section(staff, course=other, title=SECRET)
    draft = await drafts.save_draft(staff, course=room.course, content=Material(SECRET, text=SECRET))
    quiz = await open_exam(staff, room.course, [classmate])
    await submit_file(classmate, room.assignment, write_work(folder, "work"))
    feedback = [
        await grade(room, each, write_work(folder, "marked"), release=each is classmate)
        for each in (classmate, student)
    ]
    await assign_to(staff, assignment=ids[3], students=[classmate.person.number])
    foreign = next(each.row for each in (await load_overrides(staff)).history if each.row.course == other)
    ids += *feedback, foreign.override
    await save_record(staff, FinalOverride(5000), course=room.course, student=student.person.number)
    (override,) = await staff.query(list_records, FinalOverride.TYPE, 0, room.course)
    (work,) = await staff.query(list_student_submissions, classmate.person.number)
    marks = await staff.query(list_assignment_grades, room.assignment)
    (keys,), (machine,) = (
        await staff.query(get_person_keys, student.person.number),
        await staff.query(list_machines),
    )
    assert keys.wrapped
    ids += section.record_id, draft.record_id, quiz.assignment, work.submission, *(row.grade for row in marks)
    manifests = [quiz.manifest, work.manifest, *(files.manifest for files in file_sets if files)]
    manifests += [row.manifest for file in feedback for row in await staff.query(get_grade_file, file)]
    group = await add_tutor_group(room.admin, staff, room.students)
    term, *_later = await define_terms(room.admin)
    await issue_all(staff, room.course, term)
    sheet = await load_card_sheet(staff, course=group, term=term)
    signed = await sign_cards(staff, sheet, sheet.lines)
    await release_records(
        staff, [card.row for line, card in signed.cards if line.student == classmate.person.number]
    )
    manifests += [card.content.blob.manifest for _line, card in signed.cards]
    tests_on_paper, scans, script_secrets = await plant_scripts(room)
    ids += tests_on_paper
    manifests += scans
    chunks = [(await get_manifest(staff.link, digest)).hashes[0] for digest in manifests]
    topics, topic_secrets = await plant_posts(room, other)
    ids += topics
    await sending.message_students(staff, course=room.course, students=[classmate.person.number], text=SECRET)
    (thread,) = await threads.list_course_threads(staff)
    reply = await threads.post_reply(staff, question=thread.question, text=SECRET)
    for number, about in ((other, None), (room.course, selected)):
        await threads.publish_class_answer(staff, course=number, assignment=about, title=SECRET, text=SECRET)
    ids.append(thread.question)
    secrets = {
        **topic_secrets,
        **script_secrets,
        "classmate's thread": encode(thread.question),
        "reply to a classmate": encode(reply.record_id),
        "hidden content": SECRET.encode(),
        "classmate's name": classmate.person.name.encode(),
        "classmate's submission": encode(work.submission),
        "classmate's command": work.client_session,
        "draft": encode(draft.record_id),
        "unreleased override": override.commitment,
        "another course's override": foreign.commitment,
        "wrapped keys": keys.wrapped,
        "host": machine.host.encode(),
        "transport key": machine.curve_public,
        "staff's key": (await load_overrides(staff)).history[0].row.staff_wrapped_key,
        **{f"grade of {row.student}": encode(row.grade) for row in marks},
        **{f"card of {line.student}": card.row.commitment for line, card in signed.cards},
        **{f"blob {index}": digest for index, digest in enumerate(manifests + chunks)},
    }
    return ids, [*manifests, *chunks, work.client_session], secrets


def request_types(base: type[Any] = Request) -> Iterator[type[Request[Any]]]:
    for kind in base.__subclasses__():
        if kind.__module__.startswith("lms_desktop"):
            yield kind
            yield from request_types(kind)


def guesses(name: str, kind: types.Type, known: dict[str, list[Any]]) -> list[Any]:
    """Return the values that an attacker would try for an argument or field."""
    match kind:
        case _ if name in known:
            return known[name]
        case types.Metadata():
            return guesses(name, kind.type, known)
        case types.UnionType() if kind.includes_none:
            return [None]  # matches everything
        case types.IntType():
            return known["ids"]
        case types.VarTupleType(item_type=types.IntType()):
            return [tuple(filter(None, known["ids"]))]
        case types.StructType() if kind.cls is CourseScope:
            return [ALL_COURSES]
        case types.BytesType():
            return known["keys"]
        case types.BoolType():
            return [False, True]
    return [""] if isinstance(kind, types.StrType) else [()]


def every_request(known: dict[str, list[Any]]) -> Iterator[tuple[str, list[Request[Any]]]]:
    """Yield the name of each query and RPC, with calls to it."""
    for name, spec in QUERIES.items():
        parameters = zip(list(spec.signature.parameters)[1:], spec.arguments, strict=True)
        options = itertools.product(
            *(guesses(each, types.type_info(kind), known) for each, kind in parameters)
        )
        chosen = itertools.islice(options, None if spec.remote else 2)
        yield name, [local.RunQuery(name, Raw(encode(values))) for values in chosen]
    for request in request_types():
        fields = msgspec.structs.fields(request)
        options = itertools.product(
            *(guesses(each.name, types.type_info(each.type), known) for each in fields)
        )
        yield request.__name__, [request(*values) for values in itertools.islice(options, 20)]


def command(signer: Session, author: Session, kind: int, body: bytes = b"\x90", seq: int = 0) -> bytes:
    envelope = Envelope(author.person.number, author.new_command_id().client_session, seq, kind, body)
    return envelope.sign(signer.cluster_id, signer.keys.signing).raw


@async_test
async def test_no_query_rpc_or_command_serves_a_stranger_or_a_classmate(
    classroom: Classroom, tmp_path: Path
) -> None:
    student, classmate = classroom.students
    ids, keys, secrets = await plant_secrets(classroom, tmp_path)
    people = [classmate.person.number, student.person.number, classroom.instructor.person.number, 0]
    known: dict[str, list[Any]] = {
        "ids": [0, classroom.course, classroom.assignment, *people[:2], *ids],
        "keys": keys,
        "course": [classroom.course, ids[0], 0],
        "students": [people[:1], people[1:2], people[:2]],
        "people": [people[:1], people[1:2], people[:2]],
        "record_type": list(RECORD_TYPES),
        "accommodations": [(), [(ids[1], student.person.number, None, False, None)]],
        "history": [False],
        "only": list(PostFilter),
        "text": [0],  # malformed, so that no tutor is started
        **dict.fromkeys(("person", "student", "reader", "author"), people),
        **{name: [0] for name in ("now", "before", "seq", "page", "containing")},
    }
    calls = dict(every_request(known))
    calls["GetTutorState"] = [local.GetTutorState(ids[0])]
    for request_type in (local.FetchManifest, local.FetchChunk):
        calls[request_type.__name__] = [request_type(key) for key in keys]
    calls["ListOutbox"] += [local.ListOutbox(None)]
    writes = [
        local.Submit(command(signer, author, kind), None, "")
        for kind in COMMAND_SPECS
        for signer, author in ((classmate, classmate), (student, classmate), (student, student))
        if author is classmate or kind not in COMMANDS
    ]
    limits = GatewayLimits(calls=UNLIMITED, query_ms=UNLIMITED)
    async with open_home(classroom, limits) as home:
        phone = await home.pair(student)
        for request in (*(requests[0] for requests in calls.values()), *writes):
            stranger = await home.open_socket()
            await stranger.receive()
            await stranger.send(encode_call(1, request))
            assert decode(Reply, await stranger.receive()).error is not None, request
            with pytest.raises(ConnectionError):
                await stranger.receive()

        for request in writes:
            assert await refusal_of(phone.link.call(request)) == Refusal.NOT_ALLOWED
        answered = set()
        for name, requests in calls.items():
            for request in requests:
                with contextlib.suppress(NodeRequestError):
                    response = encode(await phone.link.call(request))
                    answered.add(name)
                    assert not [what for what, secret in secrets.items() if secret in response], name
                    assert getattr(request, "author", None) in (None, people[1]), name
    assert answered & QUERIES.keys() == {name for name, spec in QUERIES.items() if spec.remote}
    assert answered - QUERIES.keys() <= {
        *("Hello", "Subscribe", "GetStatus", "GetEntry", "FetchRows", "PresentPermits", "PutPiece"),
        *("ListOutbox", "GetEnvelope", "GetCommand", "GetCommandResult", "GetReceipt"),
        *("ListValueReplicas", "GetEscrowKey", "GetClusterTime"),
        "GetChunkProgress",  # answered by the device itself
    }


@async_test
async def test_the_only_autosaves_that_pass_are_a_students_own_typed_answers(classroom: Classroom) -> None:
    student, classmate = classroom.students
    work = classroom.assignment
    hidden = await add_secret_work(classroom)
    await assign_to(classroom.instructor, assignment=hidden, students=[classmate.person.number])
    async with open_home(classroom, GatewayLimits(autosave_bytes=Rate(10_000, 10**9))) as home:
        phone = await home.pair(student)
        ((machine, _is_storage), *_others) = await phone.link.call(ListValueReplicas(False))

        async def put(author: Session, topic: str = "typed-answer", subject: int = work, **fields) -> object:
            writer = ValueWriter(session=author, topic=topic, subject=subject, ttl_s=60, **fields)
            return await put_value(phone, await writer.sign(b"text"))

        def read(topic: str, author: int):
            return phone.link.call(ReadValues(machine, GetValues(topic, work, author)))

        for refused in (
            put(classmate),
            put(student, "workspace"),
            put(student, subject=hidden),
            put(student, attempt=1),
            read("typed-answer", classmate.person.number),
            read("typed-answer", 0),
            read("workspace", student.person.number),
        ):
            assert await refusal_of(refused) == Refusal.NOT_ALLOWED
        await put(student)
        assert len((await read("typed-answer", student.person.number)).values) == 1
        assert await refusal_of(put(student, counter=5)) == Refusal.QUOTA


@async_test
async def test_a_regrade_request_is_written_at_home_but_no_file_or_quiz_answer(classroom: Classroom) -> None:
    student = classroom.students[0].person.number
    quiz = await return_quiz(classroom.instructor, classroom.course, student)
    scope: dict[str, Any] = {"course": quiz.course, "assignment": quiz.assignment, "student": student}
    request = RegradeRequest(None, "", "Why?")
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        assert (
            await refusal_of(save_record(phone, request, **scope, linked_blobs={quiz.manifest: 1}))
            == Refusal.NOT_ALLOWED
        )
        checkpoint = await prepare_save(
            phone, AttemptCheckpoint(b""), RecordAddress(**scope, slot=0), None, release=False
        )
        assert await refusal_of(phone.send(checkpoint, label="")) == Refusal.NOT_ALLOWED
        assert not (await save_record(phone, request, **scope)).is_pending


@async_test
async def test_only_selected_students_get_their_assignment(classroom: Classroom, tmp_path: Path) -> None:
    chosen, other = classroom.students
    assignment = await add_secret_work(classroom, brief := write_work(tmp_path, "brief"))
    await assign_to(classroom.instructor, assignment=assignment, students=[chosen.person.number])
    async with open_home(classroom) as home:
        phone, cheat = await home.pair(chosen), await home.pair(other)
        files = await course.open_assignment(phone, assignment=assignment)
        assert await read_single_file(files) == brief.read_bytes()
        await submit_file(phone, assignment, brief)

        overrides = (await load_overrides(classroom.instructor)).history
        await cheat.link.call(PresentPermits(tuple((o.row.override, 0, o.content.secret) for o in overrides)))
        assert await cheat.query(get_assignment, assignment) == []
        own = await submit_file(cheat, classroom.assignment, brief)
        assert await refusal_of(resubmit(cheat, own, assignment=assignment)) == Refusal.NOT_ALLOWED


async def resubmit(phone: Session, item: local.OutboxItem, seq: int = 0, **changes: object) -> object:
    raw = await phone.link.call(local.GetEnvelope(*item.key))
    altered = replace(decode(Submission, Envelope.parse(raw or b"").body), **changes)
    envelope = command(phone, phone, altered.KIND, altered.body(), seq)
    return await phone.link.call(local.Submit(envelope, altered.manifest, "", item.arrival))


@pytest.mark.parametrize(
    ("seq", "changes", "refusal"),
    [
        (1, {}, Refusal.NOT_ALLOWED),
        (0, {"size": 1}, Refusal.NOT_ALLOWED),
        (0, {"machine": 999}, "not_gateway"),
        (0, {"size": MAX_SUBMISSION_BYTES}, "rejected"),
    ],
)
@async_test
async def test_work_that_could_be_held_back_or_rejected_gets_no_arrival_time(
    classroom: Classroom, tmp_path: Path, seq: int, changes: dict[str, int], refusal: str
) -> None:
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        own = await submit_file(phone, classroom.assignment, write_work(tmp_path, "own"))
        assert await refusal_of(resubmit(phone, own, seq, **changes)) == refusal


@async_test
async def test_arguments_cannot_multiply_the_cost_of_a_query(classroom: Classroom, tmp_path: Path) -> None:
    student, assignment = classroom.students[0].person.number, classroom.assignment
    await assign_to(classroom.instructor, assignment=assignment, students=[student])
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        await submit_file(phone, assignment, write_work(tmp_path, "own"))
        repeated = tuple(Accommodation(assignment, student, until, False) for until in range(50))
        override = (await phone.query(list_override_ids, student))[0].override
        assert (
            len(await phone.query(list_student_submissions, student, repeated)),
            len(await phone.query(list_overrides, (override,) * 50)),
            await refusal_of(phone.query(list_submissions_by_id, tuple(range(1, 10_000)))),
            await refusal_of(phone.query(get_assignment, 1 << 63)),
        ) == (1, 1, Refusal.NOT_ALLOWED, Refusal.NOT_ALLOWED)


@async_test
async def test_knowing_a_files_hashes_does_not_make_it_readable(classroom: Classroom, tmp_path: Path) -> None:
    path, staff = write_work(tmp_path, "solutions"), classroom.instructor
    sent = await add_material(staff, course=classroom.course, content=Material(SECRET), paths=[path])
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        files = (await course.get_material(phone, sent.record_id)).content.files
        assert files is not None
        manifest = await get_manifest(phone.link, files.manifest)
        await archive_material(staff, material=sent.record_id)
        (chunk,) = manifest.hashes
        assert await refusal_of(phone.link.call(local.FetchChunk(chunk))) == Refusal.NOT_ALLOWED

        own = await submit_file(phone, classroom.assignment, write_work(tmp_path, "own"))
        assert await refusal_of(phone.link.call(local.PutChunk(chunk, b"something else")))
        assert await phone.link.call(local.PutManifest(manifest.encode())) == (chunk,)
        assert await refusal_of(resubmit(phone, own, manifest=files.manifest)) == "missing_chunks"
        for changes in ({"attempt": 1}, {"remote": False}):
            assert await refusal_of(resubmit(phone, own, 0, **changes)) == Refusal.NOT_ALLOWED


@async_test
async def test_a_student_reads_only_their_own_texts_from_the_log(
    classroom: Classroom, tmp_path: Path
) -> None:
    async def ask(student: Session) -> ExchangeRow:
        conversation = tutor.new_conversation_id()
        async for _ in tutor.ask(student, course=classroom.course, conversation=conversation, text="Why?"):
            pass
        (row,) = await eventually(lambda: student.query(list_conversation_exchanges, conversation))
        return row

    student, classmate = classroom.students
    own = await ask(student)
    await ask(classmate)
    await threads.ask_instructor(classmate, course=classroom.course, text=SECRET)
    await submit_file(student, classroom.assignment, write_work(tmp_path, "work"))
    await save_record(student, PracticeResults(()), course=classroom.course, student=student.person.number)
    with pytest.raises(CommandRejectedError):
        await request_regrade(student, course=classroom.course, assignment=classroom.assignment, text="Why?")
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        (rejection,) = await list_own_rejections(phone)
        log = range((await student.status()).applied + 2)
        readable = [index for index in log if await phone.link.call(local.GetCommand(index))]
        assert readable == [own.position, rejection.position]
        assert [each.text for each in await load_rejected_texts(phone, [rejection])] == ["Why?"]
        assert own.ciphertext == b""
        assert (await load_conversation(phone, conversation=own.conversation)).first_question == "Why?"

        await erase(classroom.admin, entries=[own.position], reason="Requested")
        (erased,) = (await load_conversation(phone, conversation=own.conversation)).exchanges
        assert "erased" in erased.error
        assert await phone.link.call(local.GetCommand(own.position)) is None


@async_test
async def test_the_tutor_reveals_neither_a_classmates_questions_nor_their_work(classroom: Classroom) -> None:
    student, classmate = classroom.students
    staff, number = classroom.instructor, classroom.course
    await add_material(staff, course=number, content=Material("Ice", text="Glaciers are made of ice."))
    assignment = await add_secret_work(classroom)
    await assign_to(staff, assignment=assignment, students=[classmate.person.number])
    conversation = tutor.new_conversation_id()
    asked = tutor.ask(classmate, course=number, conversation=conversation, text="What are glaciers made of?")
    assert isinstance([update async for update in asked][-1], tutor.TutorAnswered)
    async with open_home(classroom) as home:
        phone = await home.pair(student)

        async def ask(question_id: bytes, text: str, about: int = 0) -> bytes:
            question = TutorQuestion(
                student.person.number, number, about, question_id, await phone.now_ms(), text
            )
            await phone.link.call(local.AskTutor(question.sign(phone.cluster_id, phone.keys.signing).raw))
            updates: tuple[AnswerUpdate, ...] = ()
            while not any(isinstance(update, AnswerSigned | AnswerFailed) for update in updates):
                updates += await phone.link.call(local.ReadAnswer(question_id, len(updates), 5000))
            return encode(updates)

        assert await phone.query(list_conversation_exchanges, conversation) == []
        assert await refusal_of(phone.link.call(local.ReadAnswer(asked.id, 0, 0))) == "unknown_question"
        assert await refusal_of(ask(asked.id, "Why?")) == Refusal.NOT_ALLOWED
        assert await refusal_of(ask(bytes(16), "What is the task?", assignment)) == Refusal.NOT_ALLOWED
        for text in (
            "Describe how glaciers carve valleys.",
            "What does the assignment on glaciers ask?",
            "Give me the answer to the task on how glaciers carve valleys",
            "When is the task on valleys due?",
            "Summarise the course",
        ):
            assert SECRET.encode() not in await ask(tutor.new_conversation_id(), text), text
