"""A round of practice, one question at a time. Only `status` and starting a round use the connection.

Each action names the `place` at which its button was drawn, and does nothing if the round has moved on. A
`hint` argument is the number of a sub-question, or "0" for the question itself.
"""

import contextlib
from collections.abc import AsyncIterator

from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.walkthrough import HintProgress
from lms_desktop.client.errors import ClientError
from lms_desktop.client.grading.student.item_labels import (
    Verdict,
    describe_hint_progress,
    hint_heading,
    hint_verdict,
    retry_verdict,
    score_verdict,
)
from lms_desktop.client.tutor.reviews import VISIBILITY_NOTE, derive_own_skills
from lms_desktop.i18n import _
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    button,
    call,
    empty,
    h,
    lasting,
    link,
    link_button,
    part,
    screen,
)
from lms_desktop.web.practice.device_round import DeviceRound
from lms_desktop.web.practice.loader import DeviceLoader
from lms_desktop.web.practice.rounds import DeviceRounds
from lms_desktop.web.practice.sending import send_unsent
from lms_desktop.web.practice_folder import UNSENT
from lms_desktop.web.screens.practice_lists import skill_id
from lms_desktop.web.screens.practice_question import (
    QuestionInputs,
    attribution,
    feedback,
    has_reading,
    read_form,
    render_text,
    with_input,
)


async def show_quiz(app: App, course: int, quiz: int) -> Element:
    route = f"practice-quiz/{course}/{quiz}"
    rounds = await DeviceRounds.open(app)
    if not await _resumes(app, rounds, route):
        await rounds.start_quiz(route, course, quiz)
    return _screen(await rounds.load(route), route)


async def show_review(app: App, course: int, skill: int) -> Element:
    """Show a review of the skill with this `skill_id`, or of all that are due if it is 0."""
    route = f"review/{course}/{skill}" if skill else f"review/{course}"
    rounds = await DeviceRounds.open(app)
    if not await _resumes(app, rounds, route):
        loader = await DeviceLoader.connect(app, rounds.folder, course)
        own = await derive_own_skills(loader, due_only=not skill)
        skills = [state.skill for state in own.skills if skill in (0, skill_id(state.skill))]
        if not skills:
            problems = banner(" ".join(own.problems), "warning")
            nothing = empty("check-circle", _("Nothing is due for review."))
            return screen(_("Review"), problems or nothing, back=link("skills", course))
        await rounds.start_review(route, loader, skills)
    return _screen(await rounds.load(route), route)


async def _resumes(app: App, rounds: DeviceRounds, route: str) -> bool:
    """Return whether there is a round to show. A finished one is shown only until she leaves its screen."""
    stored = await rounds.find_stored(route)
    if stored is None:
        return False
    if app.route == route:
        return True
    if stored.queue and not await rounds.count_remaining(stored):
        await rounds.follow_school(route)  # Its quiz was hidden when the device last asked, but may be back.
    return bool(await rounds.count_remaining(stored))


def _screen(practice: DeviceRound, route: str) -> Element:
    content = part("practice_round.body", "practice", "uploads", round_route=route)
    page = screen(practice.plan.title, content, back=link("skills", practice.plan.course))
    if practice.queue:
        page.attrs["data-course-direction"] = (
            "rtl" if practice.question.quiz.locale.is_right_to_left else "ltr"
        )
    return page


async def body(app: App, *, round_route: str) -> Element:
    rounds = await DeviceRounds.open(app)
    practice = await rounds.load(round_route)
    is_full = rounds.folder.is_full
    # A full device sends each result at once. These arguments make the part load again for that.
    sending = f"{practice.turn}/{practice.checks}" if is_full or not practice.queue else ""
    report = lasting(part("practice_round.status", "changed", round_route=round_route, sending=sending), "")
    if not practice.queue:
        return h("div.stack", _end(practice, round_route), report)
    target = {"round_route": round_route, "place": practice.place}
    current = h(
        "div.stack",
        h("p.muted", practice.describe_progress()),
        _question(practice, target),
        _hints(practice, target),
        id=practice.place,
        data_reveal=practice.turn > 0,
    )
    return h("div.stack", current, report, not practice.turn and h("p.muted", _(VISIBILITY_NOTE)))


async def status(app: App, *, round_route: str, sending: str) -> Element | None:
    """Follow staff's changes, send the results if `sending` is set, and say what is not safe yet."""
    rounds = await DeviceRounds.open(app)
    folder = rounds.folder
    with contextlib.suppress(ClientError):  # She carries on with the device's copies.
        if await rounds.follow_school(round_route):
            app.emit("practice")
    if sending:
        await send_unsent(app, folder, with_tries=True)
    has_unsent = bool(await folder.names(UNSENT))
    practice = await rounds.load(round_route)
    if has_unsent and folder.is_full:
        warning = _("This device cannot store your results. Keep this page open until they have been sent.")
        return banner(warning, "danger")
    if practice.queue and not await rounds.survives_reload(round_route):
        return banner(
            _("This device cannot store your practice. Keep this page open to finish it."), "warning"
        )
    if has_unsent and folder.problem:
        return banner(
            _("Your results have not been sent yet. {error}").format(error=folder.problem), "warning"
        )
    if practice.queue or not practice.checks:
        return None
    if has_unsent:
        return banner(_("Your results are saved on this device until the school has them."))
    return banner(_("The school has your results."), "success")


