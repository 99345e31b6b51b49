"""Local files: checking, uploading, downloading and generating them.

Start with `preflight`, which validates a chosen file and returns a `CheckedFile`. `blobs` uploads checked
files as one content-addressed blob, and reads them back through `StoredFiles`. `download` saves them to disk
under the safe names from `file_names`.

`folder_scan` and `archives` list the contents of folders and ZIP files. `printouts`, `pdf_conversion` and
`csv_export` generate documents.
"""
