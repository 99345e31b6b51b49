"""Makes the copy of a Word document or a presentation that students get, without its hidden content.

A preview's copy (see `package`) is only drawn, so it may lose links and keep unused pictures. This one is
opened in Office and can be unzipped. It therefore keeps all that is visible, and has no part that only
removed content used. See ECMA-376 part 2 for parts and relationships.
"""

import io
import posixpath
import zipfile
from collections.abc import Callable, Iterable, Iterator
from typing import Final
from urllib.parse import unquote

from lxml import etree

from lms_desktop.documents.office.conversion import CLEANED_FORMATS
from lms_desktop.documents.office.package import Element, OfficePackage, attribute, local_name

_TRUE: Final = ("1", "true", "on")
_FALSE: Final = ("0", "false", "off")
_CONTENT_TYPES: Final = "[content_types].xml"
_PRIVATE_RELATIONSHIPS: Final = frozenset(
    {
        *("notesSlide", "comments", "commentsExtended", "commentsExtensible", "commentsIds"),
        *("commentAuthors", "authors", "people", "changesInfo", "revisionInfo", "documenttasks"),
        "thumbnail",  # It may show a hidden slide or hidden text.
    }
)
_CONTENT: Final = ("t", "delText", "sym", "blip", "imagedata", "graphicData", "footnoteReference")
_EMBEDDINGS: Final = ("package", "oleObject")
_TEMPLATES: Final = ("sldLayout", "sldMaster", "notesMaster", "handoutMaster")


