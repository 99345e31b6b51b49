"""The staff page of a published quiz: live monitor, item analysis and regrading."""
