"""Reads whole courses from other systems, books and folders, and writes Common Cartridges.

An import runs in a subprocess, in three steps:

- `package.Package` unpacks the archive or lists the folder. Its files are called members.
- A reader for the format (`moodle`, `cartridge`, `folder` or `books`) lists what it finds as entries, which
  are `entries.SourceItem` objects.
- `builder` converts the entries to a `model.CourseModel`, with Markdown texts and resolved links. Anything
  that students could not see in the source becomes a draft.

`oatutor` builds its model directly, and `cartridge_writer` exports a model. Start with `model`, and then
`reader.CourseReader`, which picks the reader for a file.
"""
