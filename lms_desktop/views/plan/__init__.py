"""The course plan: the ordered list of a course's sections, materials, assignments and quizzes.

Start with `page.PlanPage`. It shows a `plan_list.PlanList` of `rows.PlanRow` widgets, and
`actions.PlanActions` carries out the instructor's commands. `material_page` displays a material, and
`page_editor` edits a text page.

Items are identified by their plan ID, which stays the same when an item is published or unpublished.
"""
