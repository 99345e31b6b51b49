"""Makes the copy of a Word document or a presentation that students get, without its hidden content.

A preview's copy (see `package`) is only drawn, so it may lose links and keep unused pictures. This one is
opened in Office and can be unzipped. It therefore keeps all that is visible, and has no part that only
removed content used. See ECMA-376 part 2 for parts and relationships.
"""

import hashlib
import io
import posixpath
import zipfile
from collections.abc import Callable, Iterator
from typing import Final
from urllib.parse import unquote

from lxml import etree

from lms_desktop.documents.office.conversion import CLEANED_FORMATS
from lms_desktop.documents.office.crops import WHOLE, Region, blank_outside, hides_content, shown_region
from lms_desktop.documents.office.elements import Element, find_named, local_name, parent_name, remove
from lms_desktop.documents.office.package import OfficePackage
from lms_desktop.documents.office.visibility import is_hidden_slide

_CONTENT_TYPES: Final = "[content_types].xml"
_PRIVATE_RELATIONSHIPS: Final = frozenset(
    {
        *("notesSlide", "comments", "commentsExtended", "commentsExtensible", "commentsIds"),
        *("commentAuthors", "authors", "people", "changesInfo", "revisionInfo", "documenttasks"),
        "thumbnail",  # It may show a hidden slide or hidden text.
    }
)
_EMBEDDINGS: Final = ("package", "oleObject")
_PICTURE_SOURCES: Final = ("svgBlip", "imgLayer")
"""Extensions of a picture that refer to its vector original, or to its original before artistic effects."""


class StudentCopy(OfficePackage):
    """A .docx or .pptx file without what `visibility` calls hidden, or the cropped-off parts of its pictures.

    `hidden` lists the kinds that it had. Files of other formats are not changed.

    Attributes:
        is_clean: False if an embedded object has hidden content, or if the crop of a picture that cannot be
            edited may hide something. Removing either would remove what it shows.
    """

    def __init__(self, data: bytes) -> None:
        super().__init__(data, keeps_hidden=True)
        self._names = {_normalise(name): name for name in self._zip.namelist()}
        self._unedited = {name: _digest(root) for name, root in self._parts.items()}
        self._crops: dict[str, set[Region]] = {}  # what is shown of each picture that is to be blanked
        self.is_clean = True
        if self.format not in CLEANED_FORMATS:
            return
        used = {name: set(_find_users(root)) for name, root in self._parts.items()}
        self._remove_unshown()
        self._unlink_hidden_slides()
        remove(self.find_all("HeadingPairs", "TitlesOfParts"))  # They list hidden slides' titles too.
        self._unlink(lambda part, link: _type(link) in _PRIVATE_RELATIONSHIPS)
        self._unlink_unused(used)
        self._find_crops()
        if self._crops:
            self._unlink_unused(used)
        self._remove_embedded_data()

    def to_bytes(self) -> bytes:
        """Return the document, with only the parts that it still refers to."""
        kept = self._reachable_parts()
        overrides = self.find_all("Override")
        remove(entry for entry in overrides if _normalise(entry.get("PartName", "")) not in kept)
        output = io.BytesIO()
        with zipfile.ZipFile(output, "w") as archive:
            for name in dict.fromkeys(self._zip.namelist()):
                if _normalise(name) not in kept:
                    continue
                root = self._parts.get(name)
                if root is not None and _digest(root) != self._unedited[name]:
                    content = etree.tostring(root, encoding="UTF-8", xml_declaration=True, standalone=True)
                elif name in self._crops:
                    content = blank_outside(self._zip.read(name), self._crops[name])
                else:
                    content = self._zip.read(name)
                method = self._zip.getinfo(name).compress_type
                archive.writestr(zipfile.ZipInfo(name), content, method)
        return output.getvalue()

    def _unlink_hidden_slides(self) -> None:
        slides = {_normalise(name) for name, root in self._parts.items() if is_hidden_slide(root)}
        if not slides:
            return
        listed = {entry.get("id") for entry in self.main.iterfind("{*}sldIdLst/{*}sldId")}
        self._unlink(lambda part, link: _target(part, link) in slides)
        removed = listed - {entry.get("id") for entry in self.main.iterfind("{*}sldIdLst/{*}sldId")}
        remove(entry for entry in self.main.iter("{*}sldId") if entry.get("id") in removed)  # in sections
        for zoom in self.find_all("sldZmObj"):  # A slide zoom has a picture of its slide.
            if zoom.get("sldId") in removed:
                remove(zoom.iterancestors("{*}AlternateContent"))

    def _unlink_unused(self, used: dict[str, set[str]]) -> None:
        """Remove the relationships that are no longer used, given those that each part used at first."""
        unused = {name: ids.difference(_find_users(self._parts[name])) for name, ids in used.items()}
        self._add_diagram_drawings(unused)
        self._unlink(lambda part, link: link.get("Id") in unused.get(part, ()))

    def _find_crops(self) -> None:
        """Find the pictures that have something which none of their uses shows."""
        for name, uses in self._find_picture_uses().items():
            regions = set(map(shown_region, uses))
            if WHOLE in regions:  # This saves reading most pictures.
                continue
            is_hiding = hides_content(self._zip.read(name), regions)
            if is_hiding:
                self._crops[name] = regions
                sources = (each for use in uses for each in use.iterfind("{*}extLst/{*}ext"))
                remove(each for each in sources if find_named(each, *_PICTURE_SOURCES))
            elif is_hiding is None:
                self.is_clean = False
            else:
                continue
            self.hidden.add("cropped")

    def _find_picture_uses(self) -> dict[str, list[Element]]:
        """Map the name of each picture that is kept to the elements that draw it."""
        kept = self._reachable_parts()
        users = {name: _find_users(root) for name, root in self._parts.items() if _normalise(name) in kept}
        uses: dict[str, list[Element]] = {}
        for part, link in self._relationships():
            name = self._names.get(_target(part, link))
            if _type(link) != "image" or name is None or _normalise(part) not in kept:
                continue
            # A part that is not parsed, such as a VML drawing, is taken to show all of its pictures.
            own = users[part].get(link.get("Id"), []) if part in users else [link]
            if drawing := [use for use in own if local_name(use) not in _PICTURE_SOURCES]:
                uses.setdefault(name, []).extend(drawing)
        return uses

    def _remove_embedded_data(self) -> None:
        """Remove the workbooks that have more than their charts. A chart keeps the values that it draws."""
        kept = self._reachable_parts()
        workbooks = []
        for part, link in self._relationships():
            name = self._names.get(_target(part, link))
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
            remove([link])
            users = self._parts[part].iter("*") if part in self._parts else ()
            for user in [user for user in users if link.get("Id") in _own_relationship_ids(user)]:
                is_extension = parent_name(user) == "ext"
                remove([user.getparent() if is_extension else user])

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


def _find_users(root: Element) -> dict[str, list[Element]]:
    """Map each relationship ID to the elements of a part that use it."""
    users: dict[str, list[Element]] = {}
    for element in root.iter("*"):
        for key in _own_relationship_ids(element):
            users.setdefault(key, []).append(element)
    return users


def _digest(root: Element) -> bytes:
    return hashlib.sha256(etree.tostring(root)).digest()
