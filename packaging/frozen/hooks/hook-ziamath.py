"""PyInstaller hook for the font, symbol table and metadata that ziamath reads when it is imported."""

from PyInstaller.utils.hooks import collect_data_files, copy_metadata  # type: ignore[import-untyped]

hiddenimports = ["ziamath.fonts"]
datas = [*collect_data_files("ziamath"), *collect_data_files("latex2mathml"), *copy_metadata("latex2mathml")]
