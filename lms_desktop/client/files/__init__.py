"""Local file handling: validation, upload, download, naming and generated documents."""
