"""Lays out and draws the pages of a paper test. Use only in the subprocess that `printing` starts.

Content is built from `pieces.Piece` objects: horizontal bands that a page break never divides. `text` lays
out rich text, and `questions`, `answer_sheet` and `answer_key` arrange it into pieces. `pages.PageWriter`
draws the pages with their corner QR codes and records where each bubble went. `own_pdf` places a teacher's
own PDF between the codes instead.

Start with `server`, which runs these steps for each student's copy.
"""
