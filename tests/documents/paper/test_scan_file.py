"""Reading files of scans through the real subprocess."""

import io
import random
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import numpy as np
import psutil
import pypdf
import pypdfium2
import pytest
from msgspec.structs import replace
from PIL import ExifTags, Image, ImageDraw, ImageFilter, ImageOps

from lms_desktop.assessment.paper.layout import Box, PrintLayout
from lms_desktop.assessment.paper.readings import BubbleReading, PageProblem
from lms_desktop.documents.paper.page_images import PageImage, compose_pdf
from lms_desktop.documents.paper.printing import PrintedTest
from lms_desktop.documents.paper.scan_file import MAX_SCAN_PAGES, ScanFile, ScannedPage
from lms_desktop.errors import UserFacingError
from lms_desktop.system.limited_process import LimitedProcess, ProcessCancelledError
from tests.support.files.images import HEIC
from tests.support.paper.paper import (
    Mark,
    Pen,
    WrittenPage,
    add_streak,
    black_and_white,
    fax_file,
    image_file,
    photograph,
    print_bubble_test,
    scan,
    scanner_pdf,
    show_through,
    side_by_side,
    tear_corners,
    write_copies,
)

A4 = (1240, 1754)
SMALL = image_file(Image.linear_gradient("L").resize((60, 80)))


@pytest.fixture
def rng() -> random.Random:
    return random.Random(1)


@pytest.fixture
def layout(question_paper: PrintedTest) -> PrintLayout:
    return question_paper.layout


@pytest.fixture
def pages(question_paper: PrintedTest) -> list[WrittenPage]:
    return write_copies(
        question_paper.copies,
        question_paper.layout,
        seed=1,
        choose=lambda code, group: [(code.copy + group.question) % 4],
        habit=Mark.FILLED,
    )


def read(data: bytes, *layouts: PrintLayout) -> list[ScannedPage]:
    with closing(ScanFile(data, "scan")) as file:
        return [page for index in range(file.open()) for page in file.read_page(index, layouts)]


def problems(scanned: Sequence[ScannedPage]) -> list[PageProblem]:
    return [page.reading.problem for page in scanned]


def decode(jpeg: bytes) -> Image.Image:
    return Image.open(io.BytesIO(jpeg), formats=["JPEG"])


def assert_read(scanned: ScannedPage, page: WrittenPage) -> None:
    assert scanned.reading.code == page.code
    assert scanned.reading.bubbles == tuple(BubbleReading(marked, False) for marked in page.intended)
    assert_straightened(scanned, page)


def assert_straightened(scanned: ScannedPage, page: WrittenPage) -> None:
    image = decode(scanned.image)
    assert scanned.reading.is_straightened
    assert image.size == A4
    assert likeness(image, page.image) > 0.6


def likeness(first: Image.Image, second: Image.Image) -> float:
    """Return the correlation of their edges, which ignores shadows."""
    small = (image.convert("L").resize((124, 175)).crop((4, 4, 120, 171)) for image in (first, second))
    return float(np.corrcoef([np.diff(np.asarray(image, float)).ravel() for image in small])[0, 1])


ACCIDENTS: dict[str, Callable[[Image.Image, random.Random], Image.Image]] = {
    "upside down": lambda image, rng: scan(image, rng).rotate(180),
    "sideways and skewed": lambda image, rng: scan(ImageOps.expand(image, 50, 255), rng, skew=6).rotate(
        90, expand=True
    ),
    "mirrored": lambda image, rng: ImageOps.mirror(scan(image, rng)),
    "100 dpi": lambda image, rng: scan(image, rng).resize((827, 1169)),
    "blurred": lambda image, rng: scan(image, rng).filter(ImageFilter.GaussianBlur(1.8)),
    "fitted to Letter": lambda image, rng: scan(ImageOps.pad(image, (1275, 1650), color=255), rng),
    "cut off by Letter paper": lambda image, rng: scan(image.crop((0, 0, 1240, 1650)), rng),
    "pale": lambda image, rng: scan(image.point(lambda level: 170 + level / 3), rng, noise=1),
    "torn": lambda image, rng: scan(tear_corners(image, 0), rng),
    "streaked": lambda image, rng: add_streak(add_streak(scan(image, rng, skew=0), 170), 178),
    "photo": photograph,
}


