"""How many times each screen waits for the school. On a phone, every wait costs 150 ms or more."""

from pathlib import Path

from lms_desktop.client.discussions.topics import write_post
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.messages import threads
from lms_desktop.web.screens import discussions, grades, shell
from tests.client import pdfs
from tests.e2e.lab import Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.discussions import add_topic
from tests.support.small_school.rubric import grade_sample
from tests.web.phone import paired_phone
from tests.web.round_trips import count_round_trips


@async_test
async def test_screens_send_independent_queries_together(classroom: Classroom, tmp_path: Path) -> None:
    async with paired_phone(classroom) as phone:
        graded = [await new_assignment(classroom) for _number in range(3)]
        for work in graded:
            await submit_file(phone.student, work, pdfs.sample(tmp_path))
            await grade_sample(classroom.instructor, classroom.course, work, phone.student.person.number)
        question = await threads.ask_instructor(phone.student, course=classroom.course, text="Why?")
        topic = await add_topic(classroom)
        await Rewrapper(classroom.instructor).run()
        await write_post(phone.student, assignment=topic, text="Yes.")
        routes = {
            "topic": f"assignment/{topic}",
            "page of posts": f"posts/{topic}/0",
            "messages": "messages",
            "thread": f"thread/{question.record_id}",
            "to do": "",
            "course": f"course/{classroom.course}",
            "assignment": f"assignment/{classroom.assignment}",
            "graded assignment": f"assignment/{graded[0]}",
            "grades": "grades",
            "course grades": f"course-grades/{classroom.course}",
        }
        async with phone.tab() as app:
            link = (await app.session()).link
            counts = {
                name: await count_round_trips(link, shell.show(app, route=route))
                for name, route in routes.items()
            }
            counts["totals"] = await count_round_trips(link, grades.totals(app))
            counts["first posts"] = await count_round_trips(
                link, discussions.first_page(app, assignment=str(topic))
            )
        assert counts == {
            "topic": 3,
            "page of posts": 2,
            "first posts": 2,
            "messages": 2,
            "thread": 2,
            "to do": 2,
            "course": 3,
            "assignment": 3,
            "graded assignment": 6,  # including its receipt, which is stored with it
            "grades": 2,
            "course grades": 4,
            "totals": 4,
        }
