"""Lays out question text with Qt, which shapes every script, and records what cannot be printed.

Each picture and formula is one `QPixmap`, so the PDF stores it once however many copies show it.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cached_property, lru_cache
from html import escape
from itertools import pairwise
from typing import Final, NamedTuple

from PySide6.QtCore import QRectF, Qt, QUrl
from PySide6.QtGui import (
    QFont,
    QFontMetricsF,
    QImage,
    QPainter,
    QPen,
    QPixmap,
    QTextDocument,
    QTextLine,
    QTextOption,
    qRgb,
)

from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.documents.fonts import TEXT_FONTS
from lms_desktop.documents.images import FORMATS, normalize_image
from lms_desktop.documents.paper.typesetting.pieces import MM, PT, Piece, PlacedContent, TextSlice
from lms_desktop.documents.preview.content import AttachedImage, CodeBlock, Embed, Formula, Markup, is_svg
from lms_desktop.documents.preview.formulas import typeset_formula
from lms_desktop.documents.preview.image_render import open_image
from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.documents.preview.svg import rasterize_svg
from lms_desktop.documents.text_direction import apply_directions
from lms_desktop.documents.typeset import find_missing_glyphs, init_headless_qt
from lms_desktop.i18n import N_, _, override_language
from lms_desktop.text.mirrored_tables import mirror_tables

BODY_SIZE: Final = 10 * PT
SMALL_SIZE: Final = 8 * PT
FORMULA_SIZE: Final = 11 * PT  # its font has smaller letters
FORMULA_PX: Final = 144  # per em, which is about 940 dpi
FORMULA_MARGIN: Final = 0.08  # em
CSS_PIXEL: Final = PT * 72 / 96
SVG_ZOOM: Final = 4
MAX_PICTURE_PIXELS: Final = 1_500_000
MAX_PICTURE_HEIGHT: Final = 100 * MM
MIN_SLICE_HEIGHT: Final = 12 * MM
MAX_SLICE_HEIGHT: Final = 180 * MM

_CANCELLED_BUBBLE: Final = "/cancelled bubble"  # unlike the name of any question's picture
_CAPITAL_HEIGHT: Final = 0.73 * BODY_SIZE
_STYLE: Final = """
    p, ul, ol, dl, pre, blockquote, table, h4 { margin-top: 35px; margin-bottom: 35px; }
    blockquote, dd { margin-left: 170px; margin-right: 0; }
    pre, code { font-family: 'DejaVu Sans Mono'; font-size: 88px; }
    pre { white-space: pre-wrap; margin-left: 85px; }
    b, strong, th, h4 { font-weight: 600; }
    a { color: black; }
    table { border-collapse: collapse; }
    td, th { border: 5px solid black; padding: 18px 45px; }
"""


class LaidOutText:
    """Rich text at its final width. Text that cannot wrap to that width is scaled down."""

    def __init__(self, document: QTextDocument, width: float) -> None:
        document.setTextWidth(width)
        self._document = document
        self._scale = min(width / document.size().width(), 1.0)
        self.width = width
        self.natural_width = min(document.idealWidth() + 2, width)  # rounding must not make it wrap
        self.height = document.size().height() * self._scale
        self.is_right_to_left = document.firstBlock().textDirection() == Qt.LayoutDirection.RightToLeft

    @cached_property
    def whole(self) -> Piece:
        return self._slice(0, self.height)

    @cached_property
    def slices(self) -> list[Piece]:
        """The text cut between its lines, so that it can continue on the next page."""
        cuts = [0.0]
        for gap in (*self._gaps(), self.height):
            while gap - cuts[-1] > MAX_SLICE_HEIGHT:
                cuts.append(cuts[-1] + MAX_SLICE_HEIGHT)
            if min(gap - cuts[-1], self.height - gap) >= MIN_SLICE_HEIGHT:
                cuts.append(gap)
        return [self._slice(top, bottom) for top, bottom in pairwise((*cuts, self.height))]

    @cached_property
    def first_line_middle(self) -> float:
        """The height of the middle of the first line's capitals, where a label beside the text belongs."""
        top, line = min(self._lines(), key=lambda entry: entry[0])
        return top + (line.ascent() - _CAPITAL_HEIGHT / 2) * self._scale

    def _slice(self, top: float, bottom: float) -> Piece:
        rect = QRectF(0, 0, self.width, bottom - top)
        return Piece(bottom - top, (PlacedContent(rect, TextSlice(self._document, top, self._scale)),))

    def _lines(self) -> Iterator[tuple[float, QTextLine]]:
        """Yield each line with the position of its top."""
        block = self._document.begin()
        while block.isValid():
            top = self._document.documentLayout().blockBoundingRect(block).top()
            for line in map(block.layout().lineAt, range(block.layout().lineCount())):
                yield (top + line.y()) * self._scale, line
            block = block.next()

    def _gaps(self) -> Iterator[float]:
        """Yield the vertical positions at which a cut crosses no line of text, even in a table."""
        reached = 0.0
        for top, line in sorted(self._lines(), key=lambda entry: entry[0]):
            if top >= reached - 1:
                yield (reached + top) / 2
            reached = max(reached, top + line.height() * self._scale)


