"""A grader's annotations, reusable comments and returned files."""
