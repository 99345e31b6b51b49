"""Imports GIFT, Aiken, Moodle XML and QTI, and exports Moodle XML. Start at `reader` and `moodle_export`."""
