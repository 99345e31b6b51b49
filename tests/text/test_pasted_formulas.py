"""Symbols and formulas, in the markup that word processors and browsers put on the clipboard."""

import pytest

from lms_desktop.text.html_to_markdown import html_to_markdown

X = "<math><mi>x</mi></math>"
SCRIPTS = "<mi>x</mi><mn>1</mn><mn>2</mn>"
WORD_PICTURE = '<![if !msEquation]><span><![if !vml]><img src="a.png"><![endif]></span><![endif]>'


def tag(name: str, *children: str) -> str:
    return f"<{name}>{''.join(children)}</{name.split()[0]}>"


def mathjax(*children: str) -> str:
    return tag("mjx-container class=MathJax", tag("mjx-math", *children))


def glyph(character: str) -> str:
    return tag("mjx-mn" if character.isdigit() else "mjx-mi", tag(f"mjx-c class=mjx-c{ord(character):X}"))


def svg_glyph(character: str, height: int) -> str:
    kind = "mn" if character.isdigit() else "mi"
    use = tag(f"use data-c={ord(character):X}")
    return tag(f'g data-mml-node={kind} transform="translate(9,{height})"', use)


def word(name: str, options: str = "", **arguments: str) -> str:
    runs = (
        tag(f"m:{key}", f"<i><span lang=EN><m:r>{text}</m:r></span></i>") for key, text in arguments.items()
    )
    equation = tag("m:oMath", tag(f"m:{name}", tag(f"m:{name}Pr", options), *runs))
    return f"<!--[if gte msEquation 12]>{equation}<![endif]-->"


@pytest.mark.parametrize(
    ("html", "markdown"),
    [
        ('<font face="Wingdings, serif">\uf0e0</font>', "→"),
        ("<span style='font-family:Wingdings'><span>à&nbsp;üŸ</span></span>", "→\xa0✓•"),
        ("<font face=Symbol>\uf044&nbsp;Î<font face=Arial>H</font></font>", "Δ\xa0∈H"),
        ('<font face="Segoe UI Symbol">a</font>', "a"),
        ('<span class=mwe-math-element><img class=mwe-math-fallback-image-inline alt="x^2"></span>', "$x^2$"),
        (tag("span class=katex", tag("span class=katex-mathml", X), tag("span class=katex-html", "x")), X),
        (f'<span class="mjx-chtml MathJax_CHTML" data-mathml="{X}">x</span>', X),
        ('<span class=MathJax>x2</span><script type="math/tex">x^2</script>', "$x^2$"),
        (tag("mjx-container class=MathJax display=true", tag('mjx-math data-latex="x>2"', "x")), "$$x>2$$"),
    ],
)
def test_symbols_and_sources_are_recovered(html: str, markdown: str) -> None:
    assert html_to_markdown(f"Before {html} after") == (f"Before {markdown} after", ())


@pytest.mark.parametrize(
    ("html", "mathml"),
    [
        (
            mathjax(tag("mjx-msubsup", glyph("𝑥"), tag("mjx-script", glyph("2"), glyph("1")))),
            tag("msubsup", SCRIPTS),
        ),
        (
            mathjax(tag("mjx-mroot", tag("mjx-root", glyph("3")), tag("mjx-surd", glyph("√")), glyph("𝑥"))),
            "<mroot><mi>x</mi><mn>3</mn></mroot>",
        ),
        (
            mathjax(tag("g data-mml-node=munderover", *map(svg_glyph, "𝑥21", (0, 400, -200)))),
            tag("munderover", SCRIPTS),
        ),
        (
            mathjax(tag("mjx-mfrac", tag("mjx-frac atop=true", glyph("3"), glyph("2")))),
            '<mfrac linethickness="0"><mn>3</mn><mn>2</mn></mfrac>',
        ),
        (
            mathjax(
                tag(
                    "mjx-mfrac",
                    tag(
                        "mjx-frac",
                        glyph("3"),
                        tag("mjx-dbox", tag("mjx-dtable", tag("mjx-line"), glyph("2"))),
                    ),
                )
            ),
            "<mfrac><mn>3</mn><mn>2</mn></mfrac>",
        ),
        (word("sSubSup", e="x", sub="1", sup="2") + WORD_PICTURE, tag("msubsup", SCRIPTS)),
        (word("f", num="1.5", den="&pi;"), "<mfrac><mn>1.5</mn><mi>π</mi></mfrac>"),
        (word("rad", '<m:degHide m:val="on"/>', deg="", e="x"), "<msqrt><mi>x</mi></msqrt>"),
        (word("d", '<m:endChr m:val="]"/>', e="x"), "<mrow><mo>(</mo><mi>x</mi><mo>]</mo></mrow>"),
        (word("nary", sub="1", e="x"), "<mrow><msub><mo>∫</mo><mn>1</mn></msub><mi>x</mi></mrow>"),
        (
            word("groupChr", '<m:chr m:val="→"/><m:vertJc m:val="bot"/>', e="Δ"),
            '<mover><mo stretchy="true">→</mo><mi>Δ</mi></mover>',
        ),
    ],
)
def test_formulas_are_rebuilt_from_their_structure(html: str, mathml: str) -> None:
    assert html_to_markdown(f"Before {html} after") == (f"Before <math>{mathml}</math> after", ())


@pytest.mark.parametrize(
    "html",
    [
        tag("span class=katex", tag("span class=katex-html", "21")),
        mathjax(tag("mjx-menclose", glyph("1"))),
        mathjax(tag("mjx-mfrac", glyph("1"))),
        mathjax(),
        word("borderBox", e="x"),
    ],
)
def test_formula_that_cannot_be_read_is_marked(html: str) -> None:
    markdown, (note,) = html_to_markdown(f"Before {html} after")
    assert markdown == "Before [Formula] after"
    assert "[Formula]" in note


def test_words_picture_replaces_an_equation_that_cannot_be_read() -> None:
    assert html_to_markdown(word("borderBox", e="x") + WORD_PICTURE, image=str) == ("![](a.png)", ())


def test_symbol_of_an_unknown_font_is_kept_and_listed() -> None:
    markdown, (note,) = html_to_markdown('<font face="MT Extra">\uf083</font>')
    assert markdown == "\uf083"
    assert "U+F083" in note
