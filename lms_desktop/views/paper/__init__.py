"""Screens for tests on paper: printing them, importing the scans and sorting the pages by student.

The pile is the set of all scanned pages of an assignment. A script is one student's pages, which can be
graded once staff have confirmed it.

Start with `scripts_page.ScriptsPage`. Its tabs are in `import_tab`, `review_tab` and `pages_tab`, and
`editor.PileEditor` saves and undoes changes to the pile. `print_dialog` prints a copy of the test for each
student.
"""
