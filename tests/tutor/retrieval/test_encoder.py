"""The encoder: parity of its backends, batching, privacy and model verification."""

import json
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import psutil
import pytest
from pypdf import PdfReader

from lms_desktop.resources import resource
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval import encoder as under_test
from lms_desktop.tutor.retrieval.bert import BACKEND_VARIABLE
from lms_desktop.tutor.retrieval.encoder import (
    ENCODER,
    EncoderError,
    OnnxEncoder,
    load_encoder,
)


def default_environment() -> dict[str, str]:
    """Return the environment without the variables that select a backend or suppress telemetry."""
    overrides = (BACKEND_VARIABLE, "ORT_DISABLE_TELEMETRY", "CI", "GITHUB_ACTIONS")
    return {name: value for name, value in os.environ.items() if name not in overrides}


@pytest.fixture(scope="module")
def encoder() -> OnnxEncoder:
    return OnnxEncoder(ENCODER.folder)


@pytest.fixture(scope="module")
def texts() -> list[str]:
    """200 texts: excerpts of the demo courses, mostly 1 to 60 words long, and some edge cases."""
    words = [
        word
        for path in sorted(resource("courses").rglob("*.pdf"))
        for page in PdfReader(path).pages
        for word in page.extract_text().split()
    ]
    assert len(words) > 1000, "the demo courses have text"
    rng = random.Random(7)
    edge_cases = [
        "",
        "?",
        "why",
        "ÉTUDE über naïve café",
        "\u4f60\u597d \u043f\u0440\u0438\u0432\u0435\u0442",
        "a" * 3000,
        "x\u0000y \U0001f600",
    ]
    lengths = [400, 300, 200, *(rng.randint(1, 60) for _ in range(197 - len(edge_cases)))]
    starts = [rng.randrange(len(words)) for _ in lengths]
    return edge_cases + [
        " ".join(words[start:][:length]) for start, length in zip(starts, lengths, strict=True)
    ]


def test_embedding_table_is_not_loaded_into_memory(encoder: OnnxEncoder) -> None:
    """The table is 96 MB."""
    process = psutil.Process()
    before = process.memory_info().rss
    assert encoder._token_embeddings.lookup(range(0, 250_000, 100)).shape == (2500, under_test.EMBEDDING_DIM)
    assert process.memory_info().rss - before < 30e6


@pytest.mark.llm
def test_matches_sentence_transformers_in_offline_mode(
    encoder: OnnxEncoder, texts: list[str], tmp_path: Path
) -> None:
    script = (
        "import json, sys, numpy as np\n"
        "from lms_desktop.tutor.retrieval.encoder import load_encoder\n"
        "encoder = load_encoder(prefer_addon=True)\n"
        "from concurrent.futures import ThreadPoolExecutor\n"
        "texts, methods = json.load(sys.stdin), (encoder.encode, encoder.encode_queries)\n"
        "np.save(sys.argv[1], list(ThreadPoolExecutor().map(lambda encode: encode(texts), methods)))\n"
        "from huggingface_hub import constants\n"
        "print(type(encoder).__name__, constants.HF_HUB_OFFLINE, constants.HF_HUB_DISABLE_TELEMETRY, sep='|')"
    )
    reference = tmp_path / "theirs.npy"
    process = subprocess.run(
        [sys.executable, "-c", script, reference],
        input=json.dumps(texts),
        env=default_environment(),
        capture_output=True,
        text=True,
    )
    name, *offline_flags = process.stdout.strip().split("|")
    assert name == "SentenceTransformerEncoder", process.stderr
    assert offline_flags == ["True", "True"]
    for encode, expected in zip((encoder.encode, encoder.encode_queries), np.load(reference), strict=True):
        cosines = np.sum(encode(texts) * expected, axis=1)
        assert cosines.min() >= 0.99, texts[int(cosines.argmin())]
        assert cosines.mean() >= 0.998


