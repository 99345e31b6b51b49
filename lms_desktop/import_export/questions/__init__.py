"""Imports questions from typed tests, GIFT, Moodle XML and QTI, and exports Moodle XML and QTI 1.2.

Start with `reader.read_questions`, which recognises a file's format and calls the module for it. Each
question gives one `conversion.ConvertedItem`: the converted question with notes on what changed, or the
reason why it was skipped. `qti_scoring` derives answer keys from QTI's scoring rules.

For export, see `moodle_export.MoodleExport` and `qti_export.QtiExport`.
"""
