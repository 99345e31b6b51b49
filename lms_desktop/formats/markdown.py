"""The Markdown dialect of the viewer and the tutor: CommonMark with tables, strikethrough and formulas.

Unlike CommonMark, it leaves `2*3*4`, `__init__` and `List<String>` as they were typed.
"""

import re
from collections.abc import Sequence
from functools import cache
from html import escape
from typing import Any, Final

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock
from markdown_it.rules_core import StateCore
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token

TEX: Final = re.compile(
    r"\$\$(?P<display>[^`]{1,4000}?)\$\$"
    # Pandoc's rule, which excludes "$5 or $10". The last group also excludes PHP's "$a+$b".
    r"|\$(?P<inline>(?!\s)(?:[^$`\\]|\\.){1,1000})(?<!\s)\$(?!\d)(?:(?<=[\w}]\$)|(?![A-Za-z_{(]))"
    r"|\\\((?P<inline_parentheses>(?:[^\\]|\\[^()]){1,1000})\\\)"
    r"|\\\[(?!\w[\w ,.]*\\\])(?P<brackets>(?:[^\\]|\\[^\[\]]){1,4000})\\\]"  # but not an escaped "[1]"
    r"|(?P<environment>\\begin\{(?P<name>(?:equation|align|aligned|gather|cases|array|[pbv]?matrix)\*?)\}"
    r".{1,4000}?\\end\{(?P=name)\})",
    re.DOTALL,
)
"""A TeX formula with its delimiters. Pass a match to `read_tex`."""

_MATHML: Final = re.compile(r"<math[\s>].{1,20000}?</math>", re.DOTALL)
_OPERATOR: Final = re.compile(r"(?<=[A-Za-z0-9)\]²³])\*\*?(?=-?[A-Za-z0-9(])")
_DUNDER: Final = re.compile(r"__[a-z_]{2,30}__")
_HIDDEN_DIV: Final = re.compile(r":{3,} *(?:\{[^}]*\.)?(notes|hidden)(?![\w-])")
_INDENT: Final = re.compile(r"\n([ \t]+)")
_FORMATTING_TAG: Final = re.compile(
    r"<!--|</?(a|b|big|br|center|code|del|details|div|em|font|h[1-6]|hr|i|img|ins|kbd|li|mark|[ou]l|p|pre|s"
    r"|small|span|strong|su[bp]|summary|table|t[dhrt]|u)[\s/>]",
    re.IGNORECASE,
)


def markdown_to_html(text: str, *, is_message: bool = False, keep_line_breaks: bool = False) -> str:
    """Convert Markdown to HTML, which is not sanitised.

    Args:
        text: The Markdown source.
        is_message: The author had no preview, as with feedback or a generated answer. Line breaks and
            indentation are kept, and HTML tags other than MathML are shown literally.
        keep_line_breaks: Keep line breaks even though the text is not a message.

    Returns:
        HTML in which TeX appears as `<span class="math">`, between single or double dollar signs.
    """
    return str(_parser(is_message, is_message or keep_line_breaks).render(text))


def read_tex(match: re.Match[str]) -> str:
    """Return a match of `TEX` as `$inline$` or `$$display$$`, whichever delimiters it had."""
    group = match.lastgroup or ""
    delimiter = "$" if group.startswith("inline") else "$$"
    return f"{delimiter}{match[group].strip()}{delimiter}"


@cache
def _parser(is_message: bool, breaks: bool) -> MarkdownIt:
    parser = MarkdownIt("commonmark", {"html": not is_message, "breaks": breaks})
    parser.enable(["table", "strikethrough"])
    parser.block.ruler.before("table", "formula", _formula_block, {"alt": ["paragraph"]})
    parser.inline.ruler.before("escape", "formula", _formula)
    parser.inline.ruler.before("emphasis", "literal", _literal)
    parser.add_render_rule("formula", lambda _self, tokens, index, *_rest: tokens[index].content)
    parser.add_render_rule("html_inline", _render_tag)
    if is_message:
        parser.disable(["lheading", "reference"])  # "[1]: Halving" is a citation
        parser.inline.ruler.before("newline", "indent", _indent)
        parser.core.ruler.push("open_fence", _unlabel_open_fence)
    else:
        parser.block.ruler.before("table", "hidden_div", _hidden_div, {"alt": ["paragraph"]})
    return parser