@pytest.mark.llm
def test_sentence_transformers_passes_the_safety_and_relevance_tests(tmp_path: Path) -> None:
    process = subprocess.run(
        [sys.executable, "-m", "pytest", "--basetemp", tmp_path, Path(__file__).parents[1] / "relevance"],
        env=os.environ | {BACKEND_VARIABLE: "auto"},
        capture_output=True,
        text=True,
    )
    assert process.returncode == 0, process.stdout


def test_embeddings_are_normalised_and_independent_of_batching(
    encoder: OnnxEncoder, texts: list[str]
) -> None:
    vectors = encoder.encode(texts[:40])
    assert vectors.shape == (40, 384)
    assert vectors.dtype == np.float32
    np.testing.assert_allclose(np.linalg.norm(vectors, axis=1), 1, atol=1e-5)
    alone = np.concatenate([encoder.encode([text]) for text in texts[:10]])
    np.testing.assert_allclose(alone, vectors[:10], atol=1e-5)


def test_empty_input_gives_empty_array(encoder: OnnxEncoder) -> None:
    assert encoder.encode([]).shape == (0, 384)


def test_related_texts_have_higher_similarity(encoder: OnnxEncoder) -> None:
    sky, blue, bread = encoder.encode(
        [
            "Why is the sky blue?",
            "The sky looks blue because air scatters short waves.",
            "How do I bake bread?",
        ]
    )
    assert sky @ blue > 0.6
    assert sky @ bread < 0.2


def test_long_text_is_truncated(encoder: OnnxEncoder) -> None:
    text = "the cell divides " * 100
    ends = encoder.encode([text + "quietly", text + "and then some other things happen"])
    assert ends[0] @ ends[1] > 0.999999


@pytest.fixture
def copied_encoder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    shutil.copytree(ENCODER.folder, tmp_path / "minilm")
    monkeypatch.setattr(bert, "SEARCH_MODELS_FOLDER", tmp_path)
    return tmp_path / "minilm"


def test_modified_weights_are_rejected(copied_encoder: Path) -> None:
    altered = bytearray((copied_encoder / "model.safetensors").read_bytes())
    altered[-1] ^= 1
    (copied_encoder / "model.safetensors").write_bytes(altered)
    with pytest.raises(EncoderError, match=r"model\.safetensors is corrupt: .* tutor get minilm"):
        load_encoder(prefer_addon=False)


def test_missing_file_error_includes_download_command(copied_encoder: Path) -> None:
    (copied_encoder / "tokenizer.json").unlink()
    with pytest.raises(EncoderError, match=r"tokenizer\.json is missing.* lms-desktop tutor get minilm"):
        load_encoder(prefer_addon=False)


def test_unloadable_runtime_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "onnxruntime", None)
    with pytest.raises(EncoderError, match=r"Cannot load ONNX Runtime: .* Reinstall"):
        load_encoder(prefer_addon=False)


def test_onnx_runtime_records_no_telemetry(tmp_path: Path) -> None:
    """By default it stores a device ID and a queue of events for upload in the user's cache folder."""
    script = "from lms_desktop.tutor.retrieval.encoder import *; load_encoder(False).encode(['why?'])"
    folders = dict.fromkeys(("HOME", "XDG_CACHE_HOME", "LOCALAPPDATA"), str(tmp_path))
    subprocess.run([sys.executable, "-c", script], env=default_environment() | folders, check=True)
    assert not list(tmp_path.rglob("Microsoft"))


def test_onnx_encoder_does_not_import_torch() -> None:
    check = (
        "import sys; from lms_desktop.tutor.retrieval.encoder import load_encoder;"
        "load_encoder(False).encode(['why?']);"
        "print([name for name in ('torch', 'transformers', 'sentence_transformers')"
        " if name in sys.modules])"
    )
    process = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=60, check=True
    )
    assert process.stdout.strip() == "[]"
