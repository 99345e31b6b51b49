"""Converts a module from CNXML 0.7 (https://github.com/openstax/cnxml) to HTML.

The tree is changed in place, so an element that has no rule here keeps its content. Children are converted
before their parents: a rule sees CNXML above its element, and HTML below it.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from lms_desktop.i18n import _
from lms_desktop.import_export.courses.books.book import (
    BookPage,
    address,
    resolve_url,
)
from lms_desktop.import_export.courses.parsing import url_path
from lms_desktop.import_export.courses.source_roles import (
    named_role,
)
from lms_desktop.import_export.courses.staff_only import (
    STAFF_ONLY,
    is_teacher_note,
    public_text,
)
from lms_desktop.import_export.courses.trees import (
    classes,
    dedent,
    detach,
    is_blank,
    new_element,
    prepend,
    text_of,
)
from lms_desktop.import_export.questions.xml_tree import Element
from lms_desktop.text.content_roles import ContentRole, read_role, role_attributes

_TAGS: Final = {
    **{tag: tag for tag in ("sub", "sup", "thead", "tbody", "tfoot", "span", "cite")},
    **{tag: tag for tag in ("iframe", "audio", "video", "object")},
    **dict.fromkeys(("note", "rule", "quote"), "blockquote"),
    **dict.fromkeys(("foreign", "cite-title"), "i"),
    **dict.fromkeys(("tgroup", "entrytbl"), "table"),
    **dict.fromkeys(("flash", "java-applet", "labview"), "object"),
    "caption": "figcaption",
    "item": "li",
    "meaning": "dd",
    "preformat": "pre",
    "row": "tr",
}
_ROLE_TAGS: Final = ("definition", "example", "exercise", "solution")
_EFFECTS: Final = {"bold": "b", "underline": "u", "normal": "span", "smallcaps": "span"}
_NUMBER_STYLES: Final = {"lower-alpha": "a", "upper-alpha": "A", "lower-roman": "i", "upper-roman": "I"}


class CrossReferences(NamedTuple):
    """What a module needs to know about the rest of its book. CNXML leaves numbering to the publisher.

    Attributes:
        numbers: Such as "Figure 2.3", by address.
        titles: Of modules and their parts, by address.
        linked: The addresses that links lead to.
    """

    numbers: Mapping[str, str]
    titles: Mapping[str, str]
    linked: Collection[str]


def module_file(module: str) -> str:
    return f"modules/{module}/index.cnxml"


def link_target(link: Element, member: str) -> str:
    """Return the URL or address of a link in the module whose file is `member`."""
    if url := link.get("url") or link.get("resource") or link.get("src"):
        return resolve_url(url, member)
    document = link.get("document")
    return address(module_file(document) if document else member, link.get("target-id", ""))


def is_in_example(element: Element) -> bool:
    """Return whether the nearest box around an element is a worked example, rather than a task."""
    for box in element.iterancestors("example", "note"):
        if box.tag == "example" or classes(box):
            return box.tag == "example" or "worked-example" in classes(box)
    return False


def mark_private(document: Element) -> None:
    """Mark the solutions and teachers' notes in a module as `STAFF_ONLY`."""
    for element in document.iterdescendants("*"):
        is_solution = element.tag in ("solution", "commentary") or "solution" in classes(element)
        if (is_solution and not is_in_example(element)) or is_teacher_note(element):
            element.set(STAFF_ONLY, "")


def _mark_roles(document: Element) -> None:
    for element in document.iter("note", "section", "rule", *_ROLE_TAGS):
        if element.tag == "exercise" and is_in_example(element):  # only states the example's problem
            continue
        names = {element.tag} if element.tag in _ROLE_TAGS else {element.get("type", ""), *classes(element)}
        role = named_role(names)
        groups_exercises = role is ContentRole.EXERCISE and element.find(".//exercise") is not None
        if role and not groups_exercises:
            terms = element.findall("term") or element.findall(".//term")
            element.attrib.update(role_attributes(role, map(public_text, terms)))


def remove_online_exercises(page: BookPage) -> None:
    """Remove the placeholders of exercises that exist only on OpenStax's website, and note how many.

    A box or section that contained nothing else is removed too.
    """
    links = [link for link in page.body.iter("link") if "os-embed" in classes(link) and is_blank(link)]
    for link in links:
        outermost = link
        for parent in link.iterancestors():
            content = parent.xpath("*[not(self::title or self::label)] | text()[normalize-space()]")
            if len(content) > 1 or parent.tag not in ("para", "problem", "exercise", "note", "section"):
                break
            outermost = parent
        detach(outermost)
    if links:
        note = _("Exercises left out because they are only on OpenStax's website: {count}.")
        page.notes.append(note.format(count=len(links)))


