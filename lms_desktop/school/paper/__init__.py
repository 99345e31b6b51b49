"""Tests on paper: print runs, scanned pages and students' scripts.

A script is the set of pages that one student wrote. Read the modules in the order of the work:

- `print_runs`: which copy of the test was printed for which student.
- `scans`: the encrypted image of each scanned page.
- `placements`: which student each scanned page belongs to.
- `scripts`: each student's pages, once staff have confirmed them.
- `decisions`: which answer bubbles staff decided to count as filled in.
- `returned`: the graded scripts that a student has not opened yet.
"""
