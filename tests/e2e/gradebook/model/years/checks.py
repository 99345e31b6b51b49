"""Compares what each person's app shows and can decrypt with the oracle."""

import zipfile
from collections import Counter
from contextlib import suppress

from lms_desktop.client.attendance.register import load_attendance
from lms_desktop.client.cohorts.cohorts import load_cohorts
from lms_desktop.client.courses.course import get_course, list_courses
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.gradebook.book import GradebookLine
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.personal_data.export import export_student_data
from lms_desktop.client.records import load_records
from lms_desktop.client.report_cards.checking import CardVerdict, check_code
from lms_desktop.client.report_cards.own_cards import load_own_cards
from lms_desktop.client.report_cards.results import card_results, year_results
from lms_desktop.client.report_cards.transcripts import group_by_year, load_transcript
from lms_desktop.school.report_cards.cards import CardSubject, ReportCard, list_released_cards
from lms_desktop.school.report_cards.term_reports import AttendanceCounts
from tests.e2e.gradebook.model.checks import expect
from tests.e2e.gradebook.model.years import classwork
from tests.e2e.gradebook.model.years.actions import ADMINISTRATOR, Course, Group
from tests.e2e.gradebook.model.years.driver import Driver
from tests.e2e.gradebook.model.years.oracle import Attendance, Card, Oracle, Report, class_of
from tests.support.polling import eventually


async def check_years(driver: Driver, oracle: Oracle, years: tuple[int, ...]) -> None:
    """Check these years' classes and courses, and every student's account and own cards."""
    await driver.check_computers()
    accounts = await list_accounts(driver.admin)
    expect("leavers", {driver.person_with(row.person) for row in accounts if not row.active}, oracle.inactive)
    for year in years:
        await _check_lists(driver, oracle, year)
        await driver.check_files(year)
        for course in oracle.courses(year):
            await _check_gradebook(driver, oracle, course)
            await _check_work(driver, oracle, course)
        await _check_signed_cards(driver, oracle, year)
    for group in oracle.teachers:
        if group.year in years:
            await _check_attendance(driver, oracle, group)
            await _check_key_holders(driver, oracle, group)
    for student in oracle.students:
        await _check_own_cards(driver, oracle, student)


async def _check_lists(driver: Driver, oracle: Oracle, year: int) -> None:
    year_id = driver.years[year].id
    classes = {
        row.title: set(map(driver.person_with, row.members))
        for row in await load_cohorts(driver.admin, year_id)
    }
    predicted = {
        each.title: {*oracle.members(each), *oracle.suspended[each]} for each in oracle.classes(year)
    }
    expect(f"classes of year {year}", classes, predicted)
    rows = [row for row in await list_courses(driver.admin, archived=True) if year_id in row.years]
    expect(
        f"courses of year {year}, and whether they are archived",
        sorted((row.content.title, row.archived) for row in rows if not row.is_class_page),
        sorted((course.title, year in oracle.finished) for course in oracle.courses(year)),
    )


def _totals(line: GradebookLine) -> list[int | None]:
    return [*(term.percent for term in line.terms), line.percent]


async def _check_gradebook(driver: Driver, oracle: Oracle, course: Course) -> None:
    course_id = driver.course_ids[course]
    book = await load_gradebook(driver.teacher(course), course=course_id, former=True)
    expect(
        f"due dates in {course}",
        sorted((item.title, item.due_day) for item in book.items),
        sorted((work.title, oracle.due(course.year, work)) for work in oracle.books[course].assignments),
    )
    lines = {driver.person_with(line.student): line for line in book.lines}
    current = {student for student, line in lines.items() if not line.former}
    expect(f"students of {course}", current, set(oracle.members(course)))
    expect(f"strangers in {course}", lines.keys() - oracle.periods[course.school_class].keys(), set())
    points = {
        (item.title, student): cell.released.points
        for student, line in lines.items()
        for item, cell in zip(book.items, line.cells, strict=False)
        if cell.released.points is not None
    }
    given = oracle.books[course].points
    expect(
        f"points in {course}",
        points,
        {(work.title, student): 100 * given[work, student] for work, student in given},
    )
    for student in sorted(lines.keys() - oracle.erased):
        predicted = [oracle.term_total(course, term, student) for term in oracle.terms_of(course.year)]
        predicted.append(oracle.year_total(course, student))
        expect(f"totals of {student} in {course}", _totals(lines[student]), predicted)
        if student in current - oracle.inactive:
            own = await load_gradebook(driver.sessions[student], course=course_id)
            expect(f"totals that {student} sees in {course}", list(map(_totals, own.lines)), [predicted])


