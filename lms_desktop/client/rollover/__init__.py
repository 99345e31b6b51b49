"""The rollover from one school year to the next, which screens call Start next year.

`planning` compares the school with the office's choices, and writes nothing. `starting` loads its input and
applies its plan in the administrator's app. `course_setup` does each teacher's part when she signs in.
"""
