"""Parses and renders untrusted files (PDFs, office documents, images, archives, text), and writes PDFs.

A malicious file must not crash the app or reach a user's keys, so the parsers run in subprocesses with time
and memory limits. Most features therefore have two halves: a small handle that the app calls, and a module
with the subprocess's `main`. The package has no widgets.

- `preview` opens files for the viewer and renders rich text.
- `office` converts office documents to PDF, and `media` plays video and audio.
- `paper` prints tests and reads their scans.
- `text_extractor` extracts text for the tutor, using `text` and `ocr`.
- `pdf_check` validates PDFs, and `pdf_converter` combines files into one PDF.

Start with `preview.document.PreviewDocument` and its other half, `preview.server`.
"""
