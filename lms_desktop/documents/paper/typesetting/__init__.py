"""Draws the pages of a print run. Use only in the subprocess that `printing` starts."""
