"""Imports textbooks as courses: each chapter becomes a section with pages.

`epub` (with `xhtml`) reads EPUB, and `openstax` (with `cnxml`) reads the CNXML source of OpenStax books. Both
produce a `book.SourceBook`. `library.BookLibrary` then builds a course from the chapters that the user
chooses, and moves solutions and teachers' notes into drafts. Start with `book`.

In this package, an address is the URL of a file or an element relative to the root of the archive; see
`book.address`.
"""
