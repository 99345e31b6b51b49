"""Finds the rows of a SQL file's output whose presence or order SQL leaves open.

The file runs on two copies of the database. One breaks every tie by the result columns in ascending order.
The other breaks them in descending order, and scans tables backwards. Rows tie where the two disagree.

Tokens only locate the places for the extra sort terms. SQLite says what is valid there.
"""

import collections
import contextlib
import itertools
import json
import re
import sqlite3
import sys
from pathlib import Path

from wit_world import call

TOKEN = re.compile(r"""--[^\n]*|/\*.*?(?:\*/|\Z)|'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]|[\w$]+|\S""", re.DOTALL)
POSITIONS = "WITH RECURSIVE series(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM series) SELECT n FROM series"
MAX_SCANNED_ROWS = 5_000
Token = collections.namedtuple("Token", "word start depth")


def tokenize(sql):
    """Yield the tokens other than comments, with their depth in parentheses."""
    depth = 0
    for match in TOKEN.finditer(sql):
        word = match[0].upper()
        depth += (word == "(") - (word == ")")
        if not word.startswith(("--", "/*")):
            yield Token(word, match.start(), depth)


def find_outermost(sql, word, start=0):
    """Return the position of the first `word` outside parentheses, or the length of `sql`."""
    tokens = (token for token in tokenize(sql) if token.start >= start and not token.depth)
    return next((token.start for token in tokens if token.word == word), len(sql))


def compile_error(connection, sql):
    try:
        connection.execute(f"EXPLAIN {sql}").close()
    except sqlite3.Error as error:
        return str(error)
    return ""


def is_query(connection, sql):
    return not compile_error(connection, f"SELECT * FROM ({sql}\n)")


@contextlib.contextmanager
def scanning_tables(connection, query):
    """Hide small tables behind views that scan them without an index, if the query still compiles then.

    `reverse_unordered_selects` applies to these scans, but not to those of max(), GROUP BY or a window.
    """
    tables = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table'"
    views = []
    for (table,) in connection.execute(tables).fetchall():
        name = '"{}"'.format(table.replace('"', '""'))
        (count,) = connection.execute(f"SELECT count(*) FROM main.{name}").fetchone()
        view = f"CREATE TEMP VIEW {name} AS SELECT * FROM main.{name} LIMIT -1 OFFSET 0"  # never flattened
        if count <= MAX_SCANNED_ROWS and not compile_error(connection, view):
            connection.execute(view)
            if is_query(connection, query):
                views.append(name)
            else:  # it uses the rowid, for example
                connection.execute(f"DROP VIEW temp.{name}")
    yield
    for name in views:
        connection.execute(f"DROP VIEW temp.{name}")


def break_ties_at(connection, sql, position, direction):
    """Sort by all result columns, after any other sort terms, in the SELECT that ends at `position`."""
    head, tail = sql[:position], sql[position:]
    for opening in ("\nORDER BY", "\n,"):
        error = compile_error(connection, f"{head}{opening} 9999 {tail}")
        columns = re.search(r"ORDER BY term out of range - should be between 1 and (\d+)", error)
        if columns or not error:  # SQLite does not count the columns of a view that is being created
            numbers = range(1, int(columns[1]) + 1) if columns else [1]
            terms = ", ".join(f"{number} COLLATE BINARY {direction}" for number in numbers)
            return f"{head}{opening} {terms} {tail}"
    return sql


def break_ties_at_limits(connection, sql, direction):
    limits = [token.start for token in tokenize(sql) if token.word == "LIMIT"]
    for position in reversed(limits):
        sql = break_ties_at(connection, sql, position, direction)
    return sql


def select(connection, query, direction):
    """Return an iterator of the rows of a query, with its ties broken."""
    query = break_ties_at(connection, query, len(query), direction)
    return map(format_row, connection.execute(break_ties_at_limits(connection, query, direction)))


def format_row(row):
    """Round floats, whose last digits depend on the order in which they were added."""
    values = (f"{value:.12g}" if isinstance(value, float) else value for value in row)
    return "|".join("" if value is None else str(value) for value in values)


def split_groups(ascending, descending):
    """Cut two orderings of a result wherever both have had the same rows. Yield each part of both."""
    first, second = [], []
    balance = collections.Counter()
    for pair in itertools.zip_longest(ascending, descending):
        for row, part, change in zip(pair, (first, second), (1, -1), strict=True):
            if row is not None:
                part.append(row)
                balance[row] += change
                if not balance[row]:
                    del balance[row]
        if not balance:
            yield first, second
            first, second = [], []
    if balance:
        yield first, second


def to_lines(rows):
    return [line for row in rows for line in f"{row}\n".splitlines()]


def query_groups(forwards, backwards, query, first_key_only):
    """Apply the outermost LIMIT to the positions of the rows, to see the tied rows on both sides of it."""
    limit = find_outermost(query, "LIMIT")
    order_by = find_outermost(query, "ORDER")
    end = min(limit, find_outermost(query, ",", order_by)) if first_key_only else limit
    ascending = select(forwards, query[:end], "ASC")
    descending = select(backwards, query[:end], "DESC")
    positions = (position for (position,) in forwards.execute(f"{POSITIONS} {query[limit:]}"))
    return list(find_groups(ascending, descending, positions, is_sorted=order_by < limit))


def command_groups(forwards, backwards, command):
    """Run a statement such as CREATE VIEW, whose ties show in later queries. It may return rows too."""
    ascending = map(format_row, forwards.execute(break_ties_at_limits(forwards, command, "ASC")))
    descending = map(format_row, backwards.execute(break_ties_at_limits(backwards, command, "DESC")))
    return list(find_groups(ascending, descending, itertools.count(), is_sorted=False))


def find_groups(ascending, descending, positions, is_sorted):
    """Yield the fields of each `TieGroup` that has a row at one of `positions`."""
    wanted = next(positions, None)
    start = 0
    for first, second in split_groups(ascending, descending):
        if wanted is None:
            break
        kept = []
        while wanted is not None and wanted < start + len(first):
            kept.append(first[wanted - start])
            wanted = next(positions, None)
        start += len(first)
        is_listed = sorted(first) == sorted(second)
        is_count_known = len(first) == len(second)
        if kept or not is_count_known:
            rows = to_lines(first if is_listed else first + second)
            yield rows, len(to_lines(kept)), is_sorted, is_listed, is_count_known


def run(queries, script, provided, first_key_only):
    files = [Path(name) for name in sorted(provided)]
    setup = sys.stdin.read()
    forwards = queries.open_database(files)
    backwards = queries.open_database(files)
    groups = []
    forwards.executescript(setup)
    backwards.executescript(setup)
    backwards.execute("PRAGMA reverse_unordered_selects = ON")
    for statement in queries.statements(queries.read_sql(script)):
        sql = statement[: find_outermost(statement, ";")]
        if is_query(forwards, sql):
            with scanning_tables(forwards, sql), scanning_tables(backwards, sql):
                groups += query_groups(forwards, backwards, sql, first_key_only)
        else:
            groups += command_groups(forwards, backwards, statement)
    call("ties", json.dumps(groups))
    return "ok"
