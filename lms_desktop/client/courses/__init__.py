"""Client API for courses: enrolment, materials, assignments, announcements and drafts."""
