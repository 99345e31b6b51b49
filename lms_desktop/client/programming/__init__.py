"""Programming assignments: storing tests, running programs and turning results into grades.

Start with `suites`, which stores an assignment's tests. `running.ProgramRunner` runs Python in the sandbox,
and `autograding` uses the test results to fill the rubrics of draft grades. `tutor` turns a failed test into
a question for the tutor. The editor works on one of `projects`, and `copies` says where a copy comes from.
"""
