"""Choosing the GPU add-on's wheels, with real pip and empty wheels."""

import zipfile
from pathlib import Path

import pytest
from bootstrap import SetupError, pinned_versions
from wheelhouse import Wheelhouse

TORCH = pinned_versions()["torch"]


def write_wheel(folder: Path, name: str, version: str, *requirements: str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    metadata = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    metadata += [f"Requires-Dist: {requirement}" for requirement in requirements]
    with zipfile.ZipFile(folder / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}-{version}.dist-info/METADATA", "\n".join(metadata))
        wheel.writestr(f"{name}-{version}.dist-info/WHEEL", "Wheel-Version: 1.0\n")


@pytest.fixture
def configured(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only place that pip is set to search. It has PyPI's torch, and another build that sorts higher."""
    folder = tmp_path / "configured"
    write_wheel(folder, "torch", TORCH)
    write_wheel(folder, "torch", f"{TORCH}+xpu")
    (tmp_path / "empty").mkdir()
    monkeypatch.setenv("PIP_FIND_LINKS", folder.as_uri())
    for name in ("PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL"):
        monkeypatch.setenv(name, (tmp_path / "empty").as_uri())
    return folder


def names(wheels: list[Path]) -> list[str]:
    return [wheel.name.removesuffix("-py3-none-any.whl") for wheel in wheels]


@pytest.mark.usefixtures("configured")
def test_default_torch_is_pypis_build(tmp_path: Path) -> None:
    assert names(Wheelhouse(tmp_path / "out").fill((), (), None)) == [f"torch-{TORCH}"]


@pytest.mark.usefixtures("configured")
@pytest.mark.parametrize("is_index", [False, True])
def test_torch_comes_only_from_the_named_source(tmp_path: Path, is_index: bool) -> None:
    folder = tmp_path / "named source" / "torch"
    write_wheel(folder, "torch", f"{TORCH}+cu130")
    (name,) = (wheel.name for wheel in folder.iterdir())
    (folder / "index.html").write_text(f'<!DOCTYPE html><a href="{name}">{name}</a>', "utf-8")
    source = folder.parent.as_uri() if is_index else str(folder)
    assert names(Wheelhouse(tmp_path / "out").fill((), (), source)) == [f"torch-{TORCH}+cu130"]


@pytest.mark.usefixtures("configured")
@pytest.mark.parametrize(("source", "message"), [("empty", "could not be downloaded"), ("typo", "neither")])
def test_source_without_torch_is_an_error(tmp_path: Path, source: str, message: str) -> None:
    with pytest.raises(SetupError, match=message):
        Wheelhouse(tmp_path / "out").fill((), (), str(tmp_path / source))


def test_dependencies_follow_the_target_platform_and_extras(tmp_path: Path, configured: Path) -> None:
    requirements = ("kit[blas]", "linux; os_name == 'posix'", "windows<2; os_name == 'nt'", "triton")
    write_wheel(configured, "torch", TORCH, *requirements)
    write_wheel(configured, "kit", "1", "blas; extra == 'blas'", "fft; extra == 'fft'")
    write_wheel(configured, "blas", "1", "torch")
    for version in ("1", "2"):
        write_wheel(configured, "windows", version)
    wheels = Wheelhouse(tmp_path / "out", markers={"os_name": "nt"}).fill((), {"triton"}, None)
    assert names(wheels) == ["blas-1", "kit-1", f"torch-{TORCH}", "windows-1"]
