"""Showing and editing a grader's highlights, comments and pen strokes on a student's work.

Start with `annotated_view.AnnotatedView`, which adds annotations to the file viewer. `layers` paints them and
handles the pointer, `comments` shows their text, and `editor.AnnotationEditor` is the grader's toolbar.
"""