def _match_formula(source: str, start: int, end: int) -> tuple[str, int] | None:
    """Return the HTML and the end offset of the formula at `start`, if there is one."""
    if match := TEX.match(source, start, end):
        return f'<span class="math">{escape(read_tex(match))}</span>', match.end()
    match = _MATHML.match(source, start, end)
    return (match[0], match.end()) if match else None


def _formula(state: StateInline, silent: bool) -> bool:
    if (formula := _match_formula(state.src, state.pos, state.posMax)) is None:
        return False
    if not silent:
        state.push("formula", "", 0).content = formula[0]
    state.pos = formula[1]
    return True


def _formula_block(state: StateBlock, first: int, end: int, silent: bool) -> bool:
    """Parse a formula of several lines, which could otherwise be read as list items or headings."""
    start = state.bMarks[first] + state.tShift[first]
    formula = _match_formula(state.src, start, state.eMarks[end - 1])
    if formula is None or state.is_code_block(first):
        return False
    last = first + state.src.count("\n", start, formula[1])
    if last == first or state.src[formula[1] : state.eMarks[last]].strip():
        return False
    if not silent:
        state.push("paragraph_open", "p", 1)
        inline = state.push("inline", "", 0)
        inline.content, inline.children = state.getLines(first, last + 1, state.blkIndent, False).strip(), []
        state.push("paragraph_close", "p", -1)
        state.line = last + 1
    return True


def _hidden_div(state: StateBlock, first: int, end: int, silent: bool) -> bool:
    """Parse the `::: notes` and `::: {.hidden}` blocks of Pandoc and Quarto, which may nest other divs."""
    match = _HIDDEN_DIV.match(state.src, state.bMarks[first] + state.tShift[first], state.eMarks[first])
    if match is None or state.is_code_block(first):
        return False
    if not silent:
        state.line, depth = first + 1, 1
        while depth and state.line < end:
            line = state.src[state.bMarks[state.line] : state.eMarks[state.line]].strip()
            if line.startswith(":::"):
                depth += 1 if line.strip(":") else -1
            state.line += 1
        text = escape(state.getLines(first + 1, state.line, 0, False))
        state.push("html_block", "", 0).content = f'<div hidden class="{match[1]}">{text}</div>'
    return True


def _literal(state: StateInline, silent: bool) -> bool:
    """Keep multiplication signs and Python's special names from being read as emphasis."""
    match = _OPERATOR.match(state.src, state.pos, state.posMax)
    if match and state.delimiters and not state.src[match.end()].isdigit():
        previous = state.delimiters[-1]
        if previous.marker == ord("*") and not previous.close and previous.open:
            match = None if previous.length == len(match[0]) else match  # as in "**R**andom"
    if (match := match or _DUNDER.match(state.src, state.pos, state.posMax)) is None:
        return False
    if not silent:
        state.pending += match[0]
    state.pos = match.end()
    return True


def _indent(state: StateInline, silent: bool) -> bool:
    if (match := _INDENT.match(state.src, state.pos, state.posMax)) is None:
        return False
    if not silent:
        state.push("hardbreak", "br", 0)
        state.pending += "\N{NO-BREAK SPACE}" * len(match[1].expandtabs(4))
    state.pos = match.end()
    return True


def _unlabel_open_fence(state: StateCore) -> None:
    """Drop the language of a code block that is still streaming, so that it is highlighted only once."""
    last = next((token for token in reversed(state.tokens) if token.nesting == 0), None)
    if last is not None and last.type == "fence" and not state.src.rstrip().endswith(last.markup):
        last.info = ""


def _render_tag(_renderer: Any, tokens: Sequence[Token], index: int, *_rest: Any) -> str:
    tag = tokens[index].content
    return tag if _FORMATTING_TAG.match(tag) else escape(tag)