async def _check_work(driver: Driver, oracle: Oracle, course: Course) -> None:
    """The teacher reads each piece of work exactly once, and so does its student during the year."""
    book = oracle.books[course]
    for assignment in book.submitted:
        row = await driver.find_assignment(course, assignment)
        work = classwork.KINDS[assignment.kind](driver.teacher(course), row)
        predicted = book.work_for(assignment)
        if course.year in oracle.archived and assignment.kind in ("files", "paper") and predicted:
            await eventually(work.is_archived, f"{assignment.title} in {course} to be archived")
            continue
        actual = {driver.person_with(student_id): text for student_id, text in (await work.read()).items()}
        expect(f"work for {assignment.title} in {course}", actual, predicted)
        if course.year in oracle.finished:
            continue
        for student in sorted(predicted.keys() & oracle.members(course)):
            own = await work.read_own(driver.sessions[student])
            expect(f"work that {student} sees for {assignment.title} in {course}", own, predicted[student])


def _attendance(counts: AttendanceCounts) -> Attendance:
    return Attendance(counts.present, counts.late, counts.absent, counts.excused)


async def _check_attendance(driver: Driver, oracle: Oracle, group: Group) -> None:
    for term in oracle.terms_of(group.year):
        first, last = oracle.terms[term]
        summaries = await load_attendance(
            driver.teacher(group), course=driver.course_ids[group], first=first, last=last
        )
        for student in oracle.periods[class_of(group)]:
            summary = summaries.get(driver.id_of(student))
            actual = _attendance(summary.counts) if summary else Attendance()
            expect(
                f"attendance of {student} in {group}, {term}", actual, oracle.attendance(group, term, student)
            )


async def _check_key_holders(driver: Driver, oracle: Oracle, group: Group) -> None:
    """Try the keys of all staff, past and present, and of everyone who was ever in the class."""
    row = await get_course(driver.admin, driver.course_ids[group])
    holders = set()
    for person in (ADMINISTRATOR, *oracle.staff, *oracle.periods[class_of(group)]):
        with suppress(CannotDecryptError):
            await driver.sessions[person].decryptor.course_key(row.course, row.generation)
            holders.add(person)
    expect(f"key holders of {group}", holders, oracle.key_holders(group))


def _report(subject: CardSubject) -> Report | None:
    figures = subject.figures
    if figures is None:
        return None
    override = subject.marks.current.value if subject.override else None
    return Report(
        figures.term.percent,
        override,
        figures.year.percent,
        figures.missing,
        _attendance(figures.attendance),
        subject.marks.coefficient,
    )


def _card(card: ReportCard) -> Card:
    text = card.text
    results = card_results(text)
    position = text.table.position
    former = {subject.marks.course for subject in text.table.former_subjects}
    # Only some signers can read a term that was spent in another class. Its own card has its mean.
    means = [None if former & term.marks.keys() else term.mean.value for term in results.terms.values()]
    return Card(
        name=text.student.partition(" (")[0],  # A username follows the name of a classmate's namesake.
        class_title=text.group,
        teachers={subject.title: subject.teacher for subject in text.subjects},
        reports={subject.title: _report(subject) for subject in text.subjects},
        earlier={
            subject.title: tuple(
                zip(
                    (mark.value for mark in subject.marks.terms[:-1]),
                    subject.marks.coefficients,
                    strict=False,
                )
            )
            for subject in text.subjects
        },
        attendance=_attendance(text.attendance),
        years={subject.title: subject.marks.year.value for subject in text.subjects},
        means=(*means, results.year.mean.value if results.year else None),
        position=(position.place, position.ranked, position.is_tied) if position else None,
    )


def _current_cards(oracle: Oracle, student: str) -> list[Card]:
    return [oracle.cards[term, student][-1] for term in oracle.terms if (term, student) in oracle.cards]


async def _check_signed_cards(driver: Driver, oracle: Oracle, year: int) -> None:
    records = []
    for school_class in oracle.classes(year):
        records += await load_records(
            driver.teacher(school_class), ReportCard, course=driver.course_ids[school_class]
        )
    for term in oracle.terms_of(year):
        for student in oracle.students:
            address = (driver.id_of(student), driver.terms[term].id)
            cards = [_card(each.content) for each in records if (each.row.student, each.row.slot) == address]
            expect(f"card of {student} for {term}", cards, oracle.cards.get((term, student), [])[-1:])


