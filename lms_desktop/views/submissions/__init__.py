"""Student screens for submitting work and viewing receipts and grades.

Start with `assignment_page.AssignmentPage` and its `submit_panel.SubmitPanel`. A student submits chosen files
(`file_selection`), a typed answer (`answer_editor`) or a synced folder (`workspace_panel`). `receipt` then
shows the signed proof of submission. `grades` lists the student's work in all courses.
"""
