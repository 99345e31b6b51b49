"""Writes the MathML of formulas that are read from other notations."""

from html import escape


class UnsupportedFormulaError(Exception):
    """A formula is incomplete or has an unknown part, so that converting it would change it."""


def node(tag: str, *children: str, **attributes: str) -> str:
    """Return an element whose `children` are markup. Empty attributes are left out."""
    written = "".join(f' {name}="{escape(value)}"' for name, value in attributes.items() if value)
    return f"<{tag}{written}>{''.join(children)}</{tag}>"


def token(tag: str, text: str, **attributes: str) -> str:
    """Return an element that holds text, such as `mi`."""
    return node(tag, escape(text, quote=False).replace("\xa0", "&#160;"), **attributes)


def row(*children: str) -> str:
    """Combine MathML elements into one: an `mrow`, unless there is exactly one element."""
    return children[0] if len(children) == 1 else node("mrow", *children)
