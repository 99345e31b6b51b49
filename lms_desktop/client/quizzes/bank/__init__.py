"""The question bank of a course: editing, import, export and quiz drafts.

Start with `bank`, whose `ItemBank` loads and saves each `BankQuestion`. `quiz_drafts` saves and publishes
quizzes that use those questions. `import_export` reads and writes question files, and `images` embeds
pictures in a question.
"""