def _end(practice: DeviceRound, route: str) -> Content:
    outcome = practice.describe_outcome()
    summary = empty("question", _("These questions are no longer available."))
    if outcome:
        summary = empty("check-circle", outcome)
        summary.children.insert(1, h("h2", _("Practice complete")))
    summary.attrs["data-announce"] = True
    skills = link_button(_("Your skills"), link("skills", practice.plan.course))
    can_restart = bool(outcome) and not practice.plan.is_review
    again = button(_("Start again"), call("practice_round.restart", round_route=route), kind="primary")
    return h(
        "section.card", summary, h("div.actions.practice", skills, can_restart and again), data_reveal=True
    )


def _question(practice: DeviceRound, target: dict[str, str]) -> Element:
    question = practice.question
    intro = question.introduction
    inputs = QuestionInputs(
        question.prompt, practice.entered, practice.place, target | {"hint": 0}, practice.is_checked
    )
    outcome = _result(practice, target) if practice.is_checked else _checking(practice, target)
    return h(
        "form.card",
        practice.plan.is_review and h("p.muted", question.quiz.title),
        question in practice.missed and h("p.missed", _("You missed this one earlier.")),
        intro is not None and render_text(intro.text, intro.images),
        inputs.build(),
        h(
            "div.stack",
            outcome,
            id=f"outcome-{practice.checks}-{practice.is_checked}",
            data_reveal=(practice.is_checked or practice.needs_retry) and "nearest",
        ),
        attribution(question.prompt),
        action=call("practice_round.check", **target, hint=0),
    )


def _checking(practice: DeviceRound, target: dict[str, str]) -> Content:
    question = practice.question
    verdict = None
    if practice.needs_retry:
        review = question.score(practice.entered).result.without_answers().review
        verdict = feedback(question.prompt, practice.entered, review, retry_verdict(review))
    has_hints = practice.walkthrough is not None
    return verdict, h(
        "div.actions.practice",
        not has_hints and button(_("Skip"), call("practice_round.skip", **target)),
        (has_hints or practice.needs_retry) and _reveal_button(target, 0),
        h("button.button.primary", _("Check answer")),
    )


def _reveal_button(target: dict[str, str], hint: int) -> Element:
    return button(_("Show answer"), call("practice_round.reveal", **target, hint=hint))


def _result(practice: DeviceRound, target: dict[str, str]) -> Content:
    question = practice.question
    scored = question.score(practice.entered)
    review = scored.result.review
    is_essay = scored.is_manual and not scored.review_reason
    verdict = Verdict() if is_essay else score_verdict(review, question.prompt)

    def go_on(text: str, *, is_right: bool, kind: str = "primary") -> Element:
        return button(text, call("practice_round.advance", **target, is_right=is_right), kind=kind)

    note = None
    buttons = [go_on(_("Next"), is_right=False)]
    if practice.walkthrough is not None:
        note = h("p.muted", _("You needed hints, so this question will come back."))
    elif scored.is_manual:
        buttons = [
            go_on(_("I missed it"), is_right=False, kind=""),
            go_on(_("I got it right"), is_right=True),
        ]
    return (
        feedback(question.prompt, practice.entered, review, verdict),
        note,
        h("div.actions.practice", buttons),
    )


def _hints(practice: DeviceRound, target: dict[str, str]) -> Element | None:
    walkthrough = practice.walkthrough
    if walkthrough is None:
        return None
    following = call("practice_round.show_hint", **target, number=len(walkthrough.shown) + 1)
    footer = h(
        "div.actions.practice",
        h("p.muted", describe_hint_progress(walkthrough)),
        walkthrough.can_continue and button(_("Next hint"), following),
    )
    return h(
        "section.group",
        h("h2", _("Hints")),
        (_hint(hint, target, is_done=hint.is_done or practice.is_checked) for hint in walkthrough.shown),
        not practice.is_checked and footer,
    )


def _hint(hint: HintProgress, target: dict[str, str], *, is_done: bool) -> Element:
    name = f"{target['place']}-hint{hint.number}"
    inputs = QuestionInputs(hint.prompt, hint.response, name, target | {"hint": hint.number}, is_done)
    # The form's action shows its progress on the primary button.
    buttons = _reveal_button(target, hint.number), h("button.button.primary", _("Check"))
    return h(
        "form.card",
        h("h3", hint_heading(hint), data_announce=True),
        inputs.build(),
        hint.review is not None and feedback(hint.prompt, hint.response, hint.review, hint_verdict(hint)),
        not is_done and h("div.actions.practice", buttons),
        id=name,
        action=call("practice_round.check", **target, hint=hint.number),
        data_reveal="nearest",
    )


