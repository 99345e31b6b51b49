"""Tests as teachers type them, in text and in Word."""

import io
import zipfile

from PIL import Image

SCIENCE_TEST = """Year 8 science

1. Which organ pumps blood?
A. Liver
B. Heart
Answer: B

2. Which gas do leaves take in?
A. CO<sub>2</sub>
B. Neon

3. Explain why leaves are green.
"""
WRITTEN_PAPER = """1. A bean seed is planted.
(a) Name two things that it needs. (2 marks)
(b) Draw the seedling. (3 marks)
2. Ice melts.
(a) Name the process. (1 mark)
(b) Describe the particles. (4 marks)
"""
LOST_OBJECT = '<w:r><w:object><a:imagedata r:id="equation"/></w:object></w:r>'
PICTURE = '<w:r><w:drawing><a:blip r:embed="picture"/></w:drawing></w:r>'
HALF = (
    "<m:oMath><m:f><m:num><m:r><m:t>1</m:t></m:r></m:num>"
    "<m:den><m:r><m:t>2</m:t></m:r></m:den></m:f></m:oMath>"
)
_SCHEMAS = "http://schemas.openxmlformats.org"
_NAMESPACES = (
    f'xmlns:w="{_SCHEMAS}/wordprocessingml/2006/main" xmlns:m="{_SCHEMAS}/officeDocument/2006/math" '
    f'xmlns:a="{_SCHEMAS}/drawingml/2006/main" xmlns:r="{_SCHEMAS}/officeDocument/2006/relationships"'
)
_NUMBERING = """<w:abstractNum w:abstractNumId="0">
<w:lvl w:ilvl="0"><w:start w:val="1"/><w:numFmt w:val="decimal"/><w:lvlText w:val="%1."/></w:lvl>
<w:lvl w:ilvl="1"><w:start w:val="1"/><w:numFmt w:val="lowerLetter"/><w:lvlText w:val="(%2)"/></w:lvl>
</w:abstractNum>
<w:num w:numId="1"><w:abstractNumId w:val="0"/></w:num>
<w:num w:numId="2"><w:abstractNumId w:val="0"/></w:num>
<w:num w:numId="3"><w:abstractNumId w:val="0"/>
<w:lvlOverride w:ilvl="0"><w:startOverride w:val="1"/></w:lvlOverride></w:num>"""


def word_run(text: str, properties: str = "") -> str:
    return f"<w:r><w:rPr>{properties}</w:rPr><w:t>{text}</w:t></w:r>"


def list_item(level: int, *runs: str, list_id: int = 1) -> str:
    """Return a numbered paragraph. List 2 continues list 1, list 3 restarts it, and 0 is no list."""
    numbering = f'<w:numPr><w:ilvl w:val="{level}"/><w:numId w:val="{list_id}"/></w:numPr>'
    return f"<w:p><w:pPr>{numbering}</w:pPr>{''.join(runs)}</w:p>"


def word_file(*paragraphs: str) -> bytes:
    picture = io.BytesIO()
    Image.new("RGB", (60, 40), "green").save(picture, "PNG")
    link = '<Relationships><Relationship Id="{}" Target="{}"/></Relationships>'
    body = f"<w:body>{''.join(paragraphs)}</w:body>"
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as package:
        package.writestr("_rels/.rels", link.format("main", "word/document.xml"))
        package.writestr("word/_rels/document.xml.rels", link.format("picture", "media/leaf.png"))
        package.writestr("word/media/leaf.png", picture.getvalue())
        package.writestr("word/numbering.xml", f"<w:numbering {_NAMESPACES}>{_NUMBERING}</w:numbering>")
        package.writestr("word/document.xml", f"<w:document {_NAMESPACES}>{body}</w:document>")
    return output.getvalue()


def word_test(mark: str = "<w:b/>") -> bytes:
    """Return three choice questions. The keys of the first two, B and A, have the run property `mark`."""
    return word_file(
        list_item(0, word_run("What is this?"), PICTURE),
        list_item(1, word_run("A root")),
        list_item(1, word_run("A leaf", mark)),
        list_item(0, word_run("Which is larger?")),
        list_item(1, word_run("10", mark), word_run("3", mark + '<w:vertAlign w:val="superscript"/>')),
        list_item(1, HALF),
        list_item(0, word_run("Which organ pumps blood?")),
        list_item(1, word_run("Liver")),
        list_item(1, word_run("Heart")),
    )
