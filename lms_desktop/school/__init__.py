"""The domain model: the commands of the replicated state machine, their rules and the queries.

Each package is one feature. Its modules define records, tables, rules and queries, in that order. On import
each registers its commands with `rules` and its queries with `queries`. `registry` imports them all.

The package is deterministic: it uses no Qt, sockets, clock or randomness, and reaches SQLite only through a
connection that the caller supplies.
"""
