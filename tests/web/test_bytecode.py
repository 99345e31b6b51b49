"""The page's Python is shipped as bytecode, without the modules that it cannot need."""

import ast
import io
import json
import shutil
import sys
import wave
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.gateway import site as builder
from lms_desktop.gateway.assets import ASSETS, read_asset
from lms_desktop.gateway.precompile import Precompiler, find_nodejs
from lms_desktop.school.courses.materials import Material
from lms_desktop.web.screens.practice import LIBRARY
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually
from tests.web.chromium import has_library, open_phone, wait_for_status

ROOT = Path(__file__).parents[2]


def shipped_files(site: Path, bundle: str = "python") -> set[str]:
    index = json.loads((site / f"{bundle}.json").read_bytes())
    return {name.removesuffix("c") for name, _size in index["files"]}


def read_pyodide(site: Path) -> dict[str, bytes]:
    return read_asset(next(asset for asset in ASSETS if asset.name == "pyodide"), site.with_name("downloads"))


def imported_paths(source: Path) -> Iterator[str]:
    """Yield the files that a module's import statements could load, including those inside functions."""
    for node in ast.walk(ast.parse(source.read_bytes())):
        names = []
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            names = [node.module, *(f"{node.module}.{alias.name}" for alias in node.names)]
        for path in (name.replace(".", "/") for name in names):
            yield from (f"{path}.py", f"{path}/__init__.py")


def test_every_module_that_the_page_can_import_is_shipped(site: Path) -> None:
    shipped = shipped_files(site) | shipped_files(site, f"optional/{LIBRARY}")
    with zipfile.ZipFile(io.BytesIO(read_pyodide(site)["vendor/python_stdlib.zip"])) as stdlib:
        existing = set(stdlib.namelist())
    existing |= {path.relative_to(ROOT).as_posix() for path in ROOT.glob("lms_desktop/**/*.py")}
    left_out = {path for path in existing - shipped if not path.startswith("lms_desktop/system/windows/")}
    ours = [name for name in shipped if name.startswith("lms_desktop/")]

    assert builder.has_bytecode(site)
    assert not any(name.startswith("chardet") for name in shipped)
    assert {"pdb.py", "lms_desktop/app.py"} <= left_out
    assert [(name, path) for name in ours for path in imported_paths(ROOT / name) if path in left_out] == []


def test_only_the_ways_into_practice_import_its_code(site: Path) -> None:
    optional = shipped_files(site, f"optional/{LIBRARY}")
    first = [name for name in shipped_files(site) if name.startswith("lms_desktop/")]

    assert {"fsrs/scheduler.py", "lms_desktop/client/tutor/practice_queue.py"} <= optional
    assert [name for name in first if optional.intersection(imported_paths(ROOT / name))] == [
        "lms_desktop/web/screens/practice.py"
    ]


def test_bytecode_is_reused_only_for_the_same_sources(site: Path, tmp_path: Path) -> None:
    files = read_pyodide(site) | {"python/greeting.py": b"TEXT = 'hello'", "python/unused.py": b""}
    changed = files | {"python/greeting.py": b"TEXT = 'howdy'"}
    compiled = Precompiler(find_nodejs(), tmp_path).compile_imports(files, "import greeting")
    without_nodejs = Precompiler(None, tmp_path)

    assert compiled is not None
    assert compiled.keys() == {"python/greeting.py"}
    assert b"hello" in compiled["python/greeting.py"]
    assert without_nodejs.compile_imports(files, "import greeting") == compiled
    assert without_nodejs.compile_imports(changed, "import greeting") is None


@pytest.mark.slow
@async_test
async def test_modules_that_are_imported_on_demand_work(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    paths = [tmp_path / f"{encoding}.txt" for encoding in ("cp1252", "utf-16", "utf-8-sig")]
    for path in paths:
        path.write_text(f"Un été en {path.stem} à 5 €", path.stem)
    subtitles = tmp_path / "talk.vtt"
    subtitles.write_text("WEBVTT\n\n00:00.000 --> 00:02.000\nBonjour\n", "utf-8")
    recording = tmp_path / "talk.wav"
    with wave.open(str(recording), "wb") as sound:
        sound.setparams((1, 1, 8000, 0, "NONE", ""))
        sound.writeframes(bytes(8000))
    content = Material("Notes", text=r"Half is $\frac{1}{2}$ &hearts; <https://école.example>")
    sent = await add_material(
        classroom.instructor,
        course=classroom.course,
        content=content,
        paths=[*paths, recording, subtitles],
    )
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await wait_for_status(page, "online")
        await page.goto(f"{gateway.url}/#/material/{sent.record_id}")
        await expect(page.locator("math mfrac")).to_be_visible()
        for path in paths:
            await page.get_by_role("link", name=path.name).click()
            await expect(page.locator(".lines")).to_have_text(f"Un été en {path.stem} à 5 €")
            await page.go_back()
        await page.get_by_role("link", name=recording.name).click()
        await expect(page.locator("audio")).to_have_js_property("textTracks.0.cues.0.text", "Bonjour")


@pytest.mark.slow
@async_test
async def test_chardet_is_fetched_only_for_a_file_that_needs_it(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    texts = {"utf-8": "Un été à 5 €", "cp1256": "يتبخر الماء من البحر", "gb18030": "请检查答案的符号"}
    for encoding, text in texts.items():
        (tmp_path / f"{encoding}.txt").write_text(text, encoding)
    paths = [tmp_path / f"{encoding}.txt" for encoding in texts]
    sent = await add_material(
        classroom.instructor, course=classroom.course, content=Material("Notes"), paths=paths
    )
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await wait_for_status(page, "online")
        await page.goto(f"{gateway.url}/#/material/{sent.record_id}")
        for encoding, text in texts.items():
            await page.get_by_role("link", name=f"{encoding}.txt").click()
            await expect(page.locator(".lines")).to_have_text(text)
            if encoding == "utf-8":
                assert not await has_library(page, "chardet")
            else:
                await eventually(lambda: has_library(page, "chardet"))
            await page.go_back()


@pytest.mark.slow
@async_test
async def test_the_page_runs_from_sources_if_it_is_built_without_nodejs(
    classroom: Classroom, site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(site.with_name("downloads"), tmp_path / "web" / "downloads")
    monkeypatch.setattr(builder, "WEB_FOLDER", tmp_path / "web")
    monkeypatch.setitem(sys.modules, "playwright", None)
    plain = builder.prepare_site()
    monkeypatch.undo()
    assert not builder.has_bytecode(plain)

    with GatewayProcess(classroom.school.nodes[0].data, plain) as gateway:
        await enable_gateway(classroom.admin, gateway.url)
        async with open_phone(tmp_path / "profile") as phone:
            page = await phone.new_page()
            await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
            await expect(page.get_by_test_id("due").get_by_role("link")).to_have_count(1)
