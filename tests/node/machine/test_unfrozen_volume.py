"""Which volumes may hold a frozen computer's data folder, and how programs find that folder."""

import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from lms_desktop import config
from lms_desktop.cli import admin, doctor, node, tutor
from lms_desktop.node.errors import UnsuitableVolumeError, VolumeMissingError
from lms_desktop.node.machine.unfrozen_volume import require_volume

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="uses POSIX mount points")

VOLUME = Path("/unfrozen/keep")


class Mount(NamedTuple):
    mountpoint: str
    fstype: str
    opts: str = "rw"


ROOT = Mount("/", "ext4")


@pytest.mark.parametrize("file_system", ["ext4", "btrfs", "NTFS"])
def test_local_volume_is_accepted(file_system: str) -> None:
    require_volume(VOLUME, [ROOT, Mount(str(VOLUME), "autofs"), Mount(str(VOLUME), file_system)])


@pytest.mark.parametrize("mounts", [[], [ROOT], [Mount("/unfrozen", "ext4")], [Mount(str(VOLUME), "autofs")]])
def test_volume_that_is_not_mounted_is_waited_for(mounts: list[Mount]) -> None:
    with pytest.raises(VolumeMissingError) as caught:
        require_volume(VOLUME, mounts)
    assert caught.value.exit_status == 1, "the service manager must restart the node"


@pytest.mark.parametrize(
    ("volume", "mount", "reason"),
    [
        (VOLUME, Mount(str(VOLUME), "overlay"), "reset at every restart"),
        (VOLUME, Mount(str(VOLUME), "tmpfs"), "reset at every restart"),
        (Path("/"), ROOT, "reset at every restart"),
        (VOLUME, Mount(str(VOLUME), "FAT32"), "keys private"),
        (VOLUME, Mount("/unfrozen", "nfs4"), "network file system"),
        (VOLUME, Mount(str(VOLUME), "NTFS", "rw,remote"), "network file system"),
    ],
)
def test_unsuitable_volume_is_refused(volume: Path, mount: Mount, reason: str) -> None:
    with pytest.raises(UnsuitableVolumeError, match=f"{reason}.*Set UNFROZEN_VOLUME"):
        require_volume(volume, [ROOT, mount])


@pytest.mark.parametrize(
    ("line", "volume"),
    [
        ('UNFROZEN_VOLUME="/srv/kept files/"', Path("/srv/kept files")),
        ("UNFROZEN_VOLUME=keep", Path("/keep")),
        ('UNFROZEN_VOLUME=""', None),
        ("UNFROZEN_VOLUME=off", None),
        ('# UNFROZEN_VOLUME="/srv/keep"', None),
    ],
)
def test_setting_is_read_from_the_defaults_file(line: str, volume: Path | None, tmp_path: Path) -> None:
    (tmp_path / "default").write_text(line + "\n")
    assert config.unfrozen_volume(tmp_path / "default") == volume


@pytest.mark.parametrize(
    ("command", "arguments"),
    [(node.main, []), (doctor.main, []), (admin.main, ["repair"]), (tutor.main, ["use", "extractive"])],
)
def test_commands_report_a_missing_volume_and_write_nothing(
    command: Callable[..., int],
    arguments: Sequence[str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.delenv("LMS_DESKTOP_DATA", raising=False)
    monkeypatch.setenv("LMS_DESKTOP_UNFROZEN_VOLUME", str(tmp_path))
    monkeypatch.setattr("os.umask", lambda _mask: 0)
    extra = {"data": config.machine_data_dir()} if command is tutor.main else {}
    assert command(arguments, **extra) == 1
    assert f"is not available ({tmp_path})" in "".join(capsys.readouterr())
    assert not list(tmp_path.iterdir())
