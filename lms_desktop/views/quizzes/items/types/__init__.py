"""The widgets of each question type.

A type has an `AnswerWidget` subclass, in which students answer, and a `BodyEditor` subclass, in which authors
edit the answer key. The parent package's `registry` lists them. Start with `short_answer`, the smallest
example.
"""
