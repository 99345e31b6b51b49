"""Tests on paper: from printed copies and scanned pages to work that can be graded.

A print run produces numbered copies of a test, each for a named student or as a nameless spare. Every page
has a QR code that identifies its run, copy and page number. The pile is all the scanned pages of an
assignment, and a stack is a group of pages in it whose student is not known yet. A script is one student's
pages, which staff confirm before grading.

Start with `pile` (`Pile` and `StudentPages`). Then follow the workflow: `print_runs`, `importing` and
`staging`, `review`, `arranging`, and `scripts`.
"""
