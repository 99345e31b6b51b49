"""Courses with their enrolments, materials, assignments, announcements and drafts."""
