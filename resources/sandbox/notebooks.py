"""Turns a Jupyter notebook into a script. What needs IPython becomes a call to the absent `get_ipython`."""

import ast
import json
import re
import textwrap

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


def to_script(data):
    try:
        notebook = json.loads(data)
        language = notebook.get("metadata", {}).get("kernelspec", {}).get("language", "python")
        if not language.lower().startswith("python"):
            return "get_ipython()  # not a Python notebook"
        parts = []
        for cell in notebook["cells"]:
            grading = cell.get("metadata", {}).get("nbgrader", {})
            if cell["cell_type"] != "code" or (grading.get("grade") and not grading.get("solution")):
                continue  # the instructor's copy of a test cell runs instead
            code = convert_cell("".join(cell["source"]))
            # As in nbgrader, one unfinished answer does not cost the others.
            parts.append(f"try: exec({code!r})\nexcept Exception: pass" if grading else code)
    except (ValueError, LookupError, TypeError, AttributeError):
        return "get_ipython()  # the notebook is damaged"
    script, future = "\n\n".join(parts), r"(?m)^from __future__ import .*"
    return "\n".join([*re.findall(future, script), re.sub(future, "", script), ""])