@pytest.mark.parametrize("accident", ACCIDENTS)
def test_a_degraded_page_is_identified_straightened_and_read(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random, accident: str
) -> None:
    (scanned,) = read(scanner_pdf([ACCIDENTS[accident](pages[1].image, rng)]), layout)
    assert_read(scanned, pages[1])
    assert not scanned.reading.is_bilevel
    assert max(decode(scanned.thumbnail).size) == 320


def test_a_page_that_is_a_small_part_of_a_photo_is_read_in_colour(
    pages: list[WrittenPage], layout: PrintLayout
) -> None:
    photo = Image.new("RGB", (3000, 4000), (20, 10, 10))
    photo.paste(pages[0].image.resize((1000, 1414)), (900, 1200))
    (scanned,) = read(image_file(photo), layout)
    assert_read(scanned, pages[0])
    assert decode(scanned.image).mode == "RGB"


def test_a_pdf_that_is_not_one_jpeg_per_page_is_rendered(
    question_paper: PrintedTest, pages: list[WrittenPage], layout: PrintLayout
) -> None:
    """Scanners' mixed raster PDFs have layers too, and some phones use a point for each pixel."""
    writer = pypdf.PdfWriter(io.BytesIO(scanner_pdf([Image.new("L", (100, 141), 240)], dpi=2)))
    layer = pypdf.PdfReader(io.BytesIO(question_paper.copies)).pages[1]
    writer.pages[0].merge_transformed_page(layer, pypdf.Transformation().scale(6))
    writer.pages[0].rotate(90)
    writer.write(output := io.BytesIO())
    (scanned,) = read(output.getvalue(), layout)
    assert scanned.reading.code == pages[1].code
    assert set(scanned.reading.bubbles) == {BubbleReading((), needs_review=True, is_blank=True)}


@pytest.mark.parametrize("kind", ["CCITT", "halftone", "TIFF", "JPEG"])
def test_black_and_white_scans_are_recognised(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random, kind: str
) -> None:
    images = [black_and_white(scan(page.image, rng), dither=kind == "halftone") for page in pages]
    if kind == "TIFF":
        data = image_file(images[0], "TIFF", save_all=True, append_images=images[1:], compression="group4")
    else:
        data = scanner_pdf([image.convert("L") for image in images] if kind == "JPEG" else images)
    for scanned, page in zip(read(data, layout), pages, strict=True):
        assert scanned.reading.code == page.code
        assert scanned.reading.is_bilevel
        assert tuple(bubble.marked for bubble in scanned.reading.bubbles) == page.intended


def test_pixels_that_are_not_square_are_stretched(pages: list[WrittenPage], layout: PrintLayout) -> None:
    (fax,) = read(fax_file(pages[0].image), layout)
    assert fax.reading.code == pages[0].code
    squeezed = image_file(pages[0].image.resize((1240, 877)), "PDF", dpi=(150, 75))
    for data in (fax_file(pages[0].image), squeezed):
        image = decode(read(data)[0].image)
        assert image.height / image.width == pytest.approx(297 / 210, rel=0.01)


def test_a_scan_with_one_code_is_identified_but_flagged(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random
) -> None:
    (scanned,) = read(image_file(scan(tear_corners(pages[1].image, 0, 1, 2), rng)), layout)
    assert scanned.reading.code == pages[1].code
    assert scanned.reading.is_straightened
    assert [bubble.needs_review for bubble in scanned.reading.bubbles] == [True] * 8


def test_a_photo_with_too_few_codes_is_turned_upright_but_kept_whole(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random
) -> None:
    photo = photograph(tear_corners(pages[0].image, 0, 1), rng, size=1700, tilt=0.1)
    (scanned,) = read(image_file(photo.rotate(90, expand=True)), layout)
    assert scanned.reading.code == pages[0].code
    assert not scanned.reading.is_straightened
    assert [bubble.needs_review for bubble in scanned.reading.bubbles] == [True] * 8
    assert likeness(decode(scanned.image), photo) > 0.9


def test_pages_that_are_not_identified_say_why_and_keep_their_images(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random
) -> None:
    torn = [tear_corners(page.image, 0, 1, 2) for page in pages]
    blank = Image.new("L", A4, 255)
    faint = blank.copy()
    Pen(rng).scribble(faint, layout.copies[0].pages[0], Box(2_000, 3_000, 600, 300), darkness=0.15)
    dusty = blank.copy()
    ImageDraw.Draw(dusty).circle((500, 500), 1.5, 0)
    expected = [
        (side_by_side(torn), PageProblem.SEVERAL_PAGES),
        (side_by_side([torn[0], torn[0]]), PageProblem.SEVERAL_PAGES),
        (tear_corners(pages[0].image, 0, 1, 2, 3), PageProblem.NO_CODE),
        (faint, PageProblem.NO_CODE),
        (show_through(blank, pages[0].image, strength=0.25), PageProblem.NO_CODE),
        (Image.new("L", A4, 0), PageProblem.NO_CODE),
        (dusty, PageProblem.BLANK),
    ]
    scanned = read(scanner_pdf([scan(image, rng, skew=0) for image, _problem in expected]), layout)
    assert problems(scanned) == [problem for _image, problem in expected]
    assert all(page.reading.code is None and decode(page.image).width > 1_000 for page in scanned)


