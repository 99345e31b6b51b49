"""Hiding and reporting posts, muting students and revealing topics."""

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.school.courses.courses import (
    is_enrolled,
    require_ever_enrolled,
    require_staff,
    require_staff_for_student,
)
from lms_desktop.school.discussions.posts import PostIds
from lms_desktop.school.discussions.topics import is_shared_sql, require_post, require_topic
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.rules import CommandContext, RuleResult, require, rule, select_int
from lms_desktop.school.schema import Command, Database, Number, Trait


class TopicPostHide(Command):
    """Atomically hide posts from the class, or show them again (their authors' staff)."""

    TRAITS = Trait.RESTORABLE

    assignment: Number
    posts: PostIds
    hidden: bool


class TopicMute(Command):
    """Stop a student from posting and editing in a topic, or allow it again (their staff).

    Attributes:
        hides_posts: Also hide all the student's posts in the topic, including any that the staff member has
            not seen yet.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number
    student: Number
    muted: bool
    hides_posts: bool = False


class TopicReveal(Command):
    """Let the class read the posts of a topic whose mode is "hidden until revealed" (instructors).

    Later posts are not held back either, unless the topic's mode is changed again. Repeating the command has
    no effect.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number


class TopicPostReport(Command):
    """Report someone else's post to the staff (students). A student can report each version only once."""

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT

    assignment: Number
    version: Number


class TopicReportDismiss(Command):
    """Close the reports about a version and earlier ones, without hiding the post (its author's staff)."""

    TRAITS = Trait.RESTORABLE

    assignment: Number
    version: Number


def _position_sql(version: str) -> str:
    return f"(SELECT v.position FROM school_topic_versions v WHERE v.version = {version})"


def _set_hidden(db: Database, posts: list[int], *, hidden: bool) -> None:
    sql = "UPDATE school_topic_posts SET is_hidden = ? WHERE post = ?"
    db.executemany(sql, [(hidden, post) for post in posts])
    if hidden:
        sql = "UPDATE school_topic_reports SET is_open = 0 WHERE post = ?"
        db.executemany(sql, [(post,) for post in posts])


@rule(
    TopicPostHide,
    587,
    N_("{who} tried to hide or unhide posts in a discussion."),
    N_("{who} unhid posts in the discussion “{subject}” in “{course}”."),
    N_("{who} hid posts in the discussion “{subject}” in “{course}”."),
)
def _apply_topic_post_hide(db: Database, command: TopicPostHide, ctx: CommandContext) -> RuleResult:
    assignment = require_topic(db, command.assignment).assignment
    posts = [require_post(db, assignment.number, post) for post in command.posts]
    for author in {post.author for post in posts}:
        require_staff_for_student(db, assignment.course, author, ctx)
    _set_hidden(db, [post.post for post in posts], hidden=command.hidden)
    return assignment.rule_result(
        (command.posts, command.hidden), Changes.DISCUSSIONS, count=int(command.hidden)
    )


@rule(
    TopicMute,
    588,
    N_("{who} tried to mute or unmute a student in a discussion."),
    N_("{who} unmuted {person} in the discussion “{subject}” in “{course}”."),
    N_("{who} muted {person} in the discussion “{subject}” in “{course}”."),
    N_("{who} muted {person} and hid their posts in the discussion “{subject}” in “{course}”."),
)
def _apply_topic_mute(db: Database, command: TopicMute, ctx: CommandContext) -> RuleResult:
    assignment = require_topic(db, command.assignment).assignment
    require_staff_for_student(db, assignment.course, command.student, ctx)
    require_ever_enrolled(db, assignment.course, command.student)
    require(command.muted or not command.hides_posts, Outcome.INVALID)
    target = (assignment.number, command.student)
    if command.muted:
        db.execute("INSERT OR IGNORE INTO school_topic_mutes VALUES (?, ?)", target)
    else:
        db.execute("DELETE FROM school_topic_mutes WHERE assignment = ? AND student = ?", target)
    if command.hides_posts:
        rows = db.execute("SELECT post FROM school_topic_posts WHERE assignment = ? AND author = ?", target)
        _set_hidden(db, [post for (post,) in rows], hidden=True)
    return RuleResult(
        (*target, command.muted, command.hides_posts),
        Changes.DISCUSSIONS,
        course=assignment.course,
        person=command.student,
        count=command.muted + command.hides_posts,
        subject=assignment.title,
        subject_index=assignment.position,
        assignment=assignment.number,
    )


