"""The rollover from one school year to the next, which screens call Start next year.

`promotions` stores the office's decisions and places students in their new classes. `provisioning` creates
courses for their teachers, and tracks the copying of their content.
"""
