"""What becomes of books in EPUB and CNXML, and of damaged ones."""

from pathlib import Path

import pytest

from lms_desktop.import_export.courses.model import CourseFileError, CourseItem, CourseModel, Kind
from lms_desktop.school.limits import MAX_PAGE_LENGTH
from lms_desktop.text.markdown import content_to_html
from tests.import_export.course_models import Read, find, outline
from tests.support.files.books import FORMULA, LICENCE, epub_book, openstax_book
from tests.support.files.course_exports import Files, pack, read_source

MATHML = FORMULA.replace("m:", "")


@pytest.fixture
def read(tmp_path: Path) -> Read:
    return lambda files: read_source(pack(tmp_path / "book.zip", files), tmp_path).model


def pages(model: CourseModel) -> list[CourseItem]:
    """Return all but the licence."""
    return [item for item in model.items if item.kind is Kind.PAGE][:-1]


def text(model: CourseModel, *, drafts: bool) -> str:
    return "\n".join(item.text for item in model.items if bool(item.draft_reason) == drafts)


@pytest.mark.parametrize("name", ["download (1).zip", "unpacked"])
def test_chosen_chapters_become_sections_with_the_licence(tmp_path: Path, name: str) -> None:
    files = {f"osbooks-main/{member}": data for member, data in openstax_book().items()}
    course = read_source(pack(tmp_path / name, files), tmp_path, "motion")
    assert outline(course.model) == (
        "1 Motion, 1.1 Motion, [Solutions and teaching notes], [1.1 Motion: solutions and teaching notes], "
        "About “Physics”, Authors and licence"
    )
    assert LICENCE in course.licence
    assert LICENCE in find(course.model, "Authors and licence").text
    for part in (MATHML, "![A cart](image:", "**Figure 1.1** A cart rolls.", "See Figure 1.1 and"):
        assert part in find(course.model, "1.1 Motion").text


def test_a_link_leads_to_a_chapter_that_is_imported_later(tmp_path: Path) -> None:
    book = pack(tmp_path / "a.zip", openstax_book())
    page = find(read_source(book, tmp_path, "motion").model, "1.1 Motion")
    target = find(read_source(book, tmp_path, "forces").model, "2.1 Forces")
    assert f"[2.1 Forces](item:{target.plan_id})" in page.text
    assert "other chapters" in page.notes[0]


def test_the_books_of_a_bundle_are_separate(tmp_path: Path) -> None:
    bundle = pack(tmp_path / "a.zip", openstax_book(titles=("Basic", "Higher")))
    both = [item.plan_id for item in read_source(bundle, tmp_path).model.items]
    second = [item.plan_id for item in read_source(bundle, tmp_path, "higher").model.items]
    assert len(set(both)) == 2 * len(second)
    assert both[len(second) :] == second


@pytest.mark.parametrize(
    ("cnxml", "is_private"),
    [
        ("<exercise><solution>KEY</solution></exercise>", True),
        ("<exercise><commentary>KEY</commentary></exercise>", True),
        ("<exercise><solution>4<footnote>KEY</footnote></solution></exercise>", True),
        ('<note class="os\N{HYPHEN}teacher">KEY</note>', True),
        ('<example><note class="try"><exercise><solution>KEY</solution></exercise></note></example>', True),
        ("<example><exercise><solution>KEY</solution></exercise></example>", False),
        ('<note class="worked-example"><exercise><solution>KEY</solution></exercise></note>', False),
        ("<section><title>Solutions</title>KEY</section>", False),
    ],
)
def test_only_cnxml_markup_makes_content_private(read: Read, cnxml: str, is_private: bool) -> None:
    model = read(openstax_book({"A": f"<para>Before {cnxml} after</para>"}))
    assert ("KEY" in text(model, drafts=True)) == is_private
    assert ("KEY" in text(model, drafts=False)) != is_private
    assert "after" in text(model, drafts=False)


@pytest.mark.parametrize(
    ("cnxml", "html"),
    [
        ("<para>&#x96;20 N</para>", "–20 N"),
        (f"<para>{FORMULA} costs $a or b$</para>", "costs $a or b$"),
        ('<list list-type="enumerated" number-style="lower-alpha"><item>x</item></list>', '<ol type="a"'),
        ("<para>A<footnote>Note</footnote> b</para>", "A<sup>[1]</sup> b</p>\n<p>[1] Note"),
        ("<code>if a:\n    b</code>", "if a:\n    b"),
        ("<unknown>Kept</unknown>", "Kept"),
        (
            '<table><tgroup><colspec colname="a"/><colspec colname="b"/><tbody><row><entry namest="a" '
            'nameend="b" morerows="1">x</entry><entry>y</entry></row></tbody></tgroup></table>',
            '<td colspan="2" rowspan="2">x',
        ),
    ],
)
def test_cnxml_keeps_its_meaning(read: Read, cnxml: str, html: str) -> None:
    assert html in content_to_html(pages(read(openstax_book({"A": cnxml})))[0].text)


