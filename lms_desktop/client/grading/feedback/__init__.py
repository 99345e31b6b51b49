"""A grader's annotations and reusable comments."""
