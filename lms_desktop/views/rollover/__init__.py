"""The administrator's Start next year page (`page`, `form`), and what teachers see of it (`course_setup`)."""
