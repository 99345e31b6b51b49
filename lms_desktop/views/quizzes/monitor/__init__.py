"""The staff tabs of a published quiz: live monitor, item analysis and regrading."""
