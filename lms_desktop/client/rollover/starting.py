"""Preview and start the next school year, in an administrator's app.

A rollover is not atomic, but it converges: after an interruption, a new plan holds only what is left. The
decisions are stored before the long steps, and the old year is finished last.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import partial

from msgspec.structs import replace

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.class_setup.class_teachers import set_class_teachers
from lms_desktop.client.cohorts.cohorts import link_cohort, save_cohort
from lms_desktop.client.courses import years as years_api
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.staff import provision_course
from lms_desktop.client.courses.terms import load_closed_terms, load_terms
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.people.people import list_accounts, set_active
from lms_desktop.client.recovery.lost_changes import load_lost_changes
from lms_desktop.client.report_cards.closing import count_unissued
from lms_desktop.client.rollover.planning import (
    LEAVES,
    PlannedCourse,
    RolloverChoices,
    RolloverPlan,
    RolloverState,
    StaffingStatus,
    UnsignedCards,
    YearState,
    plan_rollover,
)
from lms_desktop.client.session import Role, Session, encode_command
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import CohortCreate, list_year_cohorts
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.limits import MAX_BODY_BYTES
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.school.rollover import promotions
from lms_desktop.school.rollover.promotions import ClassMove, RolloverSave, Staffing, StudentClasses
from lms_desktop.school.rollover.provisioning import CourseProvision, list_successors, list_teaching
from lms_desktop.school.years import SchoolYear
from lms_desktop.wire import encode

_Step = tuple[str, Callable[[], Awaitable[object]]]
"""The name of a class, course, year or person, and a write that concerns it."""


async def _find_ending_year(session: Session, years: Sequence[SchoolYear], today: date) -> SchoolYear:
    """Return the year from which to roll over by default: the first that has started and is not finished.

    After a rollover, it remains the finished year until the new one is half over. Repeating the rollover
    then does not move everyone up again.
    """
    started = [year for year in years if year.first_day <= today] or years[:1]
    running = next((year for year in started if not year.finished), started[-1])
    earlier = [year for year in years if year.first < running.first]
    is_in_first_half = not running.finished and 2 * today.toordinal() < running.first + running.last
    moves = await session.query(promotions.list_class_moves, running.id)
    if earlier and is_in_first_half and moves:
        return earlier[-1]
    return running


async def load_rollover(session: Session, year_id: int = 0) -> RolloverState:
    """Load the year with this ID, or else the one that is ending, and the year after it.

    A school without years is treated as if it had one that ends today.

    Raises:
        InvalidInputError: The user is not an administrator.
    """
    if session.person.role is not Role.ADMINISTRATOR:
        raise InvalidInputError(Outcome.NOT_ADMINISTRATOR.message)
    today = to_local(await session.now_ms(), session.zone).date()
    old, new = await _load_both_years(session, year_id, today)
    titles = {0: LEAVES} | {row.cohort: row.title for row in new.cohorts}
    moves = await session.query(promotions.list_class_moves, new.year.id)
    staffing = await session.query(promotions.list_staffing, new.year.id)
    successors = await session.query(list_successors, new.year.id)
    closed = await load_closed_terms(session)
    open_terms = [term for term in old.terms if term.id not in closed and term.first_day <= today]
    return RolloverState(
        today=today,
        old=old,
        new=new,
        accounts={row.person: row for row in await list_accounts(session)},
        courses=await list_courses(session, archived=True),
        moves={move.source: titles[move.target] for move in moves if move.target in titles},
        staffing={row.source: row.teachers for row in staffing},
        promoted={row.student for row in await session.query(promotions.list_promotions, new.year.id)},
        successors={row.source: row.course for row in successors if row.course in new.teaching},
        unsigned_cards=await _count_unsigned_cards(session, old),
        unreleased={row.course: row.drafts for row in await session.query(promotions.list_unreleased_counts)},
        unissued=[(term, await count_unissued(session, term)) for term in reversed(open_terms)],
    )


async def _load_both_years(session: Session, year_id: int, today: date) -> tuple[YearState, YearState]:
    years = await years_api.load_years(session)
    terms = await load_terms(session)
    if years:
        year = next(
            (year for year in years if year.id == year_id), await _find_ending_year(session, years, today)
        )
    else:
        first = today - timedelta(days=365)
        year = years_api.new_year(years_api.name_year(first, today), first, today)
    old = await _load_year(session, year, terms, is_saved=bool(years))
    for following in years:
        if following.first > year.last:
            return old, await _load_year(session, following, terms, is_saved=True)
    following, new_terms = years_api.suggest_year_after(year, terms)
    return old, YearState(following, False, new_terms, (), {}, {})


async def _load_year(
    session: Session, year: SchoolYear, terms: Sequence[SchoolTerm], *, is_saved: bool
) -> YearState:
    year_id = year.id if is_saved else 0
    return YearState(
        year=year,
        is_saved=is_saved,
        terms=years_api.terms_of(year, terms),
        cohorts=await session.query(list_year_cohorts, year_id),
        teaching={row.course: row for row in await session.query(list_teaching, year_id)},
        tutor_groups={row.cohort: row.course for row in await session.query(list_tutor_groups)},
    )


async def _count_unsigned_cards(session: Session, year: YearState) -> list[UnsignedCards]:
    counts = []
    for term in reversed(year.terms):
        for row in year.cohorts:
            group = year.tutor_groups.get(row.cohort, 0)
            if students := await session.query(promotions.list_unsigned_cards, group, term.id):
                counts.append(UnsignedCards(row.title, term, len(students)))
    return counts


async def preview_rollover(
    session: Session, choices: RolloverChoices | None = None, *, year_id: int = 0
) -> RolloverPlan:
    """Return what starting the year after `year_id` would do. See `load_rollover`."""
    return plan_rollover(await load_rollover(session, year_id), choices or RolloverChoices())


async def check_rollover(session: Session, plan: RolloverPlan) -> None:
    """Raise `InvalidInputError` if a plan's dates or moves are invalid or missing. Nothing is written.

    It also refuses to replace courses that a disaster recovery lost, which would strand the work in them.
    """
    lost = await load_lost_changes(session)
    if any(isinstance(change.command, CourseProvision) for change in lost.own):
        raise InvalidInputError(
            _("A recovery lost courses that you had created, and they may contain work."),
            hint=_("Restore or discard your lost changes first."),
        )
    old = plan.state.old
    years = years_api.merge_periods(await years_api.load_years(session), [old.year, plan.year])
    years_api.check_calendar(years, years_api.merge_periods(await load_terms(session), plan.terms))
    if plan.year.first <= old.year.last:
        message = _("The new year must start after {year} ends. Correct its dates.")
        raise InvalidInputError(message.format(year=old.year.name))
    if plan.year.finished:
        raise InvalidInputError(Outcome.YEAR_FINISHED.message, location=plan.year.name)
    last_start = old.terms[-1].first_day if old.terms else old.year.first_day
    if plan.finishes and plan.state.today < last_start:
        message = _("It is too early to finish {year}. You can prepare the next year without finishing it.")
        raise InvalidInputError(message.format(year=old.year.name))
    for title in _needed_titles(plan):
        encode_command(CohortCreate(title, ()))
    _require_moves(plan)


def _require_moves(plan: RolloverPlan) -> None:
    if plan.undecided:
        raise InvalidInputError(
            _("Choose where these classes move to: {titles}.").format(titles=", ".join(plan.undecided)),
            hint=_("Enter the order of your school's levels, youngest first."),
        )


async def start_next_year(
    session: Session,
    plan: RolloverPlan,
    *,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> list[str]:
    """Apply a plan. If this raises or is cancelled, a new plan completes the rollover.

    Returns:
        A message for each class, course or leaver that is still to do.

    Raises:
        InvalidInputError: See `check_rollover`. Or there is no quorum.
        CommandRejectedError: The calendar or the classes could not be saved.
    """
    await settle_outbox(session)
    await check_rollover(session, plan)
    old = plan.state.old
    new = plan.state.new
    if not old.is_saved:  # On its own, so that the existing classes and courses join it.
        await years_api.save_calendar(session, [old.year])
    loaded: list[SchoolYear | SchoolTerm] = [new.year, *new.terms] if new.is_saved else []
    await years_api.save_calendar(session, [plan.year], plan.terms, loaded=loaded)

    # This precedes the new moves, because only the stored ones tell who left by mistake.
    problems = await _run_steps(session, list(_returning_steps(session, plan)), on_progress)

    # A roster or a colleague may have done some of the work since the preview.
    confirmed = plan
    plan = await preview_rollover(session, plan.choices, year_id=old.year.id)
    _require_moves(plan)
    class_ids = await _create_classes(session, plan)
    for command in _split(_decisions(plan, class_ids)):
        await commit(session, await session.send(command, label=_("Start next year")))
    steps = list(_creation_steps(session, plan, class_ids))
    if confirmed.finishes:
        steps += _finishing_steps(session, plan, {account.person for account in confirmed.leavers})
    return problems + plan.unstaffed + await _run_steps(session, steps, on_progress)


async def _run_steps(
    session: Session, steps: Sequence[_Step], on_progress: Callable[[int, int], None]
) -> list[str]:
    """Make each write in turn, and return a message for each that was rejected."""
    problems = []
    for done, (name, write) in enumerate(steps):
        on_progress(done, len(steps))
        try:
            await write()
        except CommandRejectedError as error:
            problems.append(f"{name}: {error.message}")
        await settle_outbox(session)
    return problems


def _needed_titles(plan: RolloverPlan) -> set[str]:
    """Return the new year's classes. One that was deleted after an earlier run is not created again."""
    titles = {each.becomes for each in plan.classes} - {LEAVES}
    titles |= {each.old.title for each in plan.classes if each.old.cohort not in plan.state.moves}
    return titles | {title for student in plan.students for title in student.new}


