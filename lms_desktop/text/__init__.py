"""Parses and converts text: Markdown, HTML, formulas, CSV, subtitles and words.

The desktop app, the web page and the tutor share this package. It uses neither Qt nor a machine learning
model.

- `markdown` defines the Markdown dialect in which course content is stored. Start here.
- `html_to_markdown` converts pasted and imported HTML to that dialect, by way of the blocks in `html_blocks`.
- `mathjax` parses TeX and `mathml` validates MathML. `math_speech` and `tex_text` turn formulas into spoken
  words and plain text.
- `folding` and `words` normalise text for searching, and `bidi` handles right-to-left text.
- `course_references`, `tracebacks` and `risk_phrases` recognise things in students' messages to the tutor.
"""
