"""The staff's screens for a published quiz: live monitoring, item analysis and grading.

`views.coursework.quiz_results` builds its tabs from `live_quiz`, `questions` and `published_questions`.
`quiz_answers` and `script_answers` show one student's answers on the grading page.

For a quiz on paper, `unclear_marks` and `written_answers` step through crops: the parts of scanned pages that
hold one answer.
"""