class ModuleConverter:
    """Converts one page's body from CNXML to HTML, in place. Call `mark_private` on the body first."""

    def __init__(self, page: BookPage, references: CrossReferences) -> None:
        self._page = page
        self._member = url_path(page.key)
        self._references = references
        self._rules: dict[str, Callable[[Element], str]] = {
            "code": _code,
            "download": self._link,
            "emphasis": lambda element: _EFFECTS.get(element.get("effect", "bold"), "i"),
            "entry": _entry,
            "equation": _equation,
            "glossary": _glossary,
            "image": _image,
            "label": _label,
            "link": self._link,
            "list": _list,
            "media": lambda element: "div" if element.get("display") == "block" else "span",
            "newline": lambda _element: "br",
            "space": _space,
            "term": lambda element: "span" if "no-emphasis" in classes(element) else "b",
            "tgroup": _table_group,
            "title": _title,
        }

    def convert(self) -> None:
        root = self._page.body
        print_copies = "//media[*[not(@for='pdf')]]/*[@for='pdf']"
        for unused in root.xpath(f"title | metadata/*[not(self::abstract)] | //param | {print_copies}"):
            detach(unused)
        for solution in root.xpath(f"(//solution | //commentary)[@{STAFF_ONLY}]"):
            solution.set(STAFF_ONLY, self._references.numbers.get(self._address(solution.getparent()), ""))
        if is_teacher_note(root):
            self._page.staff_only_reason = _("Staff only: the book marks it as being for teachers.")
        self._move_footnotes()
        _mark_roles(root)
        for element in reversed(root.xpath("//*[not(ancestor-or-self::math)]")):
            self._convert(element)

    def _address(self, element: Element) -> str:
        return address(self._member, element.get("id", ""))

    def _move_footnotes(self) -> None:
        root = self._page.body
        for number, footnote in enumerate(list(root.iter("footnote")), 1):
            private = footnote.xpath(f"ancestor::*[@{STAFF_ONLY}]")
            footnote.addprevious(new_element("sup", f"[{number}]"))
            detach(footnote)
            prepend(footnote, new_element("span", f"[{number}] "))
            (private[0] if private else root).append(footnote)

    def _convert(self, element: Element) -> None:
        rule = self._rules.get(element.tag)
        tag = rule(element) if rule else _TAGS.get(element.tag, "div")
        if read_role(element.attrib):
            tag = "div"
        if element.tag in ("quote", "note") and element.get("display") == "inline":
            tag = "q" if element.tag == "quote" else "span"
        if element.get("id"):
            self._show_number(element)
            element.set("id", self._address(element))
        if source := element.get("src"):
            element.set("src", resolve_url(source, self._member))
        element.attrib.pop("class", None)
        element.tag = tag

    def _show_number(self, element: Element) -> None:
        target = self._address(element)
        number = self._references.numbers.get(target)
        if not number or (element.tag == "equation" and target not in self._references.linked):
            return
        titles = element.findall("dt") + element.findall("figcaption")
        if titles:
            prepend(titles[0], new_element("b", f"{number} "))
        elif element.tag == "figure":
            element.append(new_element("dt", number))
        else:
            prepend(element, new_element("dt", number))

    def _link(self, link: Element) -> str:
        target = link_target(link, self._member)
        link.set("href", target)
        if is_blank(link):
            references = self._references
            link.text = references.numbers.get(target) or references.titles.get(target) or link.get("url")
        if is_blank(link):
            link.text = "[…]"
            self._page.notes.append(_("A reference to something that is not in the book is shown as […]."))
        return "a"


def _title(title: Element) -> str:
    if title.getparent().tag != "section":
        return "dt"
    depth = len(list(title.iterancestors("section")))
    return f"h{min(depth + 1, 6)}"


def _label(label: Element) -> str:
    label.tail = f" {label.tail or ''}"
    return "b"


def _space(space: Element) -> str:
    space.text = "____" if space.get("effect") == "underline" else "\N{NO-BREAK SPACE}"
    return "span"


def _code(code: Element) -> str:
    has_lines = "\n" in "".join(code.itertext()).strip()
    display = code.get("display", "block" if has_lines else "inline")
    if display != "block":
        return "code"
    dedent(code)
    return "pre"


def _equation(equation: Element) -> str:
    formulas = equation.findall("math")
    if len(formulas) == 1 and text_of(formulas[0]) == text_of(equation):
        formulas[0].set("display", "block")
    return "div"


def _glossary(glossary: Element) -> str:
    prepend(glossary, new_element("hr"))
    return "div"


def _image(image: Element) -> str:
    image.set("alt", image.getparent().get("alt", ""))
    return "img"


def _list(element: Element) -> str:
    if element.get("list-type", element.get("type")) != "enumerated":
        return "ul"
    element.set("type", _NUMBER_STYLES.get(element.get("number-style"), "1"))
    element.set("start", element.get("start-value", "1"))
    return "ol"


def _table_group(group: Element) -> str:
    for declaration in group.xpath("div | */div"):  # formerly colspec and spanspec
        if is_blank(declaration):
            detach(declaration)
    group.extend(group.findall("tfoot"))  # CALS puts it before the body
    return "table"


def _entry(entry: Element) -> str:
    """Convert a cell of the CALS table model, in which a span names its first and last columns."""
    group = next(entry.iterancestors("tgroup", "entrytbl"), entry)
    span = next(iter(group.xpath("spanspec[@spanname = $name]", name=entry.get("spanname", ""))), entry)
    columns = {}
    number = 0
    for column in group.iterfind("colspec") if span.get("namest") else ():
        number = int(column.get("colnum") or number + 1)
        columns[column.get("colname", "")] = number
    if span.get("namest") in columns and span.get("nameend") in columns:
        entry.set("colspan", str(columns[span.get("nameend")] - columns[span.get("namest")] + 1))
    entry.set("rowspan", str(int(entry.get("morerows") or 0) + 1))
    return "th" if entry.xpath("../parent::thead") else "td"
