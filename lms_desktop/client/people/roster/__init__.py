"""Imports a roster: a file that lists people and their classes.

Read the modules in the order of an import. `files` reads a `RosterTable`, with the help of `oneroster`.
`columns` suggests what each column means, and `rows` validates each row as a `RosterEntry`. `matching` finds
existing accounts, `comparison` plans the changes to one school year's classes (`year_classes`) without
writing anything, and `importer` applies them. `groups` reports the effect on courses' groups.
"""
