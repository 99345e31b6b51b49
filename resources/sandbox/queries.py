"""Runs a SQL file on the instructor's database, and prints its rows as the sqlite3 shell does."""

import re
import sqlite3
import sys
from pathlib import Path

from wit_world import call


def read_sql(path):
    data = path.read_bytes()
    try:
        text = data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
    except UnicodeError:
        text = data.decode("cp1252", "replace")
    return re.sub(r"(?m)^\.(headers?|mode|open|width)\b.*", "", text)


def statements(text):
    pending = ""
    for part in text.split(";"):
        pending += f"{part};"
        if sqlite3.complete_statement(pending):
            yield pending
            pending = ""
    yield pending


def open_database(files):
    """Open the database files or, without any, run the SQL files, those that create tables first."""
    databases = [file for file in files if file.read_bytes().startswith(b"SQLite format 3\0")]
    connection = sqlite3.connect(":memory:", isolation_level=None)
    for index, file in enumerate(databases):
        name = file.stem if index else "main"
        if index:
            connection.execute("ATTACH ':memory:' AS ?", [name])
        data = bytearray(file.read_bytes())
        data[18:20] = b"\1\1"  # leaves WAL mode, which WASI lacks
        connection.deserialize(data, name=name)
    scripts = [read_sql(file) for file in files if file.suffix.lower() == ".sql" and not databases]
    for script in sorted(scripts, key=lambda text: "create table" not in text.lower()):
        connection.executescript(script)
    return connection


def run(script, provided, setup):
    try:
        connection = open_database([Path(name) for name in sorted(provided)])
        connection.executescript(setup)
    except sqlite3.Error as error:
        print(f"The test's database could not be set up: {error}", file=sys.stderr)
        return "unsupported"
    has_query = False
    try:
        for statement in statements(read_sql(script)):
            cursor = connection.execute(statement)
            if cursor.description:
                has_query = True
                call("prompt", "|".join(column[0] for column in cursor.description) + "\n")
                for row in cursor:
                    print(*("" if value is None else value for value in row), sep="|")
    except sqlite3.Error as error:
        print(f"{type(error).__name__}: {error}", file=sys.stderr)
        # Shell commands and optional parts of SQLite
        optional = r"no such (module|function: (regexp|sqrt|pow|floor|ceil|ln|log|exp|mod|pi|sin|cos))"
        is_missing = re.match(optional, str(error).lower()) or re.search(r"(?m)^\.[a-z]+", statement)
        return "unsupported" if is_missing else "error"
    if not has_query:
        print(f"{script.name} has no SELECT statement.", file=sys.stderr)
    return "ok" if has_query else "error"
