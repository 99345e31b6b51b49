"""Reads TeX with MathJax, which runs in QuickJS or, on the web page, in the browser.

The viewer, printing, the web page, speech and import checks all use `parse_tex`, so they accept the same TeX.
"""

import json
import re
import sys
from collections.abc import Callable
from functools import cache, lru_cache, partial
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.resources import resource
from lms_desktop.text.mathml import FormulaError, parse_mathml

PARSER_SCRIPTS: Final = ("mathjax/input.js", "formulas/parse.js")
_MAX_MEMORY_BYTES: Final = 200 << 20
_MAX_STACK_BYTES: Final = 6 << 20
"""The JavaScript stack limit, within the 8 MiB that quickjs-ng 0.17 gives its thread.

The default limit allows only 204 nested calls on Windows.
"""
_ESCAPE_OR_LAST_LINE_PERCENT: Final = re.compile(r"\\verb(.).*?\1|\\.|%(?!.*\n)")


def parse_tex(formula: str) -> Element:
    """Return `$inline$` or `$$display$$` TeX as MathML, in the form of `normalise_mathml`.

    A percent sign on the last line is shown. In TeX, it would hide the rest of the formula.

    Raises:
        FormulaError: It is invalid, too large or has an unknown command. Macros cannot be defined.
    """
    return parse_mathml(read_reply(_convert(formula)))


def load_function(name: str, *scripts: str, **callbacks: Callable[[str], str]) -> Callable[..., str]:
    """Start a JavaScript interpreter with MathJax's parser. It has no access to files or the network.

    Args:
        name: The global function to return. Any thread may call it; pass its result to `read_reply`.
        scripts: Further resources to run, in order.
        callbacks: Become global functions.
    """
    import quickjs  # starts a thread

    code = "\n".join(resource(script).read_text("utf-8") for script in (*PARSER_SCRIPTS, *scripts))
    function = quickjs.Function(name, code)
    function.set_memory_limit(_MAX_MEMORY_BYTES)
    function.set_max_stack_size(_MAX_STACK_BYTES)
    for callback_name, callback in callbacks.items():
        function.add_callable(callback_name, callback)
    return partial(function, run_gc=False)  # QuickJS collects garbage by itself


def read_reply(reply: str) -> str:
    """Return the XML in a JSON reply from MathJax. Raises `FormulaError` if the reply is a failure.

    `attempt` in `resources/formulas/parse.js` writes these replies.
    """
    result: dict[str, str] = json.loads(reply)
    if "xml" not in result:
        raise FormulaError(result["unknown"])
    return result["xml"]


@lru_cache(maxsize=2_000)
def _convert(formula: str) -> str:
    is_display = formula.startswith("$$")
    tex = formula[2:-2] if is_display else formula[1:-1]
    tex = _ESCAPE_OR_LAST_LINE_PERCENT.sub(lambda match: r"\%" if match[0] == "%" else match[0], tex)
    has_tag = r"\tag" in tex  # MathJax would drop it from an inline formula
    return _parser()(tex, "display" if is_display or has_tag else "inline")


@cache
def _parser() -> Callable[..., str]:
    if sys.platform == "emscripten":
        import js

        return js.texToMathml
    return load_function("texToMathml")
