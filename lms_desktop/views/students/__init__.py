"""The page per student, and the list of students who need attention."""
