"""File types by extension and image formats by content, shared by the viewer and the tutor.

`mimetypes` differs between Python versions, and Pygments takes `.r` for REBOL and knows neither `.pde` nor
`.PY`, so both tables are our own.
"""

import re
from enum import Enum
from pathlib import PurePosixPath
from typing import Final


class FileType(Enum):
    """How a file is read. The value lists its extensions; those of source code are in `LEXERS`."""

    PDF = "pdf"
    OFFICE = "docx pptx xlsx odt odp ods doc ppt"
    IMAGE = "png jpg jpeg jpe gif bmp tif tiff webp avif heic heif ico pnm pbm pgm ppm"
    MEDIA = "mp4 m4v mov webm mkv avi wmv mpg mpeg ogv flv 3gp mp3 m4a aac ogg oga opus wav flac wma"
    MARKDOWN = "md markdown rmd qmd"
    HTML = "html htm xhtml"
    NOTEBOOK = "ipynb"
    TABLE = "csv tsv"
    TEXT = "txt text rst srt vtt readme"
    RAW_MARKUP = "xml svg fxml xaml json tex"
    CODE = ""
    OTHER = "*"


_TYPES: Final = {extension: kind for kind in FileType for extension in kind.value.split()}
_SELF_NAMED_LEXERS: Final = "css dart go java json lua php scala scss sql swift tex toml jsx tsx rst"
LEXERS: Final = {
    extension: lexer
    for lexer, extensions in {
        **{name: name for name in _SELF_NAMED_LEXERS.split()},
        "arduino": "ino",
        "bash": "sh bash zsh",
        "batch": "bat cmd",
        "c": "c h",
        "common-lisp": "lisp",
        "cpp": "cpp cc cxx hpp hh",
        "csharp": "cs",
        "delphi": "pas",
        "diff": "diff patch",
        "docker": "dockerfile",
        "fortran": "f90",
        "gas": "s",
        "gdscript": "gd",
        "groovy": "groovy gradle",
        "haskell": "hs",
        "html": "html htm xhtml vue",
        "ini": "ini cfg",
        "java": "java pde",
        "javascript": "js mjs cjs",
        "julia": "jl",
        "kotlin": "kt kts",
        "make": "mk makefile",
        "markdown": "md markdown rmd qmd",
        "matlab": "m",
        "nasm": "asm",
        "ocaml": "ml",
        "perl": "pl pm",
        "powershell": "ps1",
        "python": "py pyw pyi pyde",
        "r": "r",
        "racket": "rkt",
        "ruby": "rb",
        "rust": "rs",
        "scheme": "scm",
        "typescript": "ts",
        "vb.net": "vb bas",
        "verilog": "v",
        "vhdl": "vhd vhdl",
        "xml": "xml svg fxml xaml",
        "yaml": "yaml yml",
    }.items()
    for extension in extensions.split()
}
"""The Pygments lexer's name for each `file_extension`."""
_IMAGE_SIGNATURES: Final = {
    "png": rb"\x89PNG",
    "jpeg": rb"\xff\xd8",
    "gif": rb"GIF8[79]a",
    "bmp": rb"BM....\0{4}",  # not "BMI = mass / height²"
    "tiff": rb"II\*\0|MM\0\*",
    "webp": rb"RIFF....WEBP",
    "ico": rb"\0\0\x01\0",
    "pnm": rb"P[1-6]\s+(#[^\n]*\n\s*)*\d+\s+\d+\s",  # not "P1 Name the planets"
    "heif": rb"....ftyp(hei|hev|mif1|msf1|avi[fs])",
}


def image_format(data: bytes) -> str | None:
    """Return the format of a raster image, such as "jpeg", from its first bytes, or None for other data."""
    return next((name for name, start in _IMAGE_SIGNATURES.items() if re.match(start, data, re.DOTALL)), None)


def file_extension(name: str) -> str:
    """Return the lower-case extension without its dot, or the whole of a name such as "Makefile"."""
    return PurePosixPath(name).name.rpartition(".")[2].lower()


def file_type(name: str) -> FileType:
    """Classify a file by its name."""
    extension = file_extension(name)
    return _TYPES.get(extension, FileType.CODE if extension in LEXERS else FileType.OTHER)


def is_indexable(name: str) -> bool:
    """Return whether the tutor reads files of this type."""
    return file_type(name) not in (FileType.MEDIA, FileType.RAW_MARKUP, FileType.OTHER)


def is_paginated(name: str) -> bool:
    """Return whether citations of this file refer to a page or slide."""
    return file_type(name) in (FileType.PDF, FileType.OFFICE)
