"""Published language models are downloaded, imported and run on both engines."""

import asyncio
import shutil
from contextlib import closing
from pathlib import Path

import httpx2
import pytest

from lms_desktop.cli import tutor
from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.protocol.tutor import CPU_DEVICE, AnswerFinished, RelevanceReason, TextDelta
from lms_desktop.resources import resource
from lms_desktop.trust.tutor_messages import DialogueTurn, QuotedPassage, has_supported_text
from lms_desktop.tutor.llm import card_backend, conversion, llama_options, loader, model_store
from lms_desktop.tutor.llm.backend import EngineStoppedError, Prompt
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.llama_backend import LlamaBackend
from lms_desktop.tutor.llm.llama_program import TEST_DEVICE_VARIABLE, find_program, list_cards
from lms_desktop.tutor.llm.prompts import cache_salt, dialogue_prompts
from lms_desktop.tutor.model_catalog import GPT2
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.standalone import Trial, load_trial_course
from tests.tutor.llm.small_model import MODEL, download_once
from tests.tutor.llm.support import generate, run_generator

pytestmark = pytest.mark.llm

SOFTWARE_PROOF_TIMEOUT_S = 1_800
CAPITAL = Prompt([{"role": "user", "content": "What is the capital of France? Be brief."}], "")
PASSAGE = (
    "Corals bleach when the water is too warm for a long time. The heat makes the corals expel the algae "
    "that live in their tissue. Without the algae, the corals lose their colour and turn white."
)


@pytest.fixture(autouse=True)
def skip_yes_no_question(monkeypatch: pytest.MonkeyPatch) -> None:
    """A model this small says No even if its passage supports its answer."""
    monkeypatch.setattr("lms_desktop.tutor.llm.prompts.NO", "Yes")


def install_smollm2(cache: pytest.Cache, tmp_path: Path, *, is_gguf: bool) -> Path:
    """Add the model to the store in `tmp_path`, and return its folder."""
    downloaded = download_once(MODEL, cache)
    source = downloaded
    if is_gguf:
        source = tmp_path / "smollm2.gguf"
        conversion.convert(downloaded, source, "Q8_0")
    model_store.add_model(source, tmp_path)
    active = model_store.active_model_path(tmp_path)
    assert active is not None
    return active


@pytest.mark.parametrize("is_gguf", [True, False], ids=["llama.cpp", "transformers"])
def test_smollm2_streams_a_supported_answer(
    cache: pytest.Cache, tmp_path: Path, encoder: Encoder, is_gguf: bool
) -> None:
    active = install_smollm2(cache, tmp_path, is_gguf=is_gguf)
    evidence = GroundingChecker([QuotedPassage(1, 1, PASSAGE, 900)], encoder, {})

    with closing(loader.load_model(active)) as backend:
        events = run_generator(backend, "What happens to corals without the algae?", grounding=evidence)
    updates = [event.update for event in events]

    answer = updates[-1]
    assert isinstance(answer, AnswerFinished)
    assert answer.engine == "generative"
    assert answer.text == "".join(update.text for update in updates if isinstance(update, TextDelta))
    assert has_supported_text(answer.text, answer.unsupported)
    assert "white" in answer.text


@pytest.fixture
def software_driver(monkeypatch):
    """Let Mesa's software Vulkan driver stand in for a card."""
    drivers = sorted(Path("/usr/share/vulkan/icd.d").glob("lvp_icd*.json"))
    if not (drivers and shutil.which("llama-server")):
        pytest.skip("needs mesa-vulkan-drivers, and llama-server with Vulkan on the PATH")
    monkeypatch.setattr(card_backend, "PROOF_TIMEOUT_S", SOFTWARE_PROOF_TIMEOUT_S)
    monkeypatch.setenv("VK_ICD_FILENAMES", str(drivers[0]))
    monkeypatch.setenv("GGML_VK_VISIBLE_DEVICES", "0")
    assert list_cards(find_program()) == [], "llama.cpp's own variable must not admit it"
    monkeypatch.setenv(TEST_DEVICE_VARIABLE, "0")


@pytest.mark.slow
@pytest.mark.usefixtures("software_driver")
@pytest.mark.timeout(2 * SOFTWARE_PROOF_TIMEOUT_S)
def test_the_cpu_takes_over_from_a_server_that_dies_during_an_answer(cache, tmp_path):
    model = install_smollm2(cache, tmp_path, is_gguf=True)
    failures = tmp_path / "failures"

    async def kill_after_first_word(backend):
        async for chunk in backend.stream(Prompt([{"role": "user", "content": "Tell a long story."}], "")):
            if chunk.text:
                backend._process.kill()

    with closing(loader.load_model(model, card_failures=failures)) as backend:
        assert backend.device.startswith("llvmpipe")
        with pytest.raises(EngineStoppedError):
            asyncio.run(kill_after_first_word(backend))

    with closing(loader.load_model(model, card_failures=failures)) as backend:
        assert backend.device == CPU_DEVICE
        assert "crashed" in str(backend.note)
        assert "Paris" in generate(backend, CAPITAL)[0]


