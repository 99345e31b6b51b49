"""Sample content for tests: the demo's courses, with three students and little work."""
