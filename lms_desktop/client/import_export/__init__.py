"""Imports and exports whole courses.

The file formats are in `lms_desktop.import_export`. This package moves their contents into and out of a
school. Start with `reading`, which parses an export in a subprocess and returns a `CheckedCourse`. `importer`
writes the result into a course, and `exporter` writes a course as a Common Cartridge.
"""
