"""The cross-encoders on each backend, and the order in which they are downloaded."""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from lms_desktop.cli import tutor
from lms_desktop.system.filesystem import file_sha256
from lms_desktop.tutor.model_catalog import PinnedFile, PinnedModel
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval import reranker as rerankers
from lms_desktop.tutor.retrieval.encoder import ENCODER
from lms_desktop.tutor.retrieval.reranker import (
    ENGLISH,
    MULTILINGUAL,
    Reranker,
    find_reranker,
    load_reranker,
)
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer
from tests.tutor.hub import REPOSITORY, REVISION, Mirror, serve
from tests.tutor.model_folders import write_model


class Probe(NamedTuple):
    """A question, a text and the logit that the model's float32 weights give them."""

    question: str
    text: str
    logit: float


PROBES = (
    Probe("what do enzymes do", "Enzymes are proteins that speed up reactions.", 1.47),
    Probe("what do enzymes do", "A river deposits sand where it slows down.", -3.76),
    Probe("où le fleuve dépose-t-il du sable", "Un fleuve dépose du sable là où il ralentit.", 6.93),
    Probe("wie entsteht ein Gletscher", "Ein Fluss lagert Sand ab, wo er langsamer wird.", -3.98),
    Probe("що таке осмос", "Osmosis is the movement of water through a membrane.", 4.46),
    Probe("ما هي الخلية", "الخلية هي أصغر وحدة في الكائن الحي.", 4.54),
)
QUESTION = "How many people live in Berlin?"
TEXTS = (
    "Berlin had a population of 3,520,031 registered inhabitants in an area of 891.82 square kilometers.",
    "Berlin is well known for its museums.",
)
MODEL_CARD_PROBES = (Probe(QUESTION, TEXTS[0], 8.61), Probe(QUESTION, TEXTS[1], -4.32))  # of `ENGLISH`


@pytest.mark.parametrize("backend", ["onnx", pytest.param("auto", marks=pytest.mark.llm)])
def test_scores_match_the_published_weights(backend: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(bert.BACKEND_VARIABLE, backend)
    model = find_reranker()
    probes = MODEL_CARD_PROBES if model is ENGLISH else PROBES
    reranker = load_reranker(prefer_addon=True)
    assert isinstance(reranker, rerankers.SentenceTransformerReranker) == (backend == "auto")
    logits = [reranker.score(probe.question, [probe.text])[0] for probe in probes]
    np.testing.assert_allclose(logits, [probe.logit for probe in probes], atol=0.3)


def test_long_input_is_truncated(reranker: Reranker) -> None:
    first, second = reranker.score(QUESTION * 200, [TEXTS[0] * 200, TEXTS[0] * 200 + TEXTS[1]])
    assert first == pytest.approx(second, abs=1e-3)


def test_long_question_leaves_room_for_the_text() -> None:
    tokenizer = XlmrTokenizer(ENCODER.folder)
    ((_, a, b, _),) = tokenizer.encode(["a b"], 8)
    assert tokenizer.encode_pair("a " * 50, "b " * 50, 8) == [0, a, a, 2, 2, b, b, 2]
    assert tokenizer.encode_pair("a", "b " * 50, 8) == [0, a, 2, 2, b, b, b, 2]


# --- downloads ---


@pytest.fixture
def mirror(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Mirror]:
    """A Hub with small doubles of the encoder and both rerankers, none of which is installed."""
    folder = write_model(tmp_path / "served")
    monkeypatch.setattr(bert, "SEARCH_MODELS_FOLDER", tmp_path / "share")
    files = tuple(
        PinnedFile(path.name, path.stat().st_size, file_sha256(path).hex()) for path in folder.iterdir()
    )
    sample = bert.SearchModel(PinnedModel("sample", REPOSITORY, REVISION, files), "")
    sample.install(folder)
    digest = file_sha256(sample.folder / bert.WEIGHTS_FILE).hex()
    shutil.rmtree(sample.folder)
    encoder, *others = (
        bert.SearchModel(replace(sample.published, name=model.published.name), digest)
        for model in (ENCODER, MULTILINGUAL, ENGLISH)
    )
    monkeypatch.setattr(tutor, "ENCODER", encoder)
    offer_rerankers(monkeypatch, *others)
    with serve(folder) as server:
        yield server


def offer_rerankers(monkeypatch: pytest.MonkeyPatch, *models: bert.SearchModel) -> None:
    monkeypatch.setattr(tutor, "RERANKERS", models)
    monkeypatch.setattr(rerankers, "RERANKERS", models)


def get_models(mirror: Mirror) -> set[str]:
    """Run the download command, which must succeed, and return the names of the models' folders."""
    assert tutor.main(["get", "minilm", "--from", mirror.address], data=mirror.folder.parent / "data") == 0
    return {path.name for path in ENCODER.folder.parent.iterdir()}


def test_multilingual_reranker_is_preferred_and_downloaded_once(mirror: Mirror) -> None:
    assert get_models(mirror) == {"minilm", "mmarco"}
    mirror.seen.clear()
    get_models(mirror)
    assert not mirror.seen


def test_damaged_reranker_is_not_loaded_and_is_downloaded_again(mirror: Mirror) -> None:
    get_models(mirror)
    (MULTILINGUAL.folder / bert.WEIGHTS_FILE).write_bytes(b"damaged")
    with pytest.raises(bert.EncoderError, match="tutor get minilm"):
        load_reranker(prefer_addon=False)
    get_models(mirror)
    assert find_reranker().folder == MULTILINGUAL.folder


def test_computer_without_a_reranker_is_told_how_to_get_one(mirror: Mirror) -> None:
    get_models(mirror)
    MULTILINGUAL.folder.rename(MULTILINGUAL.folder.with_name("moved"))
    reranker, warning = rerankers.load_optional_reranker(prefer_addon=False)
    assert reranker is None
    assert "tutor get minilm" in str(warning)
    get_models(mirror)
    assert find_reranker().folder == MULTILINGUAL.folder


def test_english_reranker_is_the_last_resort_until_a_later_download(
    mirror: Mirror, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    multilingual, english = rerankers.RERANKERS
    blocked = replace(multilingual, published=replace(multilingual.published, repository="a/b"))
    offer_rerankers(monkeypatch, blocked, english)
    for _ in range(2):
        get_models(mirror)
        assert find_reranker().folder == ENGLISH.folder
        assert "only English" in capsys.readouterr().out
    offer_rerankers(monkeypatch, multilingual, english)
    assert get_models(mirror) == {"minilm", "reranker", "mmarco"}
    assert find_reranker().folder == MULTILINGUAL.folder