@pytest.mark.parametrize("strength", [0.06, 0.15])
def test_the_back_of_a_printed_page_is_blank_unless_it_has_writing(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random, strength: float
) -> None:
    back = show_through(Image.new("L", A4, 255), pages[0].image, strength)
    written = back.copy()
    Pen(rng).scribble(written, layout.copies[0].pages[0], Box(2_000, 3_000, 600, 300), darkness=0.2)
    scanned = read(scanner_pdf([scan(back, rng), scan(written, rng)]), layout)
    assert problems(scanned) == [PageProblem.BLANK, PageProblem.NO_CODE]


def test_a_page_belongs_only_to_a_run_that_printed_it(pages: list[WrittenPage], layout: PrintLayout) -> None:
    other = replace(layout, run="0" * 10)
    shorter = replace(layout, copies=layout.copies[:1])
    with closing(ScanFile(image_file(pages[1].image, "PNG"), "page.png")) as file:
        file.open()
        scanned = [file.read_page(0, layouts)[0] for layouts in ([other], [other, layout], [shorter], [])]
    assert [page.reading.code for page in scanned] == [None, pages[1].code, None, None]
    assert scanned[0].reading.problem == PageProblem.OTHER_TEST


def test_a_photo_without_codes_is_upright_bounded_and_without_metadata() -> None:
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = 6
    exif[ExifTags.Base.Artist] = "SECRET"
    photo = Image.linear_gradient("L").resize((3200, 2400))
    (scanned,) = read(image_file(photo, exif=exif, comment="SECRET"))
    image = decode(scanned.image)
    assert image.width < image.height < 1_800
    assert np.asarray(image)[:, 0].mean() > 200
    assert b"SECRET" not in scanned.image + scanned.thumbnail


def test_an_iphone_photo_is_decoded() -> None:
    (scanned,) = read(HEIC)
    assert decode(scanned.image).size == (64, 32)


def test_digests_tell_blank_pages_apart_and_survive_renaming() -> None:
    blank = Image.new("1", (60, 80), 1)
    first = read(scanner_pdf([blank] * 2))
    second = read(scanner_pdf([blank] * 3))
    assert problems(first) == [PageProblem.BLANK] * 2
    assert len({page.digest for page in first + second}) == 5
    assert ScanFile(scanner_pdf([blank] * 2), "renamed.pdf").digest(1) == first[1].digest


def empty_pdf(pages: int, password: str = "") -> bytes:
    writer = pypdf.PdfWriter()
    for _page in range(pages):
        writer.add_blank_page(595, 842)
    if password:
        writer.encrypt(password)
    writer.write(output := io.BytesIO())
    return output.getvalue()


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: b"", "not a scan"),
        (lambda: b"PK\x03\x04 a document", "not a scan"),
        (lambda: empty_pdf(1)[:100], "damaged"),
        (lambda: empty_pdf(1, "secret"), "password"),
        (lambda: empty_pdf(MAX_SCAN_PAGES + 1), "too large"),
        (lambda: b"P5 20000 20000 255\n", "too large"),
    ],
    ids=["empty", "zip", "truncated", "password", "pages", "pixels"],
)
def test_a_file_that_cannot_be_opened_is_named_with_a_remedy(make: Callable[[], bytes], message: str) -> None:
    with pytest.raises(UserFacingError, match=message) as raised:
        ScanFile(make(), "class 7.pdf").open()
    assert raised.value.location == "class 7.pdf"
    assert raised.value.hint


