"""The visual editor for pages, instructions, announcements and questions.

The user edits formatted text, which is stored as Markdown. Start with `editor.ContentEditor`, the widget that
forms use: a toolbar above a `text_edit.RichTextEdit`. `document` converts content to and from Qt's document,
`commands` changes the formatting, and `clipboard` converts what is pasted.

Qt's `toMarkdown` is not used, because it loses superscripts, list letters and TeX backslashes. The editor
reads each document back after building it, and shows the source instead if anything would be lost.
"""
