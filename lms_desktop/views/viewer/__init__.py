"""The file viewer: widgets that display, search, print and save files and cited passages.

Start with `file_view.FileView`, which chooses a view for a file: `pdf_viewer`, `rich_text_view`, `text_view`,
`csv_view`, `archive_view` or `media_view`. Files are untrusted, so `lms_desktop.documents` parses them in a
subprocess. `file_actions` saves and prints a file or opens it in another program.
"""
