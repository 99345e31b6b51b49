"""The question bank of a course: editing, import, export and quiz drafts."""