@pytest.mark.parametrize(
    ("cnxml", "note"),
    [
        ('<media><image src="gone.png"/></media>', "gone.png is missing"),
        ('<exercise><problem><link class="os-embed" url="#ex/1"/></problem></exercise>', "website: 1."),
        ('<link target-id="gone"/>', "not in the book"),
        ("<para>", "malformed"),
        pytest.param(f"<m:math>{'<m:mn>1</m:mn>' * 6_000}</m:math>", "larger than a page", id="huge"),
    ],
)
def test_what_is_missing_is_reported_and_the_rest_is_read(read: Read, cnxml: str, note: str) -> None:
    first, second = pages(read(openstax_book({"A": f"<para>Text</para>{cnxml}", "B": "Whole"})))
    assert note in " ".join(first.notes)
    assert second.text == "Whole"


def test_an_epub_without_contents_follows_its_spine(read: Read) -> None:
    model = read(epub_book({"z": "<h1>Uno</h1><p>1</p>", "a": "<h1>Dos</h1><p>2</p>"}))
    assert outline(model) == "Uno, Uno, Dos, Dos, About “Libro”, Authors and licence"
    assert "declares no licence" in model.items[-1].text


def test_an_epub_that_lost_its_container_is_still_a_book(read: Read) -> None:
    files = {name: data for name, data in epub_book({"a": "Text"}).items() if name.startswith("book/")}
    assert [page.text for page in pages(read(files))] == ["Text"]


def nav_point(name: str, inner: str = "") -> str:
    return f'<navPoint><navLabel>{name}</navLabel><content src="all.xhtml#{name}"/>{inner}</navPoint>'


def nav_item(name: str, inner: str = "") -> str:
    return f'<li><a href="all.xhtml#{name}">{name}</a><ol>{inner}</ol></li>'


ONE_FILE = {
    "all": '<div><h2 id="A">A</h2><a href="#C">On</a><div><h3><a id="B"/>B</h3>two</div>three'
    '<h2 id="C">C</h2>four</div>five'
}


@pytest.mark.parametrize(
    "contents",
    [
        {"nav": nav_item("A", nav_item("B")) + nav_item("C")},
        {"ncx": nav_point("A", nav_point("B")) + nav_point("C")},
    ],
)
def test_a_book_in_one_file_is_divided_by_its_contents(read: Read, contents: dict[str, str]) -> None:
    model = read(epub_book(ONE_FILE, **contents))
    assert outline(model).startswith("A, A, B, C, C, About")
    link = f"[On](item:{pages(model)[2].plan_id})"
    assert [page.text for page in pages(model)] == [link, "two\n\nthree", "four\n\nfive"]


def test_a_heading_without_text_is_kept(read: Read) -> None:
    documents = {"all": '<h2 id="A">A</h2>one<h3 id="B">B</h3><h2 id="C">C</h2>two'}
    model = read(epub_book(documents, nav=nav_item("A", nav_item("B")) + nav_item("C")))
    assert [page.title for page in pages(model)] == ["A", "B", "C"]


def test_introductions_are_told_apart_by_their_chapter(read: Read) -> None:
    files = openstax_book({"Start": "Text"})
    member = "modules/Start/index.cnxml"
    files[member] = str(files[member]).replace("<document", '<document class="introduction"')
    assert pages(read(files))[0].title == "1.0 Start"


def test_one_file_without_contents_is_divided_by_its_headings(read: Read) -> None:
    assert outline(read(epub_book(ONE_FILE))).startswith("A, A, C, C, About")


@pytest.mark.parametrize(
    ("body", "markdown"),
    [
        (f"<p>caf&eacute; &lt; {FORMULA}</p>", f"café < {MATHML}"),
        ('H<span class="low">2</span>O', "H<sub>2</sub>O"),
        ("<p>Not<br>XML & fine", "Not\nXML & fine"),
        ("<p>Form\ffeed<br>\x01</p>", "Form feed"),
        ("<pre><![CDATA[a &lt; b]]></pre>", "a &lt; b"),
        ("<script/><p>After</p>", "After"),
        ('<img src="a%20cart.png" alt="Cart"/>', "![Cart](image:"),
        ('<svg><title>Cover</title><image href="a%20cart.png"/></svg>', "![Cover](image:"),
        ('<object data="game.xml"><p>Fallback</p></object>', "Fallback"),
    ],
)
def test_xhtml_keeps_its_meaning(read: Read, body: str, markdown: str) -> None:
    assert markdown in pages(read(epub_book({"a": body})))[0].text


