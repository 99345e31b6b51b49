"""The labels and bulk actions of a course's plan. `courses.plan` loads the plan itself."""
