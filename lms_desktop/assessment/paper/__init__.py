"""The data of tests on paper: what was printed where, and what was read from the scans.

A print run produces one numbered copy of the test per student. Each page has QR codes in its corners that
name the run, copy and page. Students fill in bubbles or write by hand, and one student's scanned pages are
called a script.

Start with `layout.PrintLayout`, which records the printed positions, and `readings.PageReading`, the result
of reading one scan. `sorting` groups scans by copy, and `responses.read_answers` turns a script into ordinary
quiz responses. This package is pure; printing and image processing are in `documents.paper`.
"""
