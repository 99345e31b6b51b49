"""The screens of a lesson: the teacher's page, the projector and the student's bar.

Start with `page.LiveLessonPage`.
"""
