"""The XML of a question file cannot bring in other content."""

from pathlib import Path

from lms_desktop.import_export.questions.xml_tree import parse_questions


def test_entities_are_not_expanded(tmp_path: Path) -> None:
    other_file = tmp_path / "other.txt"
    other_file.write_text("SECRET")
    entities = f'<!ENTITY inside "SECRET"><!ENTITY outside SYSTEM "{other_file.as_uri()}">'
    text = f"<!DOCTYPE quiz [{entities}]><quiz><question>Why &inside; &outside;?</question></quiz>"
    (question,) = parse_questions(text, "question")
    assert question.text == "Why "
    assert "SECRET" not in "".join(question.itertext())
