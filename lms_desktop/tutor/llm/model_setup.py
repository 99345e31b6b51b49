"""Recommends and installs language models, for the command line, the demo and the node's model jobs."""

import contextlib
import shutil
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import msgspec
import psutil
from filelock import FileLock, Timeout

from lms_desktop.errors import Text, as_text, join_texts, translatable
from lms_desktop.i18n import N_
from lms_desktop.protocol.models import (
    ModelAction,
    ModelInventory,
    ModelJobFailed,
    ModelOption,
    ModelProgress,
    ModelReport,
)
from lms_desktop.system.gpu import gpu_memory
from lms_desktop.tutor.llm import download, loader, model_store
from lms_desktop.tutor.llm.model_store import ModelError, ModelInfo, ProgressCallback
from lms_desktop.tutor.model_catalog import LANGUAGE_MODELS, GgufRelease, PinnedModel

_DESCRIPTIONS = {
    "smollm3": N_(
        "SmolLM3 3B. The most accurate of these models. Without a GPU, too slow for a whole class."
    ),
    "smollm2": N_("SmolLM2 1.7B. Faster, but makes more mistakes. English only."),
    "smollm2-360m": N_("SmolLM2 360M. For computers with little memory. Often wrong. English only."),
    "gpt2": N_("GPT-2. For demonstrations only: it does not follow instructions."),
}
_UNTESTED_DOWNLOAD = N_("This download has not been tested; the same model was tested in another file.")
_CPU_PREFERENCE = ("smollm3-gguf", "smollm2-gguf", "smollm2-360m-gguf", "smollm2-360m")
_GPU_PREFERENCE = ("smollm3", "smollm2")


def resolve(source: str, mirror: str = "") -> PinnedModel:
    """Return the files of a catalogue model or a repository (see `download.look_up`).

    Raises:
        ModelError: The model was not found, or this machine lacks the backend or the memory to run it.
    """
    model = LANGUAGE_MODELS.get(source) or download.look_up(source, mirror)
    check_runnable(_estimate(model))
    if isinstance(model, GgufRelease):
        return replace(download.look_up(model.source, mirror), name=model.name)
    return model


