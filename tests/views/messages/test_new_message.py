"""Starting a thread in the UI, as staff or as a student."""

from lms_desktop.client.audit.rejections import load_author_notices
from lms_desktop.client.courses.course import add_assignment, unenrol
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.messages import sending
from lms_desktop.client.messages import threads as api
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.widgets.people_picker import PERSON_ROLE
from tests.support.polling import eventually
from tests.views.accessibility import find_label_problems
from tests.views.messages.threads import badge, current_thread_id, navigate
from tests.views.sample_courses import load_course


def test_student_is_notified_replies_and_staff_see_that_it_was_read(open_app) -> None:
    mia = open_app("B").sign_in("mia")
    omar = open_app("C").sign_in("omar")
    unread = badge(mia, "questions")
    unanswered = badge(omar, "staff_questions")
    navigate(omar, "staff_questions")
    omar.press("staff_questions.new", settle=False)
    dialog = omar.dialog("new_message")
    omar.wait_until(lambda: not dialog.tasks.running)
    dialog.course.setCurrentIndex(dialog.course.findData(load_course(omar).row.course))
    omar.wait_until(lambda: not dialog.tasks.running)
    assert find_label_problems(dialog) == []
    assert not dialog.submit_button.isEnabled()
    listed = [dialog.students.list.item(row).data(PERSON_ROLE) for row in range(dialog.students.list.count())]
    assert omar.window.session.person.number not in listed
    dialog.students.select_people([mia.window.session.person.number])
    dialog.text.setPlainText("Please see me after the lesson.")
    omar.press("new_message.ok", settle=False)
    omar.wait_until_closed("new_message")
    omar.wait_until(lambda: any(row.is_from_staff for row in omar.page.list.rows.rows))
    (thread,) = (row.question for row in omar.page.list.rows.rows if row.is_from_staff)
    omar.page.list.select(thread)
    omar.wait_for_text("Message to Mia Larsen")
    omar.wait_for_text("Not read yet")
    assert not omar.page.reply.to_class.isVisible()
    assert badge(omar, "staff_questions") == unanswered

    mia.wait_until(lambda: badge(mia, "questions") == unread + 1)
    mia.wait_for_text("Omar Haddad sent you a message")
    navigate(mia, "questions", thread)
    mia.wait_until(lambda: current_thread_id(mia.page.thread_view) == thread)
    mia.wait_for_text("Message from Omar Haddad")
    mia.wait_until(lambda: badge(mia, "questions") == unread)
    omar.wait_until(lambda: omar.page.thread_view.current.posts[0].read_ms is not None)
    mia.type("questions.reply", "I will come at noon.")
    mia.find("questions.reply").setFocus()
    mia.press_keys("Ctrl+Return")
    omar.wait_until(lambda: badge(omar, "staff_questions") == unanswered + 1)
    omar.wait_for_text("I will come at noon.")


def test_a_reminder_links_to_its_assignment_and_staff_see_the_reply_in_lists(open_app) -> None:
    mia = open_app("B").sign_in("mia")
    omar = open_app("C").sign_in("omar")
    staff = omar.window.session
    student = mia.window.session
    course = load_course(omar).row.course
    content = Assignment("Lab report", "", None, now_ms() + DAY, staff.zone, 1000)
    work = omar.run(add_assignment(staff, course=course, content=content)).record_id
    omar.run(
        sending.message_students(
            staff, course=course, assignment=work, students=[student.person.number], text="Please submit."
        )
    )
    mia.wait_for_text("Omar Haddad sent you a message")
    thread = mia.run(api.list_own_threads(student))[0].question
    mia.run(api.post_reply(student, question=thread, text="My file is lost."))

    async def find_unanswered() -> list[str]:
        rows = await api.list_unanswered_threads(staff, limit=100)
        return [row.text for row in rows if row.question == thread]

    assert omar.run(eventually(find_unanswered)) == ["My file is lost."]
    for actor, route, page in ((mia, "questions", "assignment"), (omar, "staff_questions", "coursework")):
        navigate(actor, route, thread)
        actor.wait_until(lambda actor=actor: current_thread_id(actor.page.thread_view) == thread)
        actor.press(f"{route}.thread.open_work")
        assert (actor.page.objectName(), actor.page.assignment_id) == (f"page.{page}", work)


def test_student_writes_to_course_staff_without_the_tutor(open_app) -> None:
    mia = open_app("B").sign_in("mia")
    course = load_course(mia).row.course
    navigate(mia, "questions")
    mia.press("questions.new", settle=False)
    dialog = mia.dialog("ask_instructor")
    mia.wait_until(lambda: not dialog.tasks.running)
    dialog.course.setCurrentIndex(dialog.course.findData(course))
    dialog.text.setPlainText("I will miss Friday.")
    mia.press("ask_instructor.ok", settle=False)
    mia.wait_until_closed("ask_instructor")
    newest = mia.run(api.list_own_threads(mia.window.session))[0]
    assert (newest.course, newest.text) == (course, "I will miss Friday.")


def test_notice_of_a_rejected_message_shows_its_text_and_recipient(open_app) -> None:
    omar = open_app("C").sign_in("omar")
    session = omar.window.session
    number = load_course(omar).row.course
    student = omar.run(sending.list_addressees(session, course=number))[0]
    omar.run(unenrol(session, course=number, student=student.person))
    omar.run(sending.message_students(session, course=number, students=[student.person], text="See me."))
    (notice,) = omar.run(eventually(lambda: load_author_notices(session)))
    omar.window.shell.conditions.show_unsent_work(rejection=notice.row.rejection)
    content = omar.find("unsent_work.content")
    omar.wait_until(lambda: content.toPlainText().endswith(f"Message to {student.name}\nSee me."))
