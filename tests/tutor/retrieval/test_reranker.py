"""The cross-encoders on each backend, and the order in which they are downloaded."""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from lms_desktop.cli import tutor
from lms_desktop.tutor.model_catalog import XLMR_VOCABULARY, PinnedFile, PinnedModel, file_sha256
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval import reranker as rerankers
from lms_desktop.tutor.retrieval.encoder import ENCODER
from lms_desktop.tutor.retrieval.reranker import (
    ENGLISH,
    MULTILINGUAL,
    PROBE_TOLERANCE,
    PROBES,
    PUBLISHED_GRAPH_FILE,
    QUANTIZED,
    Probe,
    Reranker,
    find_reranker,
    load_reranker,
)
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer
from tests.tutor.hub import REPOSITORY, REVISION, Mirror, serve
from tests.tutor.model_folders import write_model

QUESTION = "How many people live in Berlin?"
TEXTS = (
    "Berlin had a population of 3,520,031 registered inhabitants in an area of 891.82 square kilometers.",
    "Berlin is well known for its museums.",
)
MODEL_CARD_PROBES = (Probe(QUESTION, TEXTS[0], 8.61), Probe(QUESTION, TEXTS[1], -4.32))  # of `ENGLISH`
TOKEN_COUNTER = Path(__file__).with_name("token_counter.onnx")  # from `tests.tutor.tools.export_encoder`
TOKEN_COUNTER_PROBE = Probe("a", "b", 6.0)
GRAPH_NAME = Path(PUBLISHED_GRAPH_FILE).name
INSTALLED_VOCABULARY = ENCODER.folder / XLMR_VOCABULARY.name
INSTALLED_MULTILINGUAL = MULTILINGUAL.folder


@pytest.mark.parametrize("backend", ["onnx", pytest.param("auto", marks=pytest.mark.llm)])
def test_scores_match_the_published_weights(backend: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(bert.BACKEND_VARIABLE, backend)
    model = find_reranker()
    probes = MODEL_CARD_PROBES if model is ENGLISH else PROBES
    reranker = load_reranker(prefer_addon=True)
    logits = [reranker.score(probe.question, [probe.text])[0] for probe in probes]
    tolerance = PROBE_TOLERANCE if model is QUANTIZED else 0.3
    np.testing.assert_allclose(logits, [probe.logit for probe in probes], atol=tolerance)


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
    """A Hub with small doubles of the encoder and the three rerankers, none of which is installed."""
    folder = write_model(tmp_path / "served")
    monkeypatch.setattr(bert, "SEARCH_MODELS_FOLDER", tmp_path / "share")
    files = tuple(PinnedFile(path.name, path.stat().st_size, file_sha256(path)) for path in folder.iterdir())
    sample = bert.SearchModel(PinnedModel("sample", REPOSITORY, REVISION, files), "")
    sample.install(folder)
    digest = file_sha256(sample.folder / bert.WEIGHTS_FILE)
    shutil.rmtree(sample.folder)
    encoder, *others = (
        bert.SearchModel(replace(sample.published, name=model.published.name), digest)
        for model in (ENCODER, MULTILINGUAL, ENGLISH)
    )
    monkeypatch.setattr(tutor, "ENCODER", encoder)
    offer_rerankers(monkeypatch, pin_graph(TOKEN_COUNTER_PROBE), *others)
    shutil.copy(INSTALLED_VOCABULARY, folder)
    shutil.copy(TOKEN_COUNTER, folder / GRAPH_NAME)
    with serve(folder) as server:
        yield server


def pin_graph(*probes: Probe) -> bert.SearchModel:
    return replace(QUANTIZED, published=replace(QUANTIZED.published, repository=REPOSITORY), probes=probes)


def offer_rerankers(monkeypatch: pytest.MonkeyPatch, *models: bert.SearchModel) -> None:
    monkeypatch.setattr(tutor, "RERANKERS", models)
    monkeypatch.setattr(rerankers, "RERANKERS", models)


def get_models(mirror: Mirror) -> set[str]:
    """Run the download command, which must succeed, and return the names of the models' folders."""
    assert tutor.main(["get", "minilm", "--from", mirror.address], data=mirror.folder.parent / "data") == 0
    return {path.name for path in ENCODER.folder.parent.iterdir()}


def test_published_graph_is_preferred_and_downloaded_once(mirror: Mirror) -> None:
    assert get_models(mirror) == {"minilm", "mmarco-onnx"}
    assert load_reranker(prefer_addon=True).score("a", ["b", "b b b"]).tolist() == [6, 8]
    mirror.seen.clear()
    get_models(mirror)
    assert not mirror.seen


def test_damaged_graph_is_not_loaded_and_is_downloaded_again(mirror: Mirror) -> None:
    get_models(mirror)
    (QUANTIZED.folder / PUBLISHED_GRAPH_FILE).write_bytes(b"damaged")
    with pytest.raises(bert.EncoderError, match="tutor get minilm"):
        load_reranker(prefer_addon=False)
    get_models(mirror)
    assert find_reranker().folder == QUANTIZED.folder


@pytest.mark.parametrize("fault", ["missing", "not a graph", "another model"])
def test_full_weights_replace_an_unusable_graph(
    mirror: Mirror, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], fault: str
) -> None:
    if fault == "missing":
        (mirror.folder / GRAPH_NAME).unlink()
    elif fault == "not a graph":
        (mirror.folder / GRAPH_NAME).write_text("<html>Blocked by the school's filter</html>")
    else:
        offer_rerankers(monkeypatch, pin_graph(*PROBES), *rerankers.RERANKERS[1:])
    assert get_models(mirror) == {"minilm", "mmarco"}
    assert "Skipped mmarco-onnx" in capsys.readouterr().out


def test_english_reranker_is_the_last_resort_until_a_later_download(
    mirror: Mirror, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    available = rerankers.RERANKERS
    blocked = (
        replace(model, published=replace(model.published, repository="a/b")) for model in available[:2]
    )
    offer_rerankers(monkeypatch, *blocked, available[2])
    for _ in range(2):
        get_models(mirror)
        assert find_reranker().folder == ENGLISH.folder
        assert "only English" in capsys.readouterr().out
    offer_rerankers(monkeypatch, *available)
    assert get_models(mirror) == {"minilm", "reranker", "mmarco-onnx"}
    assert find_reranker().folder == QUANTIZED.folder


@pytest.mark.llm
@pytest.mark.filterwarnings("ignore")  # torch's tracer warns about itself and the model
def test_quantized_export_of_the_real_model_passes_the_probes(
    mirror: Mirror, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("onnx")
    if not INSTALLED_MULTILINGUAL.exists():
        pytest.skip("needs the multilingual reranker's full weights")
    from tests.tutor.tools.quantize_reranker import export_quantized

    export_quantized(INSTALLED_MULTILINGUAL, mirror.folder / GRAPH_NAME)
    offer_rerankers(monkeypatch, pin_graph(*PROBES), *rerankers.RERANKERS[1:])
    assert get_models(mirror) == {"minilm", "mmarco-onnx"}
    reranker = load_reranker(prefer_addon=False)
    answer, unrelated = reranker.score(QUESTION, TEXTS)
    assert answer > reranker.calibration.answers > unrelated
