"""The benchmark of the students' web page and its gateway."""
