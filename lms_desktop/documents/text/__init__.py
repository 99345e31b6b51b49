"""Extracts text from documents while keeping code, lists, tables, superscripts and fractions.

Start with `layout`, which defines "layout text", the marked-up plain text that all readers produce for the
tutor. `markup` reads Markdown, HTML, notebooks and other text files. `pdf` rebuilds a page's structure from
the positions of its characters, with the help of `glyphs`, `fractions` and `reading_order`. `scripts` and
`complex_scripts` deal with Arabic and Indic writing.
"""