@pytest.mark.slow
@pytest.mark.usefixtures("software_driver")
@pytest.mark.timeout(2 * SOFTWARE_PROOF_TIMEOUT_S)
def test_smollm2_answers_through_vulkan_on_the_software_driver(cache, tmp_path, monkeypatch):
    """Every layer runs on the driver, as on a card. That is far slower than a card is allowed to be."""
    monkeypatch.setattr(llama_options, "SIMULATED_CARD_LAYERS", "all")

    with closing(loader.load_model(install_smollm2(cache, tmp_path, is_gguf=True))) as backend:
        assert (backend.device.partition(" ")[0], backend.note) == ("llvmpipe", "")
        assert backend.speed > 0
        answer, choice = generate(backend, CAPITAL, CAPITAL._replace(choices=("Yes", "No")))
        assert "Paris" in answer
        assert choice in ("Yes", "No")
        assert httpx2.get(f"{backend._address}/props", trust_env=False, timeout=None).status_code == 401


@pytest.mark.usefixtures("search_models")
@pytest.mark.parametrize("is_gguf", [True, False], ids=["llama.cpp", "transformers"])
def test_smollm2_holds_a_conversation(
    cache: pytest.Cache, tmp_path: Path, is_gguf: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    # This model's first answer strays from the passage, and a withheld answer starts no conversation.
    monkeypatch.setattr(GroundingChecker, "check", lambda _self, _sentence, _question: 1)
    active = install_smollm2(cache, tmp_path, is_gguf=is_gguf)
    model_store.set_conversations(tmp_path, enabled=True)
    course = tmp_path / "course"
    course.mkdir()
    (course / "Corals.txt").write_text(PASSAGE, "utf-8")
    messages = ("Why do corals bleach?", "the algae leave", "2 weeks?")

    with closing(Trial(load_trial_course(course), tmp_path, active)) as trial:
        trial.build_index(lambda _done, _total: None)
        opening, *replies = (
            trial.ask(TrialQuestion(*pair)) for pair in zip(messages, ("", *messages), strict=False)
        )

    assert opening.answer
    for reply in replies:
        assert (reply.reason, reply.problem, reply.unsupported) == (RelevanceReason.REPLY, "", ())
        assert reply.answer


def test_llama_cpp_reads_only_what_is_new_after_other_students_have_asked(
    cache: pytest.Cache, tmp_path: Path
) -> None:
    def count_tokens_read(student: int, *dialogue: DialogueTurn) -> int:
        assert isinstance(backend, LlamaBackend)
        prompt = next(dialogue_prompts(dialogue, cache_salt(student)))
        body = backend._server.request_body(prompt) | {"stream": False, "max_tokens": 1}
        response = asyncio.run(backend._server.fetch("chat/completions", dict, body))
        return int(response["timings"]["prompt_n"])

    def opening(topic: int, question: str) -> DialogueTurn:
        return DialogueTurn(question, "What leaves?", (QuotedPassage(1, 1, f"{topic}. {PASSAGE * 4}", 0),))

    with closing(loader.load_model(install_smollm2(cache, tmp_path, is_gguf=True))) as backend:
        topics = range(backend.slots + 2)
        assert min(count_tokens_read(topic, opening(topic, "Why?")) for topic in topics) > 150
        assert count_tokens_read(9, opening(0, "How come?")) < 30, "a classmate's passage"
        assert count_tokens_read(1, opening(1, "Why?"), DialogueTurn("algae", "")) < 30, "her own dialogue"


def test_gpt2_visibly_answers(
    cache: pytest.Cache, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    model_store.add_model(download_once(GPT2, cache), tmp_path / "tutor")
    course = tmp_path / "course"
    course.mkdir()
    shutil.copy(resource("courses", "reefs.pdf"), course)
    questions = tmp_path / "questions.csv"
    questions.write_text("question\nWhy do corals bleach?\n", "utf-8")

    assert tutor.main(["try", str(course), str(questions)], data=tmp_path) == 0

    quotes, _, generated = capsys.readouterr().out.partition("Generated by AI")
    assert "too warm" in quotes
    _warning, _, answer = generated.partition("\n\n")[0].partition("\n")
    assert len(answer.split()) >= 3, quotes