class StudentCopy(OfficePackage):
    """A .docx or .pptx file without notes, comments, hidden slides, hidden text or tracked deletions.

    `hidden` lists the kinds that it had. Files of other formats are not changed.

    Attributes:
        is_clean: False if an embedded object has hidden content. Removing it would remove what it shows.
    """

    def __init__(self, data: bytes) -> None:
        super().__init__(data, keeps_hidden=True)
        self._changed: set[Element] = set()  # the roots of the parts to write anew
        self.is_clean = True
        if self.format not in CLEANED_FORMATS:
            return
        used = {name: _relationship_ids(root) for name, root in self._parts.items()}
        if self.format == "docx":
            self._remove_hidden_text()
        else:
            self._remove_hidden_slides()
            self._report_notes()
            self._remove_hidden_shapes()
        if self.find_all("comment", "cm"):
            self.hidden.add("comments")
        self._delete(self.find_all("commentReference", "commentRangeStart", "commentRangeEnd"))
        self._delete(self.find_all("HeadingPairs", "TitlesOfParts"))  # They list hidden slides' titles too.
        self._unlink(lambda part, link: _type(link) in _PRIVATE_RELATIONSHIPS)
        unused = {name: ids - _relationship_ids(self._parts[name]) for name, ids in used.items()}
        self._add_diagram_drawings(unused)
        self._unlink(lambda part, link: link.get("Id") in unused.get(part, ()))
        self._remove_embedded_data()

    def to_bytes(self) -> bytes:
        """Return the document, with only the parts that it still refers to."""
        kept = self._reachable_parts()
        overrides = self.find_all("Override")
        self._delete(entry for entry in overrides if _normalise(entry.get("PartName", "")) not in kept)
        output = io.BytesIO()
        with zipfile.ZipFile(output, "w") as archive:
            for name in dict.fromkeys(self._zip.namelist()):
                if _normalise(name) not in kept:
                    continue
                root = self._parts.get(name)
                if root in self._changed:
                    content = etree.tostring(root, encoding="UTF-8", xml_declaration=True, standalone=True)
                else:
                    content = self._zip.read(name)
                method = self._zip.getinfo(name).compress_type
                archive.writestr(zipfile.ZipInfo(name), content, method)
        return output.getvalue()

    def _delete(self, elements: Iterable[Element], kind: str = "") -> None:
        """Remove elements, and report `kind` if they have any text or picture."""
        for element in list(elements):
            if kind and _has_content(element):
                self.hidden.add(kind)
            if (parent := element.getparent()) is not None:
                self._changed.add(parent.getroottree().getroot())
                parent.remove(element)

    # --- Word ---

    def _remove_hidden_text(self) -> None:
        notes = self._note_references()
        for run in self.find_all("r"):
            vanish = self.run_property(run, "vanish")
            if vanish is not None and attribute(vanish, "val") not in _FALSE:
                self._empty_run(run)
        for change in self.find_all("del", "moveFrom"):
            if _parent_name(change) in ("rPr", "trPr", "ctrlPr"):  # It only marks its parent.
                continue
            for child in list(change):
                if local_name(child) == "r":
                    self._empty_run(child)
                else:
                    self._delete([child], "text")
            if not len(change):
                self._delete([change])
        self._remove_hidden_shapes()
        orphans = notes - self._note_references()
        for note in self.find_all("footnote", "endnote"):
            if (local_name(note), attribute(note, "id")) in orphans:
                self._delete([note], "text")

    def _empty_run(self, run: Element) -> None:
        """Remove a run, except a field's delimiter, without which Word would misread the text after it."""
        parent = run.getparent()
        self._delete((child for child in run if local_name(child) not in ("rPr", "fldChar")), "text")
        if run.find("{*}fldChar") is None:
            self._delete([run])
        if local_name(parent) in ("hyperlink", "fldSimple") and parent.find(".//{*}r") is None:
            self._delete([parent])

    def _note_references(self) -> set[tuple[str, str]]:
        return {
            (local_name(reference).removesuffix("Reference"), attribute(reference, "id"))
            for reference in self.find_all("footnoteReference", "endnoteReference")
        }

    # --- PowerPoint ---

    def _remove_hidden_slides(self) -> None:
        slides = {_normalise(name) for name, root in self._parts.items() if _is_hidden_slide(root)}
        if not slides:
            return
        self.hidden.add("slides")
        listed = {entry.get("id") for entry in self.main.iterfind("{*}sldIdLst/{*}sldId")}
        self._unlink(lambda part, link: _target(part, link) in slides)
        removed = listed - {entry.get("id") for entry in self.main.iterfind("{*}sldIdLst/{*}sldId")}
        self._delete(
            entry for entry in self.main.iter("{*}sldId") if entry.get("id") in removed
        )  # in sections
        for zoom in self.find_all("sldZmObj"):  # A slide zoom has a picture of its slide.
            if zoom.get("sldId") in removed:
                self._delete(zoom.iterancestors("{*}AlternateContent"))

    def _report_notes(self) -> None:
        for notes in self.find_all("notes"):
            for shape in notes.iter("{*}sp", "{*}pic", "{*}graphicFrame"):
                is_typed = attribute(shape.find(".//{*}ph"), "type", "body") == "body"  # not a number or date
                if is_typed and _has_content(shape):
                    self.hidden.add("notes")

    # --- Both ---

    def _remove_hidden_shapes(self) -> None:
        for properties in self.find_all("cNvPr", "docPr"):
            root = properties.getroottree().getroot()
            if properties.get("hidden") not in _TRUE or local_name(root) in _TEMPLATES:
                continue
            shape = _whole_shape(properties)
            ids = {inner.get("id") for inner in shape.iter("{*}cNvPr")}
            self._delete([shape], "text")
            # PowerPoint rejects a slide whose animations name a shape that it lacks.
            if any(target.get("spid") in ids for target in root.iterfind(".//{*}timing//*[@spid]")):
                self._delete(root.iter("{*}timing"))
        legacy = (shape for picture in self.find_all("pict") for shape in picture.iterdescendants("*"))
        self._delete((shape for shape in legacy if "visibility:hidden" in shape.get("style", "")), "text")

    def _remove_embedded_data(self) -> None:
        """Remove the workbooks that have more than their charts. A chart keeps the values that it draws."""
        kept = self._reachable_parts()
        names = {_normalise(name): name for name in self._zip.namelist()}
        workbooks = []
        for part, link in self._relationships():
            name = names.get(_target(part, link))
            if _type(link) not in _EMBEDDINGS or name is None or _normalise(part) not in kept:
                continue
            from lms_desktop.documents.office.embedded import has_unshown_content  # openpyxl loads slowly.

            is_chart = part in self._parts and local_name(self._parts[part]) == "chartSpace"
            ranges = [formula.text or "" for formula in self._parts[part].iter("{*}f")] if is_chart else []
            if has_unshown_content(self._zip.read(name), ranges):
                self.hidden.add("embedded")
                if is_chart:
                    workbooks.append(link)
                else:
                    self.is_clean = False
        self._unlink(lambda part, link: link in workbooks)

    def _add_diagram_drawings(self, unused: dict[str, set[str]]) -> None:
        """Add the drawings of removed SmartArt, which only the diagram's own data refers to."""
        for part, ids in unused.items():
            if ids:
                data = [root for key, root in self._related(part).items() if key in ids]
                ids.update(link.get("relId") for root in data for link in root.iter("{*}dataModelExt"))

    def _relationships(self) -> Iterator[tuple[str, Element]]:
        """Yield each relationship with the name of its part, which is "" for the package itself."""
        for name, root in self._parts.items():
            if name.lower().endswith(".rels"):
                folder, file = posixpath.split(name)
                part = posixpath.join(posixpath.dirname(folder), file[: -len(".rels")])
                yield from ((part, link) for link in list(root))

    def _unlink(self, matches: Callable[[str, Element], bool]) -> None:
        """Remove the matching relationships, and the elements that use them."""
        for part, link in self._relationships():
            if not matches(part, link):
                continue
            self._delete([link])
            users = self._parts[part].iter("*") if part in self._parts else ()
            for user in [user for user in users if link.get("Id") in _own_relationship_ids(user)]:
                is_extension = _parent_name(user) == "ext"
                self._delete([user.getparent() if is_extension else user])

    def _reachable_parts(self) -> set[str]:
        targets: dict[str, list[str]] = {}
        for part, link in self._relationships():
            if link.get("TargetMode") != "External":
                targets.setdefault(_normalise(part), []).append(_target(part, link))
        parts = {""}
        pending = [""]
        while pending:
            new = set(targets.get(pending.pop(), ())) - parts
            parts |= new
            pending += new
        lists = {
            posixpath.join(folder, "_rels", f"{file}.rels") for folder, file in map(posixpath.split, parts)
        }
        return {_CONTENT_TYPES, *parts, *lists}