def test_a_footnote_comes_with_its_chapter(tmp_path: Path) -> None:
    documents = {
        "first": '<p>Fact<a epub:type="noteref" href="notes.xhtml#n">7</a></p>',
        "notes": '<aside id="n" epub:type="footnote" hidden=""><p>Source</p></aside>',
    }
    (page,) = pages(read_source(pack(tmp_path / "a.epub", epub_book(documents)), tmp_path, "first").model)
    assert page.text == "Fact<sup>7</sup>\n\n> <sup>7</sup> Source"


def test_an_epubs_declared_answers_are_drafts(read: Read) -> None:
    body = (
        '<p>Why?<a epub:type="noteref" href="#key">*</a></p><ol start="4">'
        '<li id="key" epub:type="answer" hidden="">SECRET<a epub:type="noteref" href="#n">1</a></li></ol>'
        '<aside id="n">SECRET</aside>'
    )
    model = read(epub_book({"a": body}))
    assert "SECRET" not in text(model, drafts=False)
    assert text(model, drafts=True).count("SECRET") == 2
    assert "(4)" in text(model, drafts=True)


@pytest.mark.parametrize(
    ("metadata", "reason"),
    [
        ('<meta property="rendition:layout">pre-paginated</meta>', "fixed layout"),
        ("<dc:type>teacher-edition</dc:type>", "for teachers"),
    ],
)
def test_some_books_arrive_as_drafts(read: Read, metadata: str, reason: str) -> None:
    (page,) = pages(read(epub_book({"a": "Text"}, metadata=metadata)))
    assert page.text == "Text"
    assert reason in page.draft_reason


@pytest.mark.parametrize(
    ("body", "is_private"),
    [
        ('<div class="teachers-guide">KEY</div>', True),
        ('<div class="problemset"><div class="solution">KEY</div></div>', True),
        ('<div class="os-teacher">KEY</div>', True),
        ('<div data-type="solution">KEY</div>', True),
        ('<div data-type="example"><div data-type="solution">KEY</div></div>', False),
        ('<h2>Solutions</h2><div class="solution">KEY</div>', True),
        ("<h2>Solutions</h2><div>KEY</div>", False),
    ],
)
def test_publishers_markup_makes_content_private(read: Read, body: str, is_private: bool) -> None:
    model = read(epub_book({"a": f"<p>Text</p>{body}"}))
    assert ("KEY" in text(model, drafts=True)) == is_private
    assert ("KEY" in text(model, drafts=False)) != is_private


def test_a_module_for_teachers_is_a_draft(read: Read) -> None:
    files = openstax_book({"Guide": "KEY"})
    member = "modules/Guide/index.cnxml"
    files[member] = str(files[member]).replace("<document", '<document class="os-teacher"')
    assert pages(read(files))[0].draft_reason


def test_a_link_does_not_attach_the_source_of_a_page(read: Read) -> None:
    files = epub_book({"a": '<a href="extra.xhtml">More</a>'})
    files["book/extra.xhtml"] = '<p epub:type="answer">KEY</p>'
    assert read(files).paths == set()


def test_background_images_are_reported(read: Read) -> None:
    model = read(epub_book({"a": '<p style="background: url(a.png)">Text</p>'}))
    assert "Background images were left out." in model.notes


def test_drm_is_refused_but_obfuscated_fonts_are_not(read: Read) -> None:
    encryption = (
        '<encryption><EncryptedData><EncryptionMethod Algorithm="{}"/>'
        '<CipherData><CipherReference URI="book/{}"/></CipherData></EncryptedData></encryption>'
    )
    files = epub_book({"a": "Text"}, metadata="<dc:rights>Public domain</dc:rights>")
    files["META-INF/encryption.xml"] = encryption.format("http://www.idpf.org/2008/embedding", "a.otf")
    assert "Public domain" in read(files).items[-1].text
    files["META-INF/encryption.xml"] = encryption.format(
        "http://www.w3.org/2001/04/xmlenc#aes128-cbc", "a.xhtml"
    )
    with pytest.raises(CourseFileError, match="DRM"):
        read(files)


def test_a_truncated_epub_gives_what_it_has(tmp_path: Path) -> None:
    book = pack(tmp_path / "a.epub", epub_book({"a": "One", "b": "Two"}))
    data = book.read_bytes()
    book.write_bytes(data[: data.index(b"book/b.xhtml") + 20])
    model = read_source(book, tmp_path).model
    assert outline(model).startswith("[a], [a], -b.xhtml")
    assert "incomplete" in model.notes[0]
    book.write_bytes(data[: data.index(b"book/a.opf")])
    with pytest.raises(CourseFileError, match="Download it again"):
        read_source(book, tmp_path)


