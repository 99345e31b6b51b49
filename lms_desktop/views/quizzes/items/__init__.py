"""Widgets that display and edit one quiz question, which the code calls an item.

Start with `item_view.ItemView`, in which a student answers, and `item_dialog.ItemDialog`, in which an author
edits. Each question type in `types` supplies an `answer_widget.AnswerWidget` and a `body_editor.BodyEditor`,
and `registry` maps the type to those classes.
"""