async def _check_own_cards(driver: Driver, oracle: Oracle, student: str) -> None:
    """A student reads her current cards, and no other student's keys open them."""
    if student not in oracle.inactive:
        cards = [card.require_content() for card in await load_own_cards(driver.sessions[student])]
        cards.sort(key=lambda card: card.text.first)
        expect(f"cards that {student} sees", list(map(_card, cards)), _current_cards(oracle, student))
    rows = await driver.admin.query(list_released_cards, driver.id_of(student))
    readers = {
        other
        for other in oracle.students
        for content in driver.sessions[other].decryptor.decrypt_all_as_student(rows, ReportCard)
        if isinstance(content, ReportCard)
    }
    expect(f"other readers of the cards of {student}", readers - {student}, set())


def _check_transcript_tables(driver: Driver, oracle: Oracle, student: str, cards: list[ReportCard]) -> None:
    """Each year has one table, with its cards' means and a result that contradicts none of their marks."""
    predicted = {
        term: oracle.cards[term, student][-1] for term in oracle.terms if (term, student) in oracle.cards
    }
    years = sorted({term.year for term in predicted})
    for year, own in zip(years, group_by_year(cards), strict=True):
        results = year_results([card.text for card in own])
        *earlier, last = (term for term in predicted if term.year == year)
        for term in (*earlier, last):
            mean = results.terms[driver.terms[term].id].mean.value
            expect(f"mean of {term} in the transcript of {student}", mean, predicted[term].means[-2])
        if any(predicted[term].class_title != predicted[last].class_title for term in earlier):
            continue
        pairs = [
            (report.total, predicted[last].earlier[title][term.number][0])
            for term in earlier
            for title, report in predicted[term].reports.items()
            if report
        ]
        is_consistent = all(len(set(pair) - {None}) < 2 for pair in pairs)
        expect(
            f"result of year {year} in the transcript of {student}",
            results.year.mean.value if results.year else None,
            predicted[last].means[-1] if is_consistent else None,
        )


async def check_documents(driver: Driver, oracle: Oracle) -> None:
    """Check the number on every printed card, every transcript, and the archives that had a card replaced."""
    for (term, student), codes in driver.card_codes.items():
        verdicts = [(await check_code(driver.admin.query, code)).verdict for code in codes]
        if student in oracle.erased:
            predicted = [CardVerdict.UNKNOWN] * len(codes)
        else:
            predicted = [CardVerdict.REPLACED] * (len(oracle.cards[term, student]) - 1) + [
                CardVerdict.GENUINE
            ]
        expect(f"printed cards of {student} for {term}", verdicts, predicted)
    assert oracle.keeper is not None
    for student in oracle.students:
        transcript = await load_transcript(driver.sessions[oracle.keeper], driver.id_of(student))
        expect(
            f"transcript of {student}", list(map(_card, transcript.cards)), _current_cards(oracle, student)
        )
        expect(f"gaps in the transcript of {student}", transcript.unreadable, [])
        _check_transcript_tables(driver, oracle, student, transcript.cards)
    corrected = {student for (_term, student), versions in oracle.cards.items() if len(versions) > 1}
    for student in sorted(corrected - oracle.inactive):
        path = driver.school.folder / f"{student}.zip"
        omissions = await export_student_data(
            driver.sessions[student], student=driver.id_of(student), destination=path
        )
        with zipfile.ZipFile(path) as archive:
            cards = [name for name in archive.namelist() if name.endswith("report-card.pdf")]
        expect(f"cards in the archive of {student}", len(cards), len(_current_cards(oracle, student)))
        referrals = [f"year archive {driver.years[year].name}" for year in oracle.archived]
        gaps = [gap for gap in omissions if not any(referral in gap for referral in referrals)]
        expect(f"gaps in the archive of {student}", gaps, [])


async def check_lost_edits(driver: Driver, oracle: Oracle, years: tuple[int, ...]) -> None:
    """Every edit that was lost must be offered to its teacher, and nothing else."""
    for course in (course for year in years for course in oracle.courses(year)):
        offered = Counter(edit for edit, _version in await driver.load_replaced(course))
        lost = Counter(oracle.books[course].lost_edits.values())
        assert offered == lost, f"replaced edits in {course} are {list(offered)}, not {list(lost)}"