def test_an_epub_cut_before_its_list_of_chapters_gives_its_pages_as_drafts(tmp_path: Path) -> None:
    files = epub_book({"c10": "Ten", "c2": 'Two<p epub:type="answer">KEY</p>'})
    files["book/a.opf"] = files.pop("book/a.opf")
    book = pack(tmp_path / "a.epub", files)
    data = book.read_bytes()
    book.write_bytes(data[: data.index(b"book/a.opf", data.index(b"book/c2.xhtml"))])
    course = read_source(book, tmp_path)
    assert [page.text for page in pages(course.model)][:2] == ["Two", "Ten"]
    assert all(item.draft_reason for item in course.model.items)
    assert "out of order" in " ".join(course.model.notes)
    assert "declares no licence" not in course.licence


def test_the_pages_of_a_truncated_book_do_not_stand_in_for_complete_ones(tmp_path: Path) -> None:
    book = pack(tmp_path / "a.epub", epub_book({"a": "One", "b": "Two"}))
    complete = read_source(book, tmp_path).outline
    book.write_bytes(book.read_bytes()[:-30])
    assert set(read_source(book, tmp_path).outline).isdisjoint(complete)


def test_a_damaged_container_is_not_needed(read: Read) -> None:
    model = read({**epub_book({"a": "Text"}), "META-INF/container.xml": "<cont"})
    assert pages(model)[0].text == "Text"


@pytest.mark.parametrize(
    "files",
    [
        epub_book({"a": '<h1>Capital: <span epub:type="answer">KEY</span></h1>Text'}),
        epub_book({"a": '<h2>A</h2>One<div epub:type="answer"><h2>KEY</h2></div>Two<h2>B</h2>Three'}),
        openstax_book(
            {
                "A": '<note id="n"><title>T <span class="os-teacher">KEY</span></title></note>'
                '<link target-id="n"/>'
            }
        ),
        openstax_book(
            {"A": '<note id="n" class="os-teacher"><title>KEY</title></note><link target-id="n"/>'}
        ),
        openstax_book({"A": '<solution id="n"><title>KEY</title></solution><link target-id="n"/>'}),
    ],
)
def test_titles_and_links_do_not_quote_what_is_for_staff(read: Read, files: Files) -> None:
    model = read(files)
    assert not any("KEY" in item.title + item.text for item in model.items if not item.draft_reason)
    assert "KEY" in text(model, drafts=True)


@pytest.mark.parametrize(
    ("body", "shown"),
    [
        ('<p>2 + <span epub:type="answer">3</span> = 5</p>', "2 + […] = 5"),
        ('<table><tr><td epub:type="answer" colspan="2">1</td><td>2</td></tr></table>', '"2">[…]</td><td>2'),
        ('<ol><li epub:type="answer">a</li><li>b</li></ol>', "1. […]\n2. b"),
    ],
)
def test_what_follows_an_answer_keeps_its_place(read: Read, body: str, shown: str) -> None:
    assert shown in pages(read(epub_book({"a": body})))[0].text


def test_a_divided_page_has_room_for_the_instructors_additions(read: Read) -> None:
    model = read(epub_book({"a": f"<p>{'word ' * 50}</p>" * 250}))
    assert all(len(page.text) < MAX_PAGE_LENGTH - 4_000 for page in pages(model))


def test_a_paragraph_of_ten_thousand_formulas_is_split_between_them(read: Read) -> None:
    model = read(epub_book({"a": f"<p>{f'So {FORMULA}, ' * 10_000}</p>"}))
    assert sum(content_to_html(page.text).count(MATHML) for page in pages(model)) == 10_000


def test_a_malformed_page_is_a_draft_if_it_has_answers(read: Read) -> None:
    model = read(epub_book({"a": 'Why?<br><p epub:type="answer"><div>KEY</div></p>', "b": "Read<br>this."}))
    assert "KEY" in text(model, drafts=True)
    assert "KEY" not in text(model, drafts=False)
    assert "this." in text(model, drafts=False)


@pytest.mark.parametrize(
    ("style", "is_lost"),
    [
        ('content: "Theorem"', True),
        ("content:counter(a)", True),
        ('content: " "', False),
        ("content: none", False),
    ],
)
def test_text_that_a_style_sheet_generates_is_reported(read: Read, style: str, is_lost: bool) -> None:
    files = epub_book({"a": ""})
    files["book/a.xhtml"] = (
        f"<html><head><style>p:before {{{style}}}</style></head><body><p>A</p></body></html>"
    )
    assert any("style sheet" in note for note in read(files).notes) == is_lost