def _normalise(name: str) -> str:
    """Return a part's name in a form for comparison. Part names are URIs, and ignore case."""
    return unquote(name).replace("\\", "/").lstrip("/").lower()


def _target(part: str, link: Element) -> str:
    target = link.get("Target", "").replace("\\", "/")
    return _normalise(posixpath.normpath(posixpath.join(posixpath.dirname(part), target)))


def _type(link: Element) -> str:
    return str(link.get("Type", "")).rpartition("/")[2]


def _own_relationship_ids(element: Element) -> set[str]:
    return {value for key, value in element.items() if "/relationships}" in key or key.endswith("}relid")}


def _relationship_ids(root: Element) -> set[str]:
    return {key for element in root.iter("*") for key in _own_relationship_ids(element)}


def _has_content(element: Element) -> bool:
    inner = element.iter(*(f"{{*}}{name}" for name in _CONTENT))
    return any(local_name(each) not in ("t", "delText") or (each.text or "").strip() for each in inner)


def _is_hidden_slide(root: Element) -> bool:
    return local_name(root) == "sld" and root.get("show") in _FALSE


def _whole_shape(properties: Element) -> Element:
    """Return the shape that has these properties, with any wrappers that would be invalid without it."""
    shape = properties.getparent()
    if local_name(shape).startswith("nv") or local_name(properties) == "docPr":
        shape = shape.getparent()
    if _parent_name(shape) == "graphicData":
        shape = next(shape.iterancestors("{*}drawing", "{*}graphicFrame"), shape)
    if _parent_name(shape) in ("Choice", "Fallback"):
        return shape.getparent().getparent()
    return shape


def _parent_name(element: Element) -> str:
    """Return the local name of an element's parent, or "" if the element has been removed."""
    parent = element.getparent()
    return "" if parent is None else local_name(parent)