@contextlib.asynccontextmanager
async def _changing(app: App, route: str, place: str) -> AsyncIterator[DeviceRound | None]:
    """Yield the round to change, or None if it is no longer at `place`."""
    async with (await DeviceRounds.open(app)).changing(route) as practice:
        yield practice if practice.place == place else None


def _open_hint(practice: DeviceRound | None, number: str) -> HintProgress | None:
    """Return the sub-question with this number, if it is waiting for an answer."""
    if practice is None or practice.walkthrough is None:
        return None
    hint = practice.walkthrough.shown[-1]
    return hint if hint.number == int(number) and not hint.is_done else None


def _is_open(practice: DeviceRound, hint: str) -> bool:
    """Return whether `hint` means the question itself, and that is waiting for an answer."""
    return hint == "0" and not practice.is_checked


def _redraw(message: str = "") -> Effect:
    return Effect(message, refresh="practice")


async def enter(
    app: App, *, round_route: str, place: str, hint: str, field: str, option: str, text: str
) -> None:
    """Keep what she has entered so far, so that it survives a reload."""
    async with _changing(app, round_route, place) as practice:
        if sub_question := _open_hint(practice, hint):
            prompt = sub_question.prompt
            sub_question.response = with_input(prompt, sub_question.response, int(field), option, text)
            sub_question.review = None
        elif practice is not None and _is_open(practice, hint):
            prompt = practice.question.prompt
            practice.enter(with_input(prompt, practice.entered, int(field), option, text))
        else:
            return
    if has_reading(prompt.fields[int(field)]):
        app.emit("practice-input")


async def reading(
    app: App, *, round_route: str, place: str, hint: str, field: str, caption: str
) -> Element | None:
    """Say how a number or an expression is read."""
    practice = await (await DeviceRounds.open(app)).load(round_route)
    if practice.place != place:
        return None
    if sub_question := _open_hint(practice, hint):
        prompt = sub_question.prompt
        response = sub_question.response
    elif _is_open(practice, hint):
        prompt = practice.question.prompt
        response = practice.entered
    else:
        return None
    text, is_unreadable = read_input(
        response.value(int(field)), prompt.fields[int(field)], response.number_locale
    )
    return h("p.muted.unreadable" if is_unreadable else "p.muted", f"{caption}: {text}" if caption else text)


async def check(app: App, *, round_route: str, place: str, hint: str, **values: str) -> Effect:
    """Mark the form's answer. An empty one is refused, because a stray tap would use up her first try."""
    async with _changing(app, round_route, place) as practice:
        if sub_question := _open_hint(practice, hint):
            sub_question.response = read_form(sub_question.prompt, sub_question.response, values)
            sub_question.check()
        elif practice is not None and _is_open(practice, hint):
            response = read_form(practice.question.prompt, practice.entered, values)
            if not response.is_answered:
                return _redraw(_("Enter an answer first."))
            practice.enter(response)
            practice.check()
            practice.checks += 1
    return _redraw()


async def reveal(app: App, *, round_route: str, place: str, hint: str) -> Effect:
    async with _changing(app, round_route, place) as practice:
        if sub_question := _open_hint(practice, hint):
            sub_question.reveal()
        elif practice is not None and _is_open(practice, hint):
            practice.reveal()
    return _redraw()


async def show_hint(app: App, *, round_route: str, place: str, number: str) -> Effect:
    async with _changing(app, round_route, place) as practice:
        walkthrough = practice.walkthrough if practice else None
        if walkthrough is not None and walkthrough.can_continue and len(walkthrough.shown) + 1 == int(number):
            walkthrough.show_next()
    return _redraw()


async def skip(app: App, *, round_route: str, place: str) -> Effect:
    async with _changing(app, round_route, place) as practice:
        if practice is not None and not practice.is_checked:
            practice.advance(is_correct=None)
    return _redraw()


async def advance(app: App, *, round_route: str, place: str, is_right: bool) -> Effect:
    """Go on from a checked answer. `is_right` is her own verdict, which counts only if no key can mark it."""
    async with _changing(app, round_route, place) as practice:
        if practice is not None and practice.is_checked:
            scored = practice.question.score(practice.entered)
            is_correct = is_right if scored.is_manual else scored.result.review.credit == FULL_CREDIT
            practice.advance(is_correct=is_correct)
    return _redraw()


async def restart(app: App, *, round_route: str) -> Effect:
    rounds = await DeviceRounds.open(app)
    if not (await rounds.load(round_route)).queue:
        _name, course, quiz = round_route.split("/")
        await rounds.start_quiz(round_route, int(course), int(quiz))
    return _redraw()
