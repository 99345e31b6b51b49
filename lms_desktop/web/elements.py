"""The element trees that screens return and `resources/web/render.js` displays.

Text only ever becomes text nodes, so nothing needs escaping. IDs are passed as strings, because JavaScript
rounds integers above 2**53. Besides HTML's attributes, an element may have these:

    part    A call that returns its content. It is repeated at each event listed in `refresh`.
    action  A call that returns an `Effect`, made by a click, by submitting a form or by choosing files.
    input   A call that receives the field's `text` after each edit.
    file    Bytes and a media type, for `resources/web/viewer.js`.

A screen opens at its element with `data-target`, if any. A `details` element with `data-collapses` closes
after an action inside it. A form with `data-locks` is read-only during its action, which would clear whatever
was typed meanwhile.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from msgspec import Struct, field

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import absolute_dates
from lms_desktop.i18n import _
from lms_desktop.school.limits import COURSE_COLOURS

STORED_COPY: Final = "stored-copy"
"""The attribute that `storable` sets and `screen_cache.take_copy` removes."""


class Element(Struct):
    """An HTML, SVG or MathML element."""

    tag: str
    attrs: dict[str, Any]
    children: list[Element | str]

    def walk(self) -> Iterator[Element]:
        """Yield this element and its descendants in document order."""
        yield self
        for child in self.children:
            if isinstance(child, Element):
                yield from child.walk()

    @property
    def text(self) -> str:
        return "".join(child if isinstance(child, str) else child.text for child in self.children)


class Effect(Struct):
    """What the page does after an action, besides refreshing itself.

    Attributes:
        go: A link to follow.
        fields: New values for text fields, by element ID.
        download: The name and content of a file to save.
        refresh: The event whose parts are loaded again. The default is the whole screen's.
    """

    message: str = ""
    go: str = ""
    fields: dict[str, str] = field(default_factory=dict)
    download: tuple[str, bytes] | None = None
    refresh: str = "changed"


type Content = Element | str | bool | Iterable[Content] | None
"""Nested children. Booleans, None and "" are left out, so `condition and element` works."""


def h(selector: str, /, *content: Content, **attrs: object) -> Element:
    """Build an element as hyperscript does: `h("p.muted", "Text", aria_live="polite")`."""
    tag, *classes = filter(None, selector.split("."))
    values = {"class": " ".join(classes) or None} | attrs
    kept = {k.replace("_", "-"): v for k, v in values.items() if v is not None and v is not False}
    return Element(tag, kept, list(_flatten(content)))


def _flatten(content: Content) -> Iterator[Element | str]:
    if not content or content is True:
        return
    if isinstance(content, Element | str):
        yield content
    else:
        for child in content:
            yield from _flatten(child)


def call(name: str, /, **args: object) -> dict[str, object]:
    """Describe a call of a screen's function, such as "files.save". Integers arrive as strings."""
    return {"name": name, "args": {k: str(v) if type(v) is int else v for k, v in args.items()}}


def part(name: str, /, *refresh: str, **args: object) -> Element:
    """Return a placeholder that the page fills by calling the function `name` with `args`.

    The call is repeated on each event in `refresh`, even while the surrounding screen cannot be reloaded.
    """
    return h("div.part", part=call(name, **args) | {"refresh": refresh})


def lasting(placeholder: Element, key: object) -> Element:
    """Make a `part` update in place when its arguments change, so that its fields keep the focus."""
    placeholder.attrs["id"] = f"{placeholder.attrs['part']['name']}/{key}"
    return placeholder


def seen_marker(name: str, /, *, version: object = "", **args: object) -> Element:
    """Return a hidden `part` that calls `name` once, as soon as the tab is visible and has the focus.

    It is called again when `version`, which identifies what was seen, changes.
    """
    marker = part(name, **args)
    marker.attrs["data-when-active"] = True
    return h("div", marker, hidden=True, id=f"{name}{version}")


def storable(element: Element | None) -> Element | None:
    """Mark an element as safe to store on the device for offline use, and return it.

    The element must contain no grade, feedback, message or report card.
    """
    if element is not None:
        element.attrs[STORED_COPY] = True
    return element