@rule(
    TopicReveal,
    589,
    N_("{who} tried to reveal the posts of a discussion."),
    N_("{who} revealed the posts of the discussion “{subject}” in “{course}”."),
)
def _apply_topic_reveal(db: Database, command: TopicReveal, ctx: CommandContext) -> RuleResult:
    topic = require_topic(db, command.assignment)
    assignment = topic.assignment
    require_staff(db, assignment.course, ctx)
    require(topic.mode == TopicMode.HIDDEN_UNTIL_REVEALED, Outcome.NOTHING_TO_REVEAL)
    if topic.holds_posts:
        sql = "INSERT OR REPLACE INTO school_revealed_topics VALUES (?, ?)"
        db.execute(sql, (assignment.number, ctx.index))
        sql = """
            UPDATE school_topic_versions SET was_held = 0
            WHERE post IN (SELECT post FROM school_topic_posts WHERE assignment = ?)"""
        db.execute(sql, (assignment.number,))
    return assignment.rule_result((assignment.number,), Changes.DISCUSSIONS)


@rule(
    TopicPostReport,
    590,
    N_("{who} tried to report a post in a discussion."),
    N_("{who} reported a post in the discussion “{subject}” in “{course}”."),
)
def _apply_topic_post_report(db: Database, command: TopicPostReport, ctx: CommandContext) -> RuleResult:
    """Record a student's report of a post, even if the student is muted or the topic is locked."""
    assignment = require_topic(db, command.assignment).assignment
    require(is_enrolled(db, assignment.course, ctx.author), Outcome.NOT_ENROLLED)
    post = require_post(db, assignment.number, command.version)
    require(select_int(db, f"SELECT {is_shared_sql('?')}", (command.version,)), Outcome.UNKNOWN_POST)
    require(post.author != ctx.author, Outcome.INVALID)
    sql = f"""
        SELECT count(*) FROM school_topic_reports t
        WHERE t.post = :post AND t.reporter = :reporter
            AND {_position_sql("t.version")} >= {_position_sql(":version")}"""
    if select_int(db, sql, {"post": post.post, "reporter": ctx.author, "version": command.version}):
        return RuleResult((command.version,), Changes.NOTHING, audited=False)
    sql = """
        SELECT count(*) FROM school_topic_posts p CROSS JOIN school_topic_reports t ON t.post = p.post
        WHERE p.assignment = ? AND t.reporter = ? AND p.post <> ? AND NOT p.is_hidden"""
    reported = select_int(db, sql, (assignment.number, ctx.author, post.post))
    require(reported < limits.MAX_TOPIC_REPORTS, Outcome.TOO_MANY_REPORTS)
    sql = "INSERT OR REPLACE INTO school_topic_reports VALUES (?, ?, ?, ?, ?)"
    db.execute(sql, (post.post, ctx.author, command.version, not post.is_hidden, ctx.timestamp))
    return assignment.rule_result((command.version,), Changes.DISCUSSIONS, student=ctx.author)


@rule(
    TopicReportDismiss,
    591,
    N_("{who} tried to dismiss a report about a post."),
    N_("{who} dismissed a report about a post in the discussion “{subject}” in “{course}”."),
)
def _apply_topic_report_dismiss(db: Database, command: TopicReportDismiss, ctx: CommandContext) -> RuleResult:
    assignment = require_topic(db, command.assignment).assignment
    post = require_post(db, assignment.number, command.version)
    require_staff_for_student(db, assignment.course, post.author, ctx)
    sql = f"""
        UPDATE school_topic_reports AS t SET is_open = 0
        WHERE t.post = ? AND {_position_sql("t.version")} <= {_position_sql("?")}"""
    db.execute(sql, (post.post, command.version))
    return assignment.rule_result((command.version,), Changes.DISCUSSIONS)