class TextContext(NamedTuple):
    """What laying out a text needs to know about the question or instructions that it is part of.

    Attributes:
        name: Identifies the question in warnings.
        images: The pictures that it may show.
        blank_prefix: What precedes the number of each blank, such as "7.", or "" if it has no blanks.
    """

    name: str = ""
    images: Sequence[ItemImage] = ()
    blank_prefix: str = ""


class _Picture(NamedTuple):
    pixmap: QPixmap
    width: float


class TextLayouts:
    """Lays out and caches the texts of one print run. `is_rtl` is the direction of its course."""

    def __init__(self, *, is_rtl: bool) -> None:
        self.is_rtl = is_rtl
        init_headless_qt()
        self.warnings: dict[str, None] = {}
        self._pictures: dict[str | Formula, _Picture | None] = {}
        self._resources: dict[int, QPixmap] = {}
        self._parse = lru_cache(5_000)(_parse)
        self._missing_glyphs = lru_cache(5_000)(lambda text: find_missing_glyphs(text, code=False))
        self._lay_out = lru_cache(3_000)(self._new_layout)

    def markdown(self, text: str, width: float, context: TextContext, size: int = BODY_SIZE) -> LaidOutText:
        """Lay out the text of a question or an option."""
        markup, is_truncated = self._parse(text)
        if is_truncated:
            self._warn(context.name, N_("The text is too long, so its end was left out."))
        html = re.sub(
            r"<embed (\d+)>", lambda tag: self._embed(markup.embeds[int(tag[1])], width, context), markup.html
        )
        html = re.sub(r"(</?)h[1-6]", r"\1h4", html)  # which is as large as the body
        if context.blank_prefix:
            html = BLANK_MARKER.sub(lambda blank: f"__<b>{context.blank_prefix}{blank[1]}</b>__", html)
        return self.html(mirror_tables(html, in_rtl=self.is_rtl), width, size, context.name)

    def html(self, html: str, width: float, size: int = BODY_SIZE, name: str = "") -> LaidOutText:
        """Lay out trusted HTML. `name` identifies it in warnings."""
        if not html.isascii():
            self._warn_of_glyphs(name, self._missing_glyphs(html))
        return self._lay_out(html, width, size)

    def tight(self, html: str, width: float, size: int = BODY_SIZE, name: str = "") -> LaidOutText:
        """Like `html`, but shrink the box to the text, so that right-to-left text does not move right."""
        return self.html(html, self.html(html, width, size, name).natural_width, size, name)

    def cancelled_bubble(self) -> str:
        """Return the HTML of a picture that shows how to cross out a filled bubble."""
        if _CANCELLED_BUBBLE not in self._pictures:
            self._pictures[_CANCELLED_BUBBLE] = _draw_cancelled_bubble()
        picture = self._pictures[_CANCELLED_BUBBLE]
        assert picture is not None
        return self._image_html(picture, picture.width)

    def in_reading_order(self, piece: Piece, width: float) -> Piece:
        """Return the piece mirrored if the course is right-to-left, and otherwise unchanged."""
        return piece.mirrored(width) if self.is_rtl else piece

    def _new_layout(self, html: str, width: float, size: int) -> LaidOutText:
        document = QTextDocument()
        document.setDefaultFont(print_font(size))
        option = QTextOption()
        option.setWrapMode(QTextOption.WrapMode.WrapAtWordBoundaryOrAnywhere)
        option.setUseDesignMetrics(True)
        option.setTabStopDistance(2 * size)
        document.setDefaultTextOption(option)
        document.setDocumentMargin(0)
        document.setIndentWidth(7 * MM)
        document.setDefaultStyleSheet(_STYLE)
        for index in re.findall(r'<img src="picture:(\d+)"', html):
            kind = QTextDocument.ResourceType.ImageResource.value
            document.addResource(kind, QUrl(f"picture:{index}"), self._resources[int(index)])
        document.setHtml(html)
        apply_directions(document, in_rtl=self.is_rtl)
        return LaidOutText(document, width)

    def _embed(self, embed: Embed, width: float, context: TextContext) -> str:
        match embed:
            case CodeBlock(text):
                return escape(text)
            case Formula(text) if BLANK_MARKER.search(text):
                return escape(text)
            case Formula(text):
                return self._formula(embed, width, context.name)
            case AttachedImage() if picture := self._picture(embed.path, context.images):
                return self._image_html(picture, min(embed.width * CSS_PIXEL or picture.width, width))
        description = getattr(embed, "description", "")
        self._warn(context.name, N_("A picture or recording cannot be printed."))
        return f"<i>[{escape(description or _('Not printed'))}]</i>"

    def _formula(self, formula: Formula, width: float, name: str) -> str:
        if formula not in self._pictures:
            self._pictures[formula] = _draw_formula(formula)
        picture = self._pictures[formula]
        if picture is None:
            self._warn(name, N_("A formula cannot be drawn, so its source was printed."))
            return escape(formula.text)
        return self._image_html(picture, min(picture.width, width))

    def _picture(self, name: str, images: Sequence[ItemImage]) -> _Picture | None:
        if name not in self._pictures:
            files = [image.data for image in images if image.name == name]
            if not files:
                return None
            self._pictures[name] = _decode_picture(files[0])
        return self._pictures[name]

    def _image_html(self, picture: _Picture, width: float) -> str:
        proportion = picture.pixmap.height() / picture.pixmap.width()
        width = min(width, MAX_PICTURE_HEIGHT / proportion)
        key = picture.pixmap.cacheKey()
        self._resources[key] = picture.pixmap
        size = f'width="{max(int(width), 1)}" height="{max(round(width * proportion), 1)}"'
        return f'<img src="picture:{key}" {size} style="vertical-align: middle">'

    def _warn_of_glyphs(self, name: str, missing: str) -> None:
        if missing:
            self._warn(name, N_("No font has these characters: {characters}"), characters=missing[:40])

    @override_language(None)
    def _warn(self, name: str, message: str, **values: str) -> None:
        problem = _(message).format(**values)
        self.warnings[_("“{name}”: {problem}").format(name=name, problem=problem) if name else problem] = None


