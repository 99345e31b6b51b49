"""Runs Jupyter notebooks as plain Python. What needs IPython becomes a call to the absent `get_ipython`."""

import ast
import json
import re
import sys
import textwrap
from pathlib import Path

from wit_world import call

HARMLESS = (
    r"%(matplotlib|(re)?load_ext|autoreload|config|timeit|whos?|pwd|ls)\b.*|%%time|[%!](pip3?|conda) .*"
    r"|\?+[\w.]+|[\w.]+\?+"
)


def convert_line(line):
    code = line.strip()
    if re.fullmatch(HARMLESS, code):
        return line.replace(code, "pass")
    if code.startswith("%time "):
        return line.replace(code, code.removeprefix("%time").strip())
    if match := re.fullmatch(r"%run (?:-i )?(\S+\.py)", code):
        return line.replace(code, f"exec(open({match[1]!r}).read())")
    if re.match(r"(\w+ *= *)?[%!][a-zA-Z.]", code):
        return line.replace(code, f"get_ipython()  # {code}")
    return line


def convert_cell(source):
    first, _newline, rest = source.lstrip().partition("\n")
    if match := re.fullmatch(r"%%(?:write)?file +(\S+)\s*", first):
        return f"__import__('pathlib').Path({match[1]!r}).write_text({rest!r})"
    if re.match(r"%%(html|markdown|latex|timeit)", first):
        return ""
    if first.startswith("%%") and first.strip() != "%%time":
        return f"get_ipython()  # {first}"
    try:
        ast.parse(source)
    except SyntaxError:
        return "\n".join(map(convert_line, textwrap.dedent(source).split("\n")))
    return "get_ipython()  # await" if re.search(r"(?m)^(\w+ = )?await ", source) else source


def read_cells(data):
    """Return the code and the nbgrader metadata of each code cell."""
    try:
        notebook = json.loads(data)
        language = notebook.get("metadata", {}).get("kernelspec", {}).get("language", "python")
        if not language.lower().startswith("python"):
            return [("get_ipython()  # not a Python notebook", {})]
        return [
            (convert_cell("".join(cell["source"])), dict(cell.get("metadata", {}).get("nbgrader", {})))
            for cell in notebook["cells"]
            if cell["cell_type"] == "code"
        ]
    except ValueError, LookupError, TypeError, AttributeError:
        return [("get_ipython()  # the notebook is damaged", {})]


def run_notebook(name, before=None, after=None, occurrence=1, replace=None):
    """Run a notebook's cells in the calling test's namespace. As in nbgrader, an error ends only its cell.

    Args:
        name: The file's name without its suffix. A script of that name will do too.
        before: The cell to stop at, by its nbgrader ID or else by its first `assert` line.
        after: The last cell to run, likewise.
        occurrence: Which one, if several cells have that line.
        replace: The code to run instead of some cells, by nbgrader ID.
    """
    namespace, path = sys._getframe(1).f_globals, Path(f"{name}.ipynb")
    cells = (
        read_cells(path.read_bytes())
        if path.exists()
        else [(path.with_suffix(".py").read_text("utf-8-sig", "replace"), {})]
    )
    # As on import, the student's own `if __name__ == "__main__"` tests do not run.
    test_name, namespace["__name__"] = namespace["__name__"], "__notebook__"
    sys.modules["__notebook__"] = sys.modules[test_name]
    for number, (code, grading) in enumerate(cells, 1):
        key = grading.get("grade_id") or "".join(re.findall(r"(?m)^assert\b.*", code)[:1])
        occurrence -= path.exists() and key in (before, after)
        if before and not occurrence:
            break
        try:
            tree = ast.parse((replace or {}).get(key, code))
            if not occurrence:  # the test repeats them, and they can have side effects
                tree.body = [node for node in tree.body if not isinstance(node, ast.Assert)]
            exec(compile(tree, f"code cell {number}", "exec"), namespace)
        except (Exception, SystemExit) as error:
            print(f"Code cell {number}: {type(error).__name__}: {error}")
        if not occurrence:
            break
    if after and occurrence:  # the missing cell may have prepared the test's values
        call("different", f"No cell has the line: {after[:200]}\n")
    namespace["__name__"] = test_name


def to_script(data):
    parts = [
        f"try: exec({code!r})\nexcept Exception: pass" if grading else code
        for code, grading in read_cells(data)
        if grading.get("solution") or not grading.get("grade")
    ]
    script, future = "\n\n".join(parts), r"(?m)^from __future__ import .*"
    return "\n".join([*re.findall(future, script), re.sub(future, "", script), ""])