async def _create_classes(session: Session, plan: RolloverPlan) -> dict[str, int]:
    """Create the missing classes, and return the IDs of all the new year's classes by case-folded title."""
    class_ids = {row.title.casefold(): row.cohort for row in plan.state.new.cohorts}
    for title in sorted(_needed_titles(plan)):
        if title.casefold() not in class_ids:
            class_ids[title.casefold()] = await save_cohort(session, title=title, year=plan.year.id)
    return class_ids


def _decisions(plan: RolloverPlan, class_ids: Mapping[str, int]) -> RolloverSave:
    """Return the decisions that the ledger lacks. Exceptions come first, in case only a part commits."""
    moves = [
        ClassMove(each.old.cohort, 0 if each.becomes == LEAVES else class_ids[each.becomes.casefold()])
        for each in plan.classes
        if plan.state.moves.get(each.old.cohort) != each.becomes
    ]
    students = [
        StudentClasses(each.account.person, tuple(class_ids[title.casefold()] for title in each.new))
        for each in plan.students
        if each.account.active and not each.is_saved
    ]
    students.sort(key=lambda each: each.student not in plan.choices.students)
    staffing = [
        Staffing(source, teachers)
        for source, teachers in plan.choices.teachers.items()
        if plan.state.staffing.get(source) != teachers
    ]
    return RolloverSave(plan.year.id, tuple(moves), tuple(students), tuple(staffing))


