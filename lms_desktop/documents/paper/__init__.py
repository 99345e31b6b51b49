"""Prints tests on paper and reads their scans, in resource-limited subprocesses.

Each student gets a numbered copy, whose pages have QR codes in their corners. In a scan, these corner codes
identify the page and allow it to be straightened, that is, mapped back onto the printed coordinates. The
bubbles that the student filled in are then read at their known positions.

- For printing, start with `printing.print_quiz`. The pages are drawn in `typesetting`.
- For scanning, start with `scan_file.ScanFile`, the app's side, and then `page_reader`, which uses
  `blank_pages`, `corner_codes` and `bubble_reader`.

The records that describe layouts and readings are in `assessment.paper`.
"""
