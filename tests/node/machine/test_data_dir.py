"""The data folder must be local and exclusively locked, and its small files are written atomically."""

import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from lms_desktop.node.errors import DirectoryLockedError, NetworkDirectoryError, RoamingProfileError
from lms_desktop.node.machine.data_dir import (
    DataDirectory,
    quarantine_file,
    reject_network_path,
)
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock


@dataclass
class Mount:
    mountpoint: str
    fstype: str
    opts: str = "rw"


def test_second_node_on_the_same_folder_is_rejected(tmp_path: Path) -> None:
    held = DataDirectory.open(tmp_path)
    with pytest.raises(DirectoryLockedError) as failure:
        DataDirectory.open(tmp_path)
    assert str(tmp_path) in str(failure.value)
    assert "--data" in failure.value.hint
    held.close()
    DataDirectory.open(tmp_path).close()


def test_lock_is_released_when_its_process_is_killed(tmp_path: Path) -> None:
    holder = subprocess.Popen(
        [
            sys.executable,
            "-c",
            "import sys; from pathlib import Path\n"
            "from lms_desktop.node.machine.data_dir import DataDirectory\n"
            "folder = DataDirectory.open(Path(sys.argv[1])); print('held', flush=True); sys.stdin.read()",
            str(tmp_path),
        ],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    assert holder.stdout is not None
    assert holder.stdin is not None
    assert holder.stdout.readline().strip() == b"held"
    with pytest.raises(DirectoryLockedError):
        DataDirectory.open(tmp_path)
    holder.kill()
    holder.wait()
    holder.stdout.close()
    holder.stdin.close()
    DataDirectory.open(tmp_path).close()


@pytest.mark.parametrize("kind", ["nfs4", "cifs", "fuse.sshfs", "CIFS"])
def test_network_file_system_is_rejected(tmp_path: Path, kind: str) -> None:
    mounts = [Mount("/", "ext4"), Mount(str(tmp_path), kind)]
    with pytest.raises(NetworkDirectoryError) as failure:
        DataDirectory.open(tmp_path / "school", mounts)
    assert kind in str(failure.value)
    assert not (tmp_path / "school").exists()


def test_the_nearest_mount_decides(tmp_path: Path) -> None:
    root, local = tmp_path.anchor, tmp_path / "local"
    reject_network_path(
        local / "data", [Mount(str(tmp_path), "nfs"), Mount(str(local), "ext4"), Mount(root, "nfs")]
    )
    reject_network_path(tmp_path, [Mount(str(tmp_path) + "-other", "nfs"), Mount(root, "ext4")])
    with pytest.raises(NetworkDirectoryError):
        reject_network_path(tmp_path, [Mount(root, "NTFS", "rw,remote")])


def test_roaming_profile_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("APPDATA", str(tmp_path / "Roaming"))
    with pytest.raises(RoamingProfileError) as failure:
        DataDirectory.open(tmp_path / "Roaming" / "LMS Desktop")
    assert "outside the roaming profile" in failure.value.hint
    assert not (tmp_path / "Roaming").exists()
    DataDirectory.open(tmp_path / "Local").close()


def test_files_quarantined_in_the_same_second_do_not_collide(tmp_path: Path) -> None:
    clock = Clock(SYSTEM_CLOCK.monotonic_ms, lambda: 1_767_511_800_000)
    quarantined = []
    for content in ("first", "second", "third"):
        (tmp_path / "x.db").write_text(content)
        (tmp_path / "x.db-wal").write_text(f"{content} log")
        quarantined.append(quarantine_file(tmp_path / "x.db", clock))
    assert [path.read_text() for path in quarantined] == ["first", "second", "third"]
    assert quarantined[1].with_name(quarantined[1].name + "-wal").read_text() == "second log"
