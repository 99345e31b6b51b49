"""Reads algebraic expressions in school notation and compares them. Input is never run as code.

Start with `parser.parse_expression`, which turns text such as `3(x + 1)²` into an `expressions.Expression`
tree. `comparison.matches` tests whether two trees are equivalent, and `simplification.is_simplified` whether
a response is simplified as far as the answer key.
"""
