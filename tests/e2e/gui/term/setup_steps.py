"""The school, its terms and the teacher's plans."""

from datetime import date

from lms_desktop.client.cohorts.cohorts import save_cohort
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.people.people import NewPerson, add_person
from lms_desktop.client.session import Role
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.courses import Course
from tests.e2e.gui.term.desk import Desk
from tests.e2e.gui.term.story import Story
from tests.e2e.gui.term.tasks import HISTORY, NOTHING, SCIENCE, TYPED, december, set_work
from tests.gateway.support import enable_gateway
from tests.support.name_order import sort_by_first_name
from tests.web.chromium import see

HEAD_OF_YEAR = NewPerson("helen", "Helen Berg", Role.INSTRUCTOR)
TERMS = (("Autumn", date(2027, 8, 16), december(17)), ("Spring", date(2028, 1, 3), date(2028, 6, 16)))


async def create_school(story: Story) -> None:
    """Without the GUI: Omar teaches Mia and Yusuf two subjects, and Helen is their head of year."""
    school = story.school
    ines = await school.create_cluster()
    await school.confirm_storage_nodes(ines)
    await sort_by_first_name(ines)
    omar, helen, mia, yusuf = [
        await school.first_sign_in(school.node("A"), await add_person(ines, person=person))
        for person in (INSTRUCTOR, HEAD_OF_YEAR, *STUDENTS[:2])
    ]
    students = (mia.person.number, yusuf.person.number)
    await save_cohort(ines, title="8B", added=students)
    for teacher, title, code in ((omar, HISTORY, "HIS-8"), (omar, SCIENCE, "SCI-8")):
        created = await create_course(teacher, Course(title, code, ""))
        await enrol(teacher, course=created.record_id, students=students)
    await enable_gateway(ines, story.gateway.url)
    await yusuf.link.call(CatchUp())
    page = await story.pick_up_phone((await offer_pairing(yusuf, label="Phone")).url)
    await see(page, "Nothing is due")
    for session in (ines, omar, helen, mia, yusuf):
        session.sign_out()


async def define_terms(story: Story) -> None:
    """The administrator defines two terms."""
    ines = await story.sit_down("ines")
    await ines.click("nav.school_settings")
    await ines.click("settings.terms")
    for number, (name, first_day, last_day) in enumerate(TERMS):
        await ines.click("terms.add")
        await ines.fill(f"terms.{number}.name", name)
        await ines.set_date(f"terms.{number}.first", first_day)
        await ines.set_date(f"terms.{number}.last", last_day)
    await story.photograph("terms", ines)
    await ines.confirm("terms")


async def choose_class_teacher(story: Story) -> None:
    """The administrator makes the head of year the class teacher."""
    ines = await story.sit_down("ines")
    await ines.click("nav.people")
    await ines.click("people.classes")
    await ines.select_row(await ines.find("classes.table"), "8B")
    await ines.click("classes.teacher")
    await ines.settle()
    await ines.fill("class_teachers.search", "Helen")
    await ines.click("class_teachers.all")
    await ines.confirm("class_teachers")
    await story.photograph("class-teacher", ines)
    await ines.confirm("classes")


async def set_grading_schemes(story: Story) -> None:
    """History has weighted categories, letters and a late penalty. Science counts missing work as zero."""
    omar = await story.sit_down("omar")
    await _open_scheme(omar, HISTORY)
    await omar.click("scheme.weighted")
    await omar.click("scheme.add")
    for number, (name, weight) in enumerate((("Homework", "40"), ("Assessments", "60"))):
        await omar.fill(f"scheme.category.{number}.name", name)
        await omar.fill(f"scheme.category.{number}.weight", weight)
    await story.photograph("categories", omar)
    await omar.open_tab("scheme.tab_bar", "Late and missing work")
    await omar.fill("scheme.late", "10")
    await omar.open_tab("scheme.tab_bar", "Grading scale")
    await omar.fill("scheme.scale", "A 90\nB 80\nC 70\nD 60\nF 0")
    await omar.confirm("scheme")

    await _open_scheme(omar, SCIENCE)
    await omar.open_tab("scheme.tab_bar", "Late and missing work")
    await omar.click("scheme.missing")
    await omar.confirm("scheme")


async def _open_scheme(teacher: Desk, course: str) -> None:
    await teacher.open_course(course, "Gradebook")
    await teacher.choose_from_menu("gradebook.more", "Grading scheme")


async def plan_work(story: Story) -> None:
    """The teacher sets a reading, homework, an essay, and a test on paper for the next term."""
    omar = await story.sit_down("omar")
    await set_work(omar, SCIENCE, "Lab report", december(10), TYPED, 25)
    await set_work(omar, SCIENCE, "Circuits", december(13), TYPED, 15)
    await set_work(omar, HISTORY, "Read chapter 4", december(7), NOTHING)
    await set_work(omar, HISTORY, "Source questions", december(8), TYPED, 20, "Homework")
    await set_work(omar, HISTORY, "Timeline", december(14), TYPED, 10, "Homework")
    await set_work(omar, HISTORY, "Essay", december(16), TYPED, 50, "Assessments")
    await set_work(omar, HISTORY, "Map test", date(2028, 1, 3), NOTHING, 20, "Assessments")
    await omar.open_course(HISTORY)
    await story.photograph("plan", omar)


STEPS = (create_school, define_terms, choose_class_teacher, set_grading_schemes, plan_work)
