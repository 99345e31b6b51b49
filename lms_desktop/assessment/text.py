"""The text of questions: Markdown with HTML and TeX, in which line breaks are kept."""

import re
from html import escape, unescape
from typing import Final

from lms_desktop.text.markdown import content_to_html
from lms_desktop.text.tex_text import format_script, replace_tex

_BLOCK_START: Final = re.compile(r"\A((?:\d+|[a-zA-Z]|[ivxIVX]+)(?=[.)](?: |$))|(?=>|(?:[-+*_]+|#+)(?: |$)))")
_ORDINARY: Final = re.compile(r"(?:[^\W_]|[ ,.;:?!'\"()/=%+°’“”-])*")


def is_ordinary(text: str) -> bool:
    """Return whether a text has no character that could be markup."""
    return _ORDINARY.fullmatch(text) is not None


def item_html(text: str) -> str:
    """Return unsanitised HTML. A single line such as "> 5" or "1." is never a quote or a list."""
    if is_ordinary(text):
        return f"<p>{text}</p>" if text else ""
    if "\n" not in text:
        text = _BLOCK_START.sub(r"\1\\", text)
    return content_to_html(text).strip()


def item_plain_text(text: str) -> str:
    """Return the words on one line, with formulas in Unicode and images as their descriptions."""
    html = re.sub(r'<img [^<>]*?alt="([^"]*)"[^<>]*>', r"\1", item_html(text))
    html = re.sub(
        r'(?<=<span class="math")[^<>]*>([^<]*)',
        lambda tex: ">" + escape(replace_tex(unescape(tex[1]))),
        html,
    )
    html = re.sub(
        r"<su([pb])>([^<&]*)</su\1>", lambda tag: format_script("^" if tag[1] == "p" else "_", tag[2]), html
    )
    html = re.sub(r"<br[ /]*>|</(p|div|li|t[dh]|pre|h\d)>", " ", html.replace("<sup>", "^"))
    return " ".join(unescape(re.sub(r"<[^<>]*>", "", html)).split())


def needs_rich_text(text: str) -> bool:
    """Return whether `item_plain_text` would lose meaning."""
    return re.search(r'<(img|math|pre|table|su[bp]|u|span class="math")[ >]', item_html(text)) is not None


def literal_text(text: str) -> str:
    """Return the source that displays `text` exactly."""
    if "\n" not in text and item_html(text) in (
        f"<p>{text}</p>" * ("<" not in text and "&" not in text),
        f"<p>{escape(text, quote=False)}</p>",
    ):
        return text
    text = re.sub(
        r"\[\[blank \d+\]\]|([\\`*_\[\]<>&$~|#])",
        lambda match: f"&#{ord(match[1])};" if match[1] else match[0],
        text,
    )
    if "\n" in text:
        text = re.sub(r"(?m)^[ \t]+", lambda indent: "&nbsp;" * len(indent[0].expandtabs(4)), text)
        text = re.sub(r"(?m)^(\d*|[a-zA-Z]|[ivxIVX]+)([-+=.)])", r"\1\\\2", text)
    return text


def captioned(caption: str, text: str) -> str:
    """Return Markdown for a bold plain-text caption and `text`, on one line if possible."""
    separator = "\n\n" if "\n" in text or text.startswith("<") else " "
    return f"<b>{literal_text(caption)}:</b>{separator}{text}\n\n"
