"""Turns course files into the passages that the tutor searches and quotes.

`extraction` reads a file's text in a subprocess, and `ocr_job` reads its scanned pages later. `chunking`
splits each page into `chunking.Passage` objects of about 150 words. `non_answers` flags sentences that
explain nothing, such as review questions, and `quoting` formats excerpts as Markdown. `assignment_tasks`
splits an assignment into its numbered tasks.

Start with `chunking.chunk_document`.
"""