def storable_with_dates(
    build: Callable[[], Element], build_copy: Callable[[], Element] | None = None
) -> Element:
    """Build an element with relative dates, such as "tomorrow", and mark it as safe to store.

    The copy that is stored on the device is built with absolute dates, as it may be read on another day.

    Args:
        build_copy: Builds the copy, if that must leave something out.
    """
    element = build()
    with absolute_dates():
        element.attrs[STORED_COPY] = (build_copy or build)()
    return element


def link(*route: object) -> str:
    """Return the address of a screen in `screens.shell.ROUTES`."""
    return "/".join(("#", *map(str, route)))


def joined(*phrases: str) -> str:
    return " · ".join(filter(None, phrases))


def icon(name: str) -> Element:
    return h("span.icon", data_icon=name, aria_hidden="true")


def course_class(course: int, colour: int | None) -> str:
    """Return the CSS class of a course's colour."""
    return f"course{course % COURSE_COLOURS if colour is None else colour}"


def screen(
    title: str, *content: Content, subtitle: str = "", back: str = "", course: int = 0, tools: Content = None
) -> Element:
    """Build a screen. `back` is where its Back button leads if the screen was opened directly.

    Its content follows the direction of `course`, or else of the interface. `tools` end the header's line.
    """
    button = back and h("a.icon-button", icon("back"), href=back, aria_label=_("Back"), data_back=True)
    heading = h("div", h("h1", title, tabindex=-1, dir="auto"), subtitle and h("p.muted", subtitle))
    header = h("header", button, heading, tools and h("div.tools", tools))
    return h("div.screen", header, content, data_course=str(course) if course else None)


def card(title: str, *content: Content, **attrs: object) -> Element:
    return h("section.card", title and h("h2", title), content, **attrs)


def pill(text: str, tone: str = "") -> Element:
    return h(f"span.pill.{tone}", text[:1].upper() + text[1:])


def banner(text: str, tone: str = "accent") -> Element | None:
    """Build a notice, or nothing if `text` is empty."""
    symbol = {"accent": "info", "success": "check-circle"}.get(tone, "alert")
    return h(f"p.banner.{tone}", icon(symbol), h("span", text)) if text else None


def button(text: str, action: dict[str, object], symbol: str = "", kind: str = "") -> Element:
    return h(f"button.button.{kind}", symbol and icon(symbol), text, type="button", action=action)


def jump_button(text: str, target: str, kind: str) -> Element:
    """Build a button that scrolls to the element whose ID is `target`."""
    return h(f"button.button.{kind}", text, type="button", data_jump=target)


def link_button(text: str, href: str, symbol: str = "", kind: str = "") -> Element:
    return h(f"a.button.{kind}", symbol and icon(symbol), text, href=href)


def row(title: str, detail: str, href: str, symbol: str, *badges: Content, colour: str = "") -> Element:
    """Build an entry for `rows`. It is a link unless `href` is empty."""
    text = h("span.label", h("strong", title), detail and h("span.muted", detail))
    content = h(f"span.avatar.{colour}", icon(symbol)), h("span.body", text, h("span.badges", badges))
    return h("li", h("a.row" if href else "div.row", content, href=href or None))


def rows(title: str, entries: Iterable[Element]) -> Element | None:
    """Build a list under an optional heading, or nothing if it is empty."""
    listed = h("ul.rows", entries)
    return h("section.group", title and h("h2", title), listed) if listed.children else None


def facts(pairs: Iterable[tuple[str, str]]) -> Element:
    return h("dl.facts", (h("div", h("dt", name), h("dd", value)) for name, value in pairs if value))


def empty(symbol: str, text: str) -> Element:
    return h("div.empty", icon(symbol), h("p", text))


def disclosure(summary: str, *content: Content) -> Element:
    return h("details", h("summary", summary), h("div.stack", content))


def text_field(label: str, name: str, autosave: str, value: str, /, **attrs: object) -> Element:
    """Build a text area that is autosaved on the device under the name `autosave`.

    That name is also the element's ID. `value` is only the initial text.
    """
    attrs = {"input": call("shell.save_autosave", name=autosave)} | attrs
    area = h("textarea", id=autosave, name=name, value=value, dir="auto", **attrs)
    return h("label.field", h("span", label), area)


def not_found_error() -> InvalidInputError:
    """Build the error for an address that names nothing that the student can see."""
    return InvalidInputError(
        _("This item is not available."), hint=_("It may have been moved or unpublished.")
    )