def check_runnable(info: ModelInfo) -> None:
    """Raise `ModelError` if the backend is missing, or the model would not fit even on an idle machine."""
    if missing := loader.missing_requirement(info):
        raise ModelError(
            translatable("{name} cannot be loaded: {reason}", name=info.name, reason=translatable(missing))
        )
    model_store.check_memory(info, psutil.virtual_memory().total * 9 // 10)


def activate_if_intact(name: str, tutor_dir: Path) -> ModelInfo | None:
    """Activate an installed model. Return None if it is missing or corrupt, and so must be downloaded."""
    if name in model_store.list_models(tutor_dir):
        with contextlib.suppress(ModelError):
            info = model_store.validate_model(tutor_dir / "models" / name)
            model_store.activate_model(tutor_dir, name)
            return info
    return None


def install(
    model: PinnedModel, tutor_dir: Path, *, mirror: str = "", progress: ProgressCallback | None = None
) -> ModelInfo:
    """Download, validate and activate a model. An intact installed copy is only activated.

    Raises:
        ModelError: The download failed, the model is invalid, or another download is running.
    """
    if info := activate_if_intact(model.name, tutor_dir):
        return info
    try:
        with FileLock(model_store.models_folder(tutor_dir) / ".download.lock", timeout=0):
            folder = model_store.staging_folder(tutor_dir, model.name)
            download.download_files(model, folder, mirror=mirror, progress=progress)
            return model_store.install_staged(folder, model.name, tutor_dir)
    except Timeout as error:
        raise ModelError(translatable("Another model is being downloaded. Wait for it to finish.")) from error


def recommend(runnable: Sequence[str], memory: int, gpu_bytes: int) -> str:
    """Return the best of the `runnable` catalogue models for this hardware, or "".

    A model on the CPU may take half of `memory`, which leaves the rest for the desktop and the node.
    """
    estimates = {name: _estimate(model) for name, model in LANGUAGE_MODELS.items()}
    suitable = [name for name in _GPU_PREFERENCE if model_store.fits_gpu(estimates[name], gpu_bytes)]
    suitable += [name for name in _CPU_PREFERENCE if estimates[name].memory_bytes <= memory // 2]
    return next((name for name in suitable if name in runnable), "")


def take_inventory(tutor_dir: Path, extra: Sequence[ModelOption] = ()) -> ModelInventory:
    """List `extra`, the installed models and the catalogue, without using the network or hashing files."""
    installed = model_store.list_models(tutor_dir)
    options = [*extra, *(_installed_option(tutor_dir / "models" / name) for name in installed)]
    options += [
        _option(name, _estimate(model)) for name, model in LANGUAGE_MODELS.items() if name not in installed
    ]
    memory, gpu_bytes = psutil.virtual_memory().total, gpu_memory()
    active = model_store.active_model_path(tutor_dir)
    existing = next(path for path in (tutor_dir, *tutor_dir.absolute().parents) if path.exists())
    return ModelInventory(
        tuple(sorted(options, key=lambda option: bool(option.problem) and not option.installed)),
        active.name if active else "",
        recommend([option.name for option in options if not option.problem], memory, gpu_bytes),
        memory,
        gpu_bytes,
        shutil.disk_usage(existing).free,
    )


def _estimate(model: PinnedModel | GgufRelease) -> ModelInfo:
    """Estimate a model's needs before it is downloaded, allowing 5% of the weights for the KV cache."""
    if isinstance(model, GgufRelease) or model.is_gguf:
        memory = model.size * 21 // 20 + model_store.GGUF_OVERHEAD_BYTES
        return ModelInfo(model.name, "", 0, model.size, 0, True, memory)
    memory = 4 * model.parameters * 21 // 20 + model_store.RUNTIME_OVERHEAD_BYTES
    return ModelInfo(model.name, "", model.parameters, model.size, 0, False, memory)


def _installed_option(folder: Path) -> ModelOption:
    try:
        return _option(folder.name, model_store.validate_model(folder, checksums=False), installed=True)
    except (ModelError, OSError) as error:
        return ModelOption(folder.name, "", 0, 0, True, as_text(error))


def _option(name: str, info: ModelInfo, *, installed: bool = False) -> ModelOption:
    problem: Text = ""
    try:
        check_runnable(info)
    except ModelError as error:
        problem = as_text(error)
    description = _DESCRIPTIONS.get(name.removesuffix("-gguf"))
    text = translatable(description) if description else ""
    if isinstance(LANGUAGE_MODELS.get(name), GgufRelease):
        text = join_texts(text, translatable(_UNTESTED_DOWNLOAD))
    return ModelOption(name, text, info.file_bytes, model_store.required_memory(info), installed, problem)


def run_job(folder: str, action: str, source: str) -> int:
    """Run one job for the node (`lms-desktop tutor job`) and return the exit status.

    Reports go to stdout. If the node dies, the next one fails and ends this process.
    """
    tutor_dir, extra = Path(folder), []
    try:
        match ModelAction(action):
            case ModelAction.LOOK_UP if source not in (*LANGUAGE_MODELS, *model_store.list_models(tutor_dir)):
                extra.append(_option(source, _estimate(download.look_up(source))))
            case ModelAction.DOWNLOAD:
                install(resolve(source), tutor_dir, progress=lambda *sizes: _report(ModelProgress(*sizes)))
            case ModelAction.ACTIVATE:
                model_store.activate_model(tutor_dir, source or None)
            case ModelAction.REMOVE:
                model_store.remove_model(tutor_dir, source)
        _report(take_inventory(tutor_dir, extra))
    except (ModelError, OSError) as error:
        _report(ModelJobFailed(as_text(error)))
        return 1
    return 0


def _report(report: ModelReport) -> None:
    with open(1, "wb", closefd=False) as stdout:  # sys.stdout is None in a Windows GUI program
        stdout.write(msgspec.json.encode(report) + b"\n")