@pytest.mark.parametrize("has_margin", [False, True], ids=["extracted", "rendered"])
def test_a_damaged_page_is_unreadable_rather_than_blank(has_margin: bool) -> None:
    writer = pypdf.PdfWriter(io.BytesIO(compose_pdf([PageImage(SMALL)] * 3)))
    if has_margin:
        writer.pages[1].mediabox.right += 100
    writer.write(output := io.BytesIO())
    before, first, second, third = output.getvalue().split(SMALL)
    data = b"".join((before, SMALL, first, bytes(len(SMALL)), second, SMALL, third))
    scanned = read(data)
    assert problems(scanned) == [PageProblem.NO_CODE, PageProblem.UNREADABLE, PageProblem.NO_CODE]
    assert scanned[1].image == b""


def test_a_crash_costs_one_page_and_layouts_are_sent_once_per_subprocess(
    pages: list[WrittenPage], layout: PrintLayout, monkeypatch: pytest.MonkeyPatch
) -> None:
    requests: list[bytes] = []
    call = LimitedProcess.call

    def crash_once(process: LimitedProcess, request: bytes) -> bytes:
        requests.append(request)
        if sum(b"ReadPageRequest" in sent for sent in requests) == 2 and b"ReadPageRequest" in request:
            psutil.Process(process.pid).kill()
        return call(process, request)

    monkeypatch.setattr(LimitedProcess, "call", crash_once)
    scanned = read(scanner_pdf([page.image for page in pages * 2]), layout)
    assert [page.reading.code for page in scanned] == [pages[0].code, None, pages[0].code, pages[1].code]
    assert scanned[1].reading.problem == PageProblem.UNREADABLE
    assert sum(b"UseLayoutsRequest" in request for request in requests) == 2


def test_closing_cancels_reading_in_another_thread() -> None:
    file = ScanFile(SMALL, "page.jpg")
    file.open()

    def read_until_cancelled() -> None:
        while True:
            assert file.read_page(0, [])[0].image

    with ThreadPoolExecutor() as pool:
        reading = pool.submit(read_until_cancelled)
        file.close()
        assert isinstance(reading.exception(timeout=60), ProcessCancelledError)


def test_a_thousand_pages_are_read_in_order_from_a_file_of_several_parts() -> None:
    last = image_file(Image.new("L", (80, 60), 30)) + bytes(20_000_000)
    source = pypdf.PdfReader(io.BytesIO(compose_pdf([PageImage(SMALL), PageImage(last)])))
    writer = pypdf.PdfWriter()
    for index in [0] * 999 + [1]:
        writer.add_page(source.pages[index])
    writer.write(output := io.BytesIO())
    with closing(ScanFile(output.getvalue(), "year.pdf")) as file:
        assert file.open() == 1_000
        sizes = [decode(file.read_page(index, [])[0].image).size for index in range(940, 1_000)]
    assert sizes == [(60, 80)] * 59 + [(80, 60)]


def test_composing_keeps_each_jpeg_with_its_size_and_rotation() -> None:
    pdf = compose_pdf([PageImage(SMALL, size=(612, 792)), PageImage(SMALL, quarter_turns=1)])
    assert pdf.count(SMALL) == 2
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        assert [page.get_size() for page in document] == [(612, 792), (842, 631.5)]
        turned = np.asarray(document[1].render(0.1, grayscale=True).to_pil())
        assert turned[:, 1].mean() > 200 > 50 > turned[:, -2].mean()
    imported = np.asarray(decode(read(pdf)[1].image))
    assert imported[:, 1].mean() > 200 > 50 > imported[:, -2].mean()


def test_a_damaged_image_is_reported_and_the_next_one_is_shown() -> None:
    with pytest.raises(UserFacingError, match="cannot be shown"):
        compose_pdf([PageImage(b"not a JPEG")])
    assert compose_pdf([PageImage(image_file(Image.new("L", A4)))]).startswith(b"%PDF")


def test_a_grey_jpeg_that_is_labelled_rgb_is_read(pages: list[WrittenPage], layout: PrintLayout) -> None:
    """SANE's scanimage writes these."""
    (scanned,) = read(scanner_pdf([pages[0].image]).replace(b"/DeviceGray", b"/DeviceRGB "), layout)
    assert_read(scanned, pages[0])


@pytest.mark.parametrize("order", [(1, 0), (0, 0)], ids=["two copies", "photocopies"])
def test_each_page_of_a_spread_is_read_in_order(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random, order: tuple[int, int]
) -> None:
    spread = side_by_side([pages[index].image for index in order])
    scanned = read(image_file(scan(spread, rng).rotate(90, expand=True)), layout)
    for result, index in zip(scanned, order, strict=True):
        assert_read(result, pages[index])
    assert scanned[0].digest != scanned[1].digest


