"""Imports a roster: a file that lists people and their classes.

Read the modules in the order of an import. `files` reads a `RosterTable`, `columns` suggests what each column
means, and `rows` validates each row as a `RosterEntry`. `matching` finds existing accounts, `comparison`
plans the changes without writing anything, and `importer` applies them.
"""
