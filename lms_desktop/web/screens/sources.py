"""Citations of course materials, in the tutor's answers and in messages."""

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.tutor.chat import map_spans
from lms_desktop.school.tutor.tutor import DocumentKind
from lms_desktop.web.elements import Element, h, link, pill
from lms_desktop.web.rich_text import embolden, render_message
from lms_desktop.web.screens.files import FilesAddress, Origin


def source_card(source: Source, number: int, course: int) -> Element:
    """Build a quote with a link to its place. `number` labels it, unless it is 0."""
    is_material = source.kind is DocumentKind.MATERIAL
    if source.kind is DocumentKind.CLASS_ANSWER:
        href = link("class-answer", course, source.document)
    elif source.kind is DocumentKind.SECTION:
        href = link("course", course)
    elif source.page:
        files = FilesAddress(Origin.MATERIAL if is_material else Origin.ATTACHMENTS, source.document)
        href = link("file", files, source.file, source.page if source.start_ms is None else source.start_ms)
    else:
        href = link("material" if is_material else "assignment", source.document)
    location = h("a", number > 0 and pill(str(number), "accent"), source.location, href=href)
    quote = render_message(source.quote)
    if source.emphasis:
        quote = embolden(quote, map_spans(source.quote, quote.text, (source.emphasis,)))
    return h("div.card.source", quote, location)