def print_font(size: int) -> QFont:
    """Return the font of printed tests. `size` is in tenths of a point."""
    font = QFont(["Inter", *TEXT_FONTS])
    font.setPixelSize(size)
    font.setHintingPreference(QFont.HintingPreference.PreferNoHinting)
    font.setFeature(QFont.Tag("calt"), 0)  # Inter would turn "->" into an arrow, and "3x9" into a product
    return font


def _parse(text: str) -> tuple[Markup, bool]:
    content = render_html(item_html(text), lambda _url: None, is_file=False)
    markup = content.parts[0]
    assert isinstance(markup, Markup)
    return markup, content.is_truncated


def _black_and_white(image: QImage) -> QPixmap:
    # With any other palette or format, Qt would store a JPEG.
    palette = [qRgb(0, 0, 0), qRgb(255, 255, 255)]
    bilevel = image.convertToFormat(
        QImage.Format.Format_Mono, palette, Qt.ImageConversionFlag.ThresholdDither
    )
    return QPixmap.fromImage(bilevel, Qt.ImageConversionFlag.NoFormatConversion)


def _draw_cancelled_bubble() -> _Picture:
    """Draw a cross that reaches well past its bubble. One that stays inside can be read as an answer."""
    side = 200  # pixels
    margin = 12
    image = QImage(side, side, QImage.Format.Format_RGB32)
    image.fill(Qt.GlobalColor.white)
    with QPainter(image) as painter:
        painter.setPen(QPen(Qt.GlobalColor.black, margin, c=Qt.PenCapStyle.RoundCap))
        painter.setBrush(Qt.GlobalColor.black)
        painter.drawEllipse(image.rect().center(), side // 4, side // 4)
        painter.drawLine(margin, margin, side - margin, side - margin)
        painter.drawLine(margin, side - margin, side - margin, margin)
    return _Picture(_black_and_white(image), 4.2 * MM)


def _draw_formula(formula: Formula) -> _Picture | None:
    """Render a formula as a picture that sits on the text's baseline, or return None if it cannot be drawn.

    The picture is pure black and white, so that printers do not halftone it.
    """
    drawn = typeset_formula(formula, FORMULA_PX)
    if drawn is None:
        return None
    pixels_per_em = drawn.height / (drawn.ascent + drawn.descent)
    # Qt centres an image in its line. Once the image is the tallest thing there, the line's middle is a
    # quarter of the x-height above the baseline.
    metrics = QFontMetricsF(print_font(BODY_SIZE))
    middle = metrics.xHeight() / 4 / FORMULA_SIZE
    above = drawn.ascent - middle
    half = max(above, drawn.descent + middle, metrics.ascent() / FORMULA_SIZE - middle)
    margin = round(FORMULA_MARGIN * pixels_per_em)
    image = QImage(drawn.width + 2 * margin, round(2 * half * pixels_per_em), QImage.Format.Format_RGB32)
    image.fill(Qt.GlobalColor.white)
    ink = QImage(drawn.alpha, drawn.width, drawn.height, drawn.width, QImage.Format.Format_Alpha8)
    with QPainter(image) as painter:
        painter.drawImage(margin, round((half - above) * pixels_per_em), ink)
    pixmap = _black_and_white(image)
    return _Picture(pixmap, image.width() / pixels_per_em * FORMULA_SIZE)


def _decode_picture(data: bytes) -> _Picture | None:
    try:
        if is_svg(data):
            decoded = rasterize_svg(data, MAX_PICTURE_PIXELS, zoom=SVG_ZOOM)
            width = decoded.width / SVG_ZOOM
        else:
            decoded = normalize_image(open_image(data, FORMATS), MAX_PICTURE_PIXELS)
            width = decoded.width
    except Exception:  # a malicious file can make a decoder raise anything
        return None
    pixels = decoded.tobytes()
    image = QImage(pixels, decoded.width, decoded.height, 3 * decoded.width, QImage.Format.Format_RGB888)
    return _Picture(QPixmap.fromImage(image), width * CSS_PIXEL)
