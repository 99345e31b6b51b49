"""The native libraries inside wheels, and their licences."""

import shutil
import subprocess
import sys
import sysconfig
from importlib import metadata
from pathlib import Path

import contents
import native
import pytest
from bootstrap import SetupError

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="reads the Linux wheels")
READ_A_WORD = """
import sys, tesserocr
from PIL import Image, ImageDraw
page = Image.new("L", (400, 100), "white")
ImageDraw.Draw(page).text((20, 20), "Coral reefs", font_size=48)
print(tesserocr.image_to_text(page, sys.argv[2], path=sys.argv[1]), open("/proc/self/maps").read())
"""


@pytest.mark.parametrize(
    "name", ["libjbig-2504a0c3.so.2.1", "libx265.so", "X264-164.DLL", "Qt6Charts.dll", "libtiff-extras.so.1"]
)
def test_an_undeclared_library_fails_the_build(tmp_path: Path, name: str) -> None:
    (tmp_path / name).touch()
    with pytest.raises(SetupError, match=name):
        native.scan(tmp_path)


def test_a_library_is_recognised_however_a_wheel_renames_it(tmp_path: Path) -> None:
    names = ["libcrypto-040039e1-0352e75f.so.3", "libssl-3-x64-7ff26fb03c914b87e22f55c6abed6eda.dll"]
    for name in (*names, "_core.abi3.so", "libuuid.so.1"):
        (tmp_path / name).touch()
    assert native.scan(tmp_path, {"libuuid.so.1"}) == {"openssl": names}


def test_every_copyleft_library_says_where_its_source_is() -> None:
    for name, library in native.LIBRARIES.items():
        assert library.source or not any(family in library.licence for family in ("GPL", "MPL")), name


@linux_only
def test_the_libraries_of_the_pinned_wheels_are_declared(tmp_path: Path) -> None:
    for package in contents.requirements():
        for file in metadata.files(package) or ():
            if file.parent.suffix == ".libs" and not file.match("tesserocr.libs/libjbig-*"):
                (tmp_path / file.name).touch()
    assert {"leptonica", "libheif", "libzmq"} <= native.scan(tmp_path).keys()


@linux_only
def test_ocr_works_without_the_gpl_library_of_its_wheel(tmp_path: Path) -> None:
    for folder in ("tesserocr", "tesserocr.libs"):
        shutil.copytree(Path(sysconfig.get_path("platlib"), folder), tmp_path / folder)
    with pytest.raises(SetupError, match="libjbig"):
        native.scan(tmp_path)
    native.omit_jbig(tmp_path)
    assert "libtiff" in native.scan(tmp_path)
    model = next((contents.ROOT / "resources").rglob("latin.traineddata"))
    command = [sys.executable, "-c", READ_A_WORD, str(model.parent), model.stem]
    output = subprocess.check_output(command, cwd=tmp_path, encoding="utf-8")
    assert output.startswith("Coral reefs")
    assert "libjbig" not in output
