"""Reads a test that was typed for people to read: plain text, Aiken, Markdown, rich text or a Word file.

1. `sources` turns rich text and Word files into editable text, in the notation of `lines`.
2. `labels` recognises what each line starts with: a number, an option's letter or "Answer:".
3. `numbering` decides, for the whole test, which numbers start questions.
4. `structure` groups the lines into questions, answer lists and unused text. No line is dropped.
   It asks `listings` for the lines of programs, and `unlabelled` for options that have no letters.
5. `keys` finds the keys that the text states. A key that is unclear or contradicted is left to the teacher.
6. `items` builds the questions. Start with `items.read_typed_test`.

No language model is used, because it would answer the questions instead of reading their keys.
"""
