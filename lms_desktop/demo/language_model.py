"""Gives the demo's nodes a language model from a cache that outlives the demo."""

import shutil
from pathlib import Path

from lms_desktop.tutor.llm import model_store


def share_model(model: Path, data_dir: Path) -> None:
    """Activate the installed model at `model` on the node with this data folder, by linking if possible."""
    tutor_dir = data_dir / "tutor"
    tutor_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    target = model_store.models_folder(tutor_dir) / model.name
    try:
        target.symlink_to(model, target_is_directory=True)
    except OSError:  # symbolic links need a privilege on Windows
        shutil.copytree(model, target, copy_function=_link_or_copy)
    model_store.activate_model(tutor_dir, model.name)


def _link_or_copy(source: str, target: str) -> None:
    try:
        Path(target).hardlink_to(source)
    except OSError:
        shutil.copyfile(source, target)
