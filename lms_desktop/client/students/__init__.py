"""How each student is doing in the courses that the user teaches. All of it is derived, never stored."""
