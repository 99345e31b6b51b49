"""The OpenDocument package that LibreOffice puts on the clipboard."""

import pytest

from lms_desktop.documents.office.odf_html import MAX_XML_BYTES, OdfHtml, odf_to_html
from lms_desktop.text.html_to_markdown import html_to_markdown
from tests.documents.office_files import FORMULA, LEGACY, odf, odf_frame, ods, zipped

NUMBERING = (
    '<text:list-style style:name="L">'
    '<text:list-level-style-number text:level="1" style:num-format="1" text:start-value="3"/>'
    '<text:list-level-style-number text:level="2" style:num-format="a"/></text:list-style>'
)


def paragraph(content: str) -> str:
    return f"<text:p>{content}</text:p>"


def styled(style: str, text: str) -> str:
    return f'<text:span text:style-name="{style}">{text}</text:span>'


def item(content: str) -> str:
    attributes = 'text:style-name="L" text:continue-numbering="true"'
    return f"<text:list {attributes}><text:list-item>{content}</text:list-item></text:list>"


@pytest.mark.parametrize(
    ("body", "markdown", "note"),
    [
        (paragraph("Na" + styled("Raised", "+") + styled("Dingbat", "\uf0e0")), "Na<sup>+</sup>→", ""),
        (
            paragraph(odf_frame(f"<draw:text-box>{paragraph('Hint')}</draw:text-box>", "char") + "Why?"),
            "Why?\n\nHint",
            "Check their order",
        ),
        (paragraph("See " + odf_frame("<draw:object-ole/>")), "See [Drawing]", "marked [Drawing]"),
        (item(paragraph("Why?" + styled("Hidden", "Because"))), "3. Why?", "Hidden text"),
        (
            item(paragraph("x") + item(paragraph("y"))) + paragraph("Then") + item(paragraph("z")),
            "3. x\n   a) y\n\nThen\n\n4. z",
            "",
        ),
    ],
    ids=["symbol", "text box", "object", "hidden text", "continued list"],
)
def test_content_is_kept_or_listed(body: str, markdown: str, note: str) -> None:
    html, notes = odf_to_html(odf("text", body, more_styles=NUMBERING))
    assert html_to_markdown(html).markdown == markdown
    assert note in "".join(notes)
    assert len(notes) == bool(note)


def test_a_formulas_source_is_not_reported_as_hidden_text() -> None:
    body = paragraph(odf_frame('<draw:object xlink:href="./Object 1"/>'))
    package = odf("text", body, {"Object 1/content.xml": FORMULA})
    assert odf_to_html(package) == OdfHtml("<p><math><mi>x</mi></math></p>")


def test_only_a_formula_wins_over_a_picture_of_the_selection() -> None:
    formula = zipped({"mimetype": "application/vnd.oasis.opendocument.formula", "content.xml": FORMULA})
    assert odf_to_html(formula, has_picture=True).html == "<math><mi>x</mi></math>"
    assert odf_to_html(odf("text", paragraph("<draw:line/>")), has_picture=True) == OdfHtml()
    assert odf_to_html(LEGACY, has_picture=True) == OdfHtml()


def test_plain_text_and_spreadsheets_are_left_to_the_clipboards_html() -> None:
    assert odf_to_html(odf("text", paragraph("x"))) == odf_to_html(ods()) == OdfHtml()


def test_damaged_or_huge_package_is_reported() -> None:
    for data in (b"PK", odf("text", paragraph("x" * 1000) * (MAX_XML_BYTES // 1000))):
        assert "may be missing" in odf_to_html(data).notes[0]