def test_what_is_beside_a_page_is_kept_unless_it_is_blank(
    pages: list[WrittenPage], layout: PrintLayout, rng: random.Random
) -> None:
    blank = Image.new("L", A4, 255)
    written = blank.copy()
    Pen(rng).scribble(written, layout.copies[0].pages[0], Box(2_000, 3_000, 900, 300))
    spreads = [scan(side_by_side([other, pages[0].image]), rng) for other in (blank, written, pages[1].image)]
    scanned = read(scanner_pdf(spreads), replace(layout, copies=layout.copies[:1]))
    assert [problem.name for problem in problems(scanned)] == [
        "NONE",
        "NONE",
        "NO_CODE",
        "NONE",
        "OTHER_TEST",
    ]
    rest = np.asarray(decode(scanned[2].image))
    assert rest[:, rest.shape[1] // 2 :].min() > 180 > rest.min()


@pytest.fixture(scope="module")
def small_sheets() -> PrintedTest:
    return print_bubble_test(20, copies=4, answer_sheet=True, sheets_per_page=4)


@pytest.mark.parametrize(
    ("order", "device"), [((0, 1, 2, 3), photograph), ((1, 1, 1, 1), photograph), ((2, 0, 3), scan)]
)
def test_small_sheets_are_read_together(
    small_sheets: PrintedTest, rng: random.Random, order: tuple[int, ...], device: Callable[..., Image.Image]
) -> None:
    sheets = write_copies(small_sheets.copies, small_sheets.layout, 1, habit=Mark.FILLED)
    glass = side_by_side([sheets[index].image for index in order])
    for scanned, index in zip(read(image_file(device(glass, rng)), small_sheets.layout), order, strict=True):
        assert scanned.reading.code == sheets[index].code
        assert tuple(bubble.marked for bubble in scanned.reading.bubbles) == sheets[index].intended


@pytest.mark.parametrize(("overlap", "first_problem"), [(15, "NONE"), (250, "SEVERAL_PAGES")])
def test_a_crookedly_cut_sheet_shows_nothing_of_its_neighbour(
    small_sheets: PrintedTest, overlap: int, first_problem: str
) -> None:
    """The neighbour is on yellow paper, and takes the place of the part that was cut off."""
    own, other, *_rest = write_copies(small_sheets.copies, small_sheets.layout, 1)
    yellow = ImageOps.colorize(other.image, "black", "yellow").convert("RGBA")
    crooked = yellow.rotate(1.2, Image.Resampling.BILINEAR, expand=True)
    glass = Image.new("RGB", (1300, 900), "white")
    glass.paste(own.image)
    glass.paste(crooked, (own.image.width - overlap, 0), crooked)
    scanned = read(image_file(glass, "PNG"), small_sheets.layout)
    (page,) = [page for page in scanned if page.reading.code != other.code]
    assert page.reading.problem.name == first_problem
    red, _green, blue = np.asarray(decode(page.image), int).T
    assert (red - blue).max() < 30


@pytest.mark.parametrize("torn", [(0, 1, 2, 3), (0, 2)], ids=["no codes", "another test"])
def test_a_sheet_under_an_unknown_neighbour_goes_to_review(
    small_sheets: PrintedTest, torn: tuple[int, ...]
) -> None:
    own, other, *_rest = write_copies(small_sheets.copies, small_sheets.layout, 1)
    glass = Image.new("L", (1300, 900), "white")
    glass.paste(own.image)
    glass.paste(tear_corners(other.image, *torn), (own.image.width - 150, 0))
    layout = replace(small_sheets.layout, copies=small_sheets.layout.copies[:1])
    assert problems(read(image_file(glass, "PNG"), layout)) == [PageProblem.SEVERAL_PAGES]


def test_a_sheet_goes_to_review_if_a_neighbour_reaches_between_its_codes(small_sheets: PrintedTest) -> None:
    """The neighbour's overlapping corner has no readable code, and hides none."""
    own, other, *_rest = write_copies(small_sheets.copies, small_sheets.layout, 1)
    turned = tear_corners(other.image, 0).convert("RGBA").rotate(45, Image.Resampling.BICUBIC, expand=True)
    glass = Image.new("L", (1550, 1100), "white")
    glass.paste(own.image)
    glass.paste(turned, (own.image.width - 200, 0), turned)
    scanned = read(image_file(glass, "PNG"), small_sheets.layout)
    assert own.code not in [page.reading.code for page in scanned]
    assert problems(scanned)[-1] is PageProblem.SEVERAL_PAGES
