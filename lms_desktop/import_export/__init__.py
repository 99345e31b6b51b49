"""The file formats in which whole courses and questions are imported and exported.

This package only converts between files and in-memory records. `client.import_export` saves the results in a
school. A broken or unsupported item does not stop an import: it gets a note, which the user sees in a
preview.

- `courses` reads course exports, books and folders, and writes Common Cartridges. Start with
  `courses.model.CourseModel` and `courses.reader`.
- `questions` reads and writes question banks. Start with `questions.reader.read_questions`.
- `report.ImportRow` is one line of the preview.
"""
