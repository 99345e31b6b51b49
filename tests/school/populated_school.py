"""An in-memory school with enough content to test the queries behind each page."""

from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.messages.threads import Citation, ClassAnswer, ThreadCreate, ThreadPost
from lms_desktop.school.tutor.tutor import TutorConfigure, TutorMode
from tests.school.world import DAY, HOUR, START, Classroom, fake_encrypted_item

CONVERSATION = b"a conversation 1"


class PopulatedSchool(Classroom):
    """Adds a second course, materials, and submissions and threads in each state."""

    def __post_init__(self) -> None:
        super().__post_init__()
        world, instructor = self.world, self.instructor
        self.notes = world.add_material(instructor, self.course, "Notes")
        self.map = world.add_material(instructor, self.course, "Map")
        self.soon = world.add_assignment(instructor, self.course, "Quiz", START + 8 * HOUR)
        self.later = world.add_assignment(instructor, self.course, "Project", START + 20 * DAY)
        self.art = world.add_course(self.other_instructor, self.ann, title="Art")
        self.drawing = world.add_assignment(self.other_instructor, self.art, "Drawing", START + DAY)
        self.old = world.add_assignment(instructor, self.course, "Old", START - DAY)
        world.accept(self.ann, MaterialRead(self.notes, self.notes))
        self.ann_submission = world.accept(self.ann, world.make_submission(self.assignment))
        self.graded = world.draft_grade(instructor, self.assignment, self.ann, submission=self.ann_submission)
        world.release_grades(instructor, self.assignment, self.graded)
        self.drafted = world.draft_grade(instructor, self.old, self.ann)
        self.setting = world.accept(
            instructor,
            TutorConfigure(
                self.course, self.assignment, None, TutorMode.HINTS, None, START + DAY, 20, "Think first."
            ),
        )
        self.exchange = world.accept(
            self.ann, world.make_exchange(self.course, self.assignment, CONVERSATION)
        )
        self.answered_thread = world.accept(
            self.ann, ThreadCreate(self.course, self.assignment, CONVERSATION, fake_encrypted_item(student=1))
        )
        self.open_thread = world.add_thread(self.bo, self.course)
        self.reply = world.accept(
            instructor, ThreadPost(self.answered_thread, fake_encrypted_item(student=1))
        )
        page = Citation(self.notes, 2, "The harvest failed twice.")
        self.answer = world.accept(
            instructor, ClassAnswer(self.course, None, None, "Why did it fail?", "Rain.", (page,))
        )
        world.accept(self.bo, world.make_submission(self.soon))
