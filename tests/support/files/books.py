"""Small books in EPUB and in OpenStax's source format."""

from collections.abc import Mapping

from tests.support.files.course_exports import Files, png

LICENCE = "https://creativecommons.org/licenses/by/4.0/"
FORMULA = "<m:math><m:mi>v</m:mi><m:mo>=</m:mo><m:mn>-3</m:mn></m:math>"
_MATHML = 'xmlns:m="http://www.w3.org/1998/Math/MathML"'
CHAPTERS = {
    "Motion": f"""
        <para>Speed is the distance that an object travels in a unit of time. Here {FORMULA}.</para>
        <figure id="cart"><media alt="A cart"><image src="../../media/cart.png"/></media>
        <caption>A cart rolls.</caption></figure>
        <para>See <link target-id="cart"/> and <link document="Forces"/>.</para>
        <exercise id="e"><problem><para>How fast is the cart?</para></problem>
        <solution><para>SECRET: three metres per second.</para></solution></exercise>""",
    "Forces": """
        <para>Friction is a force that opposes the sliding of two surfaces that touch. Rough surfaces
        have more friction than smooth ones, and oil reduces it.</para>
        <note class="os-teacher"><para>SECRET: friction is a force that students forget.</para></note>""",
    "Heat": "<para>Heat flows from a warmer body to a colder one until their temperatures are equal.</para>",
    "Light": "<para>Light travels in straight lines until a mirror reflects it or a lens bends it.</para>",
}


def openstax_book(chapters: Mapping[str, str] = CHAPTERS, titles: tuple[str, ...] = ("Physics",)) -> Files:
    """Each chapter has one module with its name and this CNXML. The books of a bundle share all of them."""
    books = "".join(f'<book href="../collections/{title}.xml"/>' for title in titles)
    files: Files = {"META-INF/books.xml": f"<container>{books}</container>", "media/cart.png": png()}
    content = "".join(
        f'<subcollection><title>{name}</title><content><module document="{name}"/></content></subcollection>'
        for name in chapters
    )
    for title in titles:
        metadata = f'<metadata><title>{title}</title><license url="{LICENCE}"/></metadata>'
        files[f"collections/{title}.xml"] = f"<collection>{metadata}<content>{content}</content></collection>"
    for name, body in chapters.items():
        files[f"modules/{name}/index.cnxml"] = (
            f'<document xmlns="http://cnx.rice.edu/cnxml" {_MATHML}>'
            f"<title>{name}</title><content>{body}</content></document>"
        )
    return files


def _xhtml(title: str, body: str) -> str:
    return (
        f'<html xmlns="http://www.w3.org/1999/xhtml" xmlns:epub="http://www.idpf.org/2007/ops" {_MATHML}>'
        f'<head><title>{title}</title><link rel="stylesheet" href="a.css"/></head><body>{body}</body></html>'
    )


def epub_book(documents: Mapping[str, str], *, nav: str = "", ncx: str = "", metadata: str = "") -> Files:
    """`documents` are the bodies of `NAME.xhtml`, in order. `nav` has list items, and `ncx` navPoints."""
    manifest = "".join(
        f'<item id="{name}" href="{name}.xhtml" media-type="application/xhtml+xml"/>' for name in documents
    )
    manifest += '<item id="nav" href="nav.xhtml" properties="nav"/>'
    manifest += '<item id="ncx" href="toc.ncx" media-type="application/x-dtbncx+xml"/>'
    spine = "".join(f'<itemref idref="{name}"/>' for name in documents)
    return {
        "mimetype": "application/epub+zip",
        "META-INF/container.xml": '<container><rootfile full-path="book/a.opf"/></container>',
        "book/a.opf": '<package xmlns:dc="http://purl.org/dc/elements/1.1/">'
        f"<metadata><dc:title>Libro</dc:title>{metadata}</metadata>"
        f"<manifest>{manifest}</manifest><spine>{spine}</spine></package>",
        "book/nav.xhtml": _xhtml("", f'<nav epub:type="toc"><ol>{nav}</ol></nav>'),
        "book/toc.ncx": f"<ncx><navMap>{ncx}</navMap></ncx>",
        "book/a.css": '@charset "utf-8"; .low { vertical-align: sub }',
        "book/a cart.png": png(),
        **{f"book/{name}.xhtml": _xhtml(name, body) for name, body in documents.items()},
    }