def _split(command: RolloverSave) -> Iterator[RolloverSave]:
    """Halve a command until its parts are within the limits. One without decisions yields nothing."""
    lists = {"moves": command.moves, "students": command.students, "staffing": command.staffing}
    longest = max(map(len, lists.values()))
    if longest > promotions.MAX_DECISIONS or (longest > 1 and len(encode(command)) > MAX_BODY_BYTES):
        for half in (slice(longest // 2), slice(longest // 2, None)):
            yield from _split(replace(command, **{name: rows[half] for name, rows in lists.items()}))
    elif longest:
        yield command


def _creation_steps(session: Session, plan: RolloverPlan, class_ids: Mapping[str, int]) -> Iterator[_Step]:
    for each in plan.classes:
        cohort_id = class_ids.get(each.old.title.casefold())
        if cohort_id and each.status is StaffingStatus.READY:
            yield (
                each.old.title,
                partial(set_class_teachers, session, cohort=cohort_id, teachers=each.teachers),
            )
    if plan.state.has_lone_teacher:
        appoint = partial(set_class_teachers, session, teachers=[session.person.number])
        for title in plan.classes_to_set_up:
            yield title, partial(appoint, cohort=class_ids[title.casefold()])
    with_students = {row.course for row in plan.state.courses if row.students}
    for course in plan.courses:
        title = course.old.content.title
        cohorts = tuple(class_ids[name] for name in map(str.casefold, course.classes) if name in class_ids)
        copy_id = plan.state.successors.get(course.old.course)
        if course.status is StaffingStatus.READY:
            yield title, partial(_create_course, session, course, plan.year.id, cohorts)
        elif copy_id and not (plan.state.new.teaching[copy_id].cohorts or copy_id in with_students):
            # Its teacher copied it before the new classes existed.
            for cohort_id in cohorts:
                yield title, partial(link_cohort, session, course=copy_id, cohort=cohort_id)


async def _create_course(
    session: Session, course: PlannedCourse, year_id: int, cohorts: tuple[int, ...]
) -> None:
    await provision_course(
        session, course.old.content, course.teachers, year=year_id, source=course.old.course, cohorts=cohorts
    )


def _returning_steps(session: Session, plan: RolloverPlan) -> Iterator[_Step]:
    for account in plan.returners:
        yield account.name, partial(set_active, session, person=account.person, active=True)


def _finishing_steps(session: Session, plan: RolloverPlan, confirmed_leavers: set[int]) -> Iterator[_Step]:
    """Archive before deactivating, so that leavers stay in the old year's gradebooks."""
    old = plan.state.old
    if not old.year.finished:
        yield old.year.name, partial(years_api.finish_year, session, old.year.id)
    for account in plan.leavers:
        if account.person in confirmed_leavers:
            yield account.name, partial(set_active, session, person=account.person, active=False)
