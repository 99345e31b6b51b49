"""The stored tests of programming assignments.

`code_tests` declares two record types: `StaffCodeTests` has every test and the model solution, and
`VisibleCodeTests` has the tests that students may see. The `sandbox` package runs the tests.
"""
