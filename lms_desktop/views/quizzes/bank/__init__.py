"""The screens of a course's question bank, and the parts of the quiz editor that use it.

Start with `bank_page.ItemBankPage`, which lists the questions in a `browser.QuestionBrowser`. `import_export`
and `question_generation` add questions from files and from the tutor. `quiz_entries`, `settings_fields` and
`quiz_preview` are parts of the quiz editor.
"""
