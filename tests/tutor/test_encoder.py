"""The encoder: equal to sentence-transformers, the same alone as in a batch, particular about its model."""

import json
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
from lms_desktop.tutor import encoder as under_test
from lms_desktop.tutor.encoder import EncoderError, NumpyEncoder, check_weights, find_model, load_encoder


@pytest.fixture(scope="module")
def encoder(published: NumpyEncoder) -> NumpyEncoder:
    return published


@pytest.fixture(scope="module")
def texts() -> list[str]:
    """200 texts, mostly of 1 to 60 words, from the demo courses, with the odd ones that people type."""
    words = [
        word
        for path in sorted(resource("courses").rglob("*.pdf"))
        for page in PdfReader(path).pages
        for word in page.extract_text().split()
    ]
    assert len(words) > 1000, "the demo courses have text"
    chance = random.Random(7)
    odd = [
        "",
        "?",
        "why",
        "ÉTUDE über naïve café",
        "\u4f60\u597d \u043f\u0440\u0438\u0432\u0435\u0442",
        "a" * 3000,
        "x\u0000y \U0001f600",
    ]
    lengths = [400, 300, 200, *(chance.randint(1, 60) for _ in range(197 - len(odd)))]
    starts = [chance.randrange(len(words)) for _ in lengths]
    return odd + [" ".join(words[start:][:length]) for start, length in zip(starts, lengths, strict=True)]


def test_the_vocabulary_stays_on_the_disk(encoder: NumpyEncoder) -> None:
    """It has 192 MB."""
    process = psutil.Process()
    before = process.memory_info().rss
    assert encoder._words.rows(range(0, 250_000, 100)).shape == (2500, under_test.WIDTH)
    assert process.memory_info().rss - before < 30e6


@pytest.mark.llm
def test_it_equals_sentence_transformers_which_stay_off_the_network(
    encoder: NumpyEncoder, texts: list[str], tmp_path: Path
) -> None:
    script = (
        "import json, sys, numpy as np\n"
        "from lms_desktop.tutor.encoder import load_encoder\n"
        "encoder = load_encoder(prefer_addon=True)\n"
        "np.save(sys.argv[1], encoder.encode(json.load(sys.stdin)))\n"
        "from huggingface_hub import constants\n"
        "print(type(encoder).__name__, constants.HF_HUB_OFFLINE, constants.HF_HUB_DISABLE_TELEMETRY, sep='|')"
    )
    theirs = tmp_path / "theirs.npy"
    done = subprocess.run(
        [sys.executable, "-c", script, theirs], input=json.dumps(texts), capture_output=True, text=True
    )
    name, *closed = done.stdout.strip().split("|")
    assert name == "AddonEncoder", done.stderr
    assert closed == ["True", "True"]
    cosines = np.sum(encoder.encode(texts) * np.load(theirs), axis=1)
    assert cosines.min() >= 0.9999, texts[int(cosines.argmin())]


def test_vectors_are_normalised_and_keep_the_order_of_the_texts(
    encoder: NumpyEncoder, texts: list[str]
) -> None:
    vectors = encoder.encode(texts[:40])
    assert vectors.shape == (40, 384)
    assert vectors.dtype == np.float32
    np.testing.assert_allclose(np.linalg.norm(vectors, axis=1), 1, atol=1e-5)
    alone = np.concatenate([encoder.encode([text]) for text in texts[:10]])
    np.testing.assert_allclose(alone, vectors[:10], atol=1e-5)


def test_no_texts_give_no_vectors(encoder: NumpyEncoder) -> None:
    assert encoder.encode([]).shape == (0, 384)


def test_near_meanings_are_nearer(encoder: NumpyEncoder) -> None:
    sky, blue, bread = encoder.encode(
        [
            "Why is the sky blue?",
            "The sky looks blue because air scatters short waves.",
            "How do I bake bread?",
        ]
    )
    assert sky @ blue > 0.6
    assert sky @ bread < 0.2


def test_what_is_beyond_256_tokens_is_not_read(encoder: NumpyEncoder) -> None:
    text = "the cell divides " * 100
    ends = encoder.encode([text + "quietly", text + "and then some other things happen"])
    assert ends[0] @ ends[1] > 0.999999


def test_altered_weights_are_refused_by_name(tmp_path: Path) -> None:
    altered = bytearray((find_model() / "model.safetensors").read_bytes())
    altered[-1] ^= 1
    (tmp_path / "model.safetensors").write_bytes(altered)
    with pytest.raises(EncoderError, match=r"model\.safetensors is not the model .* tutor get minilm"):
        check_weights(tmp_path)


def test_a_missing_file_is_named_with_what_fetches_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    part = shutil.copytree(find_model(), tmp_path / "minilm")
    (part / "tokenizer.json").unlink()
    monkeypatch.setattr(under_test, "MINILM_FOLDER", part)
    with pytest.raises(EncoderError, match=r"tokenizer\.json is missing.* lms-desktop tutor get minilm"):
        load_encoder(prefer_addon=False)


def test_the_base_encoder_imports_no_torch() -> None:
    check = (
        "import sys; from lms_desktop.tutor.encoder import load_encoder;"
        "load_encoder(False).encode(['why?']);"
        "print([name for name in ('torch', 'transformers', 'sentence_transformers')"
        " if name in sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=60, check=True
    )
    assert done.stdout.strip() == "[]"
