"""The domain model: the commands of the replicated state machine, their rules and the queries.

A command is a signed request for a change. Its rule is the function that either rejects the command or
applies it to the SQLite tables. In a command's docstring, parentheses say who may send it, as in "(course
staff)".

Each subpackage is one feature. Its modules define records, tables, rules and queries, in that order. On
import each registers its commands with `rules` and its queries with `queries`. `registry` imports them all.

The package is deterministic: it uses no Qt, sockets, clock or randomness, and reaches SQLite only through a
connection that the caller supplies.

Start with `schema.Command` and `rules.apply_command`, then read `people.appearance`, a complete feature in
one short module. `records` stores the encrypted data that needs no command of its own.
"""
