"""The downloadable models, each pinned to a Hugging Face revision and file hashes."""

import hashlib
import os
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final

HUB_URL: Final = "https://huggingface.co"


def file_sha256(path: Path) -> str:
    """Return the SHA-256 of a file as a hex string."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@dataclass(frozen=True, slots=True)
class PinnedFile:
    """The expected size in bytes and hex SHA-256 of one model file."""

    name: str
    size: int
    sha256: str


@dataclass(frozen=True, slots=True)
class PinnedModel:
    """A Hugging Face model at a fixed revision."""

    name: str
    repository: str
    revision: str
    files: tuple[PinnedFile, ...]

    @property
    def size(self) -> int:
        return sum(file.size for file in self.files)

    @property
    def base_url(self) -> str:
        """Base URL of its files. `HF_ENDPOINT` selects a mirror, as in Hugging Face's own tools."""
        hub = os.environ.get("HF_ENDPOINT") or HUB_URL
        return f"{hub.rstrip('/')}/{self.repository}/resolve/{self.revision}"


GPT2: Final = PinnedModel(
    "gpt2",
    "openai-community/gpt2",
    "607a30d783dfa663caf39e06633721c8d4cfcd7e",
    (
        PinnedFile("config.json", 665, "0daed7749b4f02b8f76240d5444551d7b08712dab4d0adb8239c56ba823bb7b4"),
        PinnedFile(
            "generation_config.json", 124, "ed0b32ac72c0f5f44a719abb2d7786ea5146c871f83717b7f2018065954de02b"
        ),
        PinnedFile("merges.txt", 456_318, "1ce1664773c50f3e0cc8842619a93edc4624525b728b188a9e0be33b7726adc5"),
        PinnedFile(
            "tokenizer.json", 1_355_256, "8414cab924d8b9b33013f0d221c5862f365ee9be39c5c2bfae8a5a9e970478a6"
        ),
        PinnedFile(
            "tokenizer_config.json", 26, "5e04eb606e3a1583530a42e36c2a6b6615c86f34fe77e44d9ddeb43ff940931f"
        ),
        PinnedFile(
            "vocab.json", 1_042_301, "196139668be63f3b5d6574427317ae82f612a97c5d1cdaf36ed2256dbf636783"
        ),
        PinnedFile(
            "model.safetensors",
            548_105_171,
            "248dfc3911869ec493c76e65bf2fcf7f615828b0254c12b473182f0f81d3a707",
        ),
    ),
)
"""GPT-2 small, 124 million parameters (Radford et al. 2019; MIT licence)."""
MINILM: Final = PinnedModel(
    "minilm",
    "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2",
    "e8f8c211226b894fcb81acc59f3b34ba3efd5f42",
    (
        PinnedFile("config.json", 645, "6300193cb75e01cf80c96decef7187dfb33094d97cc1490b7ead6ff134476e4e"),
        PinnedFile("modules.json", 229, "8f4b264b80206c830bebbdcae377e137925650a433b689343a63bdc9b3145460"),
        PinnedFile(
            "1_Pooling/config.json", 190, "4be450dde3b0273bb9787637cfbd28fe04a7ba6ab9d36ac48e92b11e350ffc23"
        ),
        PinnedFile(
            "sentence_bert_config.json",
            53,
            "70f4448f31320443fe3557cacea5abf2dcc4915dda8c80646bec9f3bb0aa5a1f",
        ),
        PinnedFile(
            "sentencepiece.bpe.model",
            5_069_051,
            "cfc8146abe2a0488e9e2a0c56de7952f7c11ab059eca145a0a727afce0db2865",
        ),
        PinnedFile(
            "tokenizer.json", 9_081_518, "2c3387be76557bd40970cec13153b3bbf80407865484b209e655e5e4729076b8"
        ),
        PinnedFile(
            "tokenizer_config.json", 526, "5036ea374ffedd706e3bef33e2e0d6953cb868ef8a490e76e32ba0faa37a6b9b"
        ),
        PinnedFile(
            "model.safetensors",
            470_641_600,
            "eaa086f0ffee582aeb45b36e34cdd1fe2d6de2bef61f8a559a1bbc9bd955917b",
        ),
    ),
)
"""The tutor's encoder, 118 million parameters (Reimers and Gurevych 2020; Apache 2 licence)."""
SMOLLM2: Final = PinnedModel(
    "smollm2",
    "HuggingFaceTB/SmolLM2-1.7B-Instruct",
    "31b70e2e869a7173562077fd711b654946d38674",
    (
        PinnedFile("config.json", 908, "994f50b16abb4ae00880baefe03c10260b5bd608d2bf586f7056ca05a534feea"),
        PinnedFile(
            "generation_config.json", 132, "87b916edaaab66b3899b9d0dd0752727dff6666686da0504d89ae0a6e055a013"
        ),
        PinnedFile(
            "tokenizer.json", 2_104_556, "9ca9acddb6525a194ec8ac7a87f24fbba7232a9a15ffa1af0c1224fcd888e47c"
        ),
        PinnedFile(
            "tokenizer_config.json", 3_764, "4ec77d44f62efeb38d7e044a1db318f6a939438425312dfa333b8382dbad98df"
        ),
        PinnedFile(
            "special_tokens_map.json", 655, "2b7379f3ae813529281a5c602bc5a11c1d4e0a99107aaa597fe936c1e813ca52"
        ),
        PinnedFile(
            "model.safetensors",
            3_422_777_952,
            "f55217be716b6a997b97b9d8d7eb6fad02e00858f5010ec24f64603c3a98a0e8",
        ),
    ),
)
"""SmolLM2, 1.7 billion parameters (Allal et al. 2025; Apache 2 licence). English only."""
SMOLLM2_SMALL: Final = PinnedModel(
    "smollm2-360m",
    "HuggingFaceTB/SmolLM2-360M-Instruct",
    "a10cc1512eabd3dde888204e902eca88bddb4951",
    (
        PinnedFile("config.json", 846, "224f72354f10d617a359cc82ad15a3c96e866b9b2ffadb81997eeea9e88e22ee"),
        *SMOLLM2.files[1:-1],
        PinnedFile(
            "model.safetensors",
            723_674_912,
            "e6bffe7435d7ddc10fd3b9a9efd429dafbacb1cb17015fb5562664e7532bf86e",
        ),
    ),
)
"""SmolLM2, 360 million parameters."""
MODEL_CATALOG: Final = {model.name: model for model in (SMOLLM2, SMOLLM2_SMALL, GPT2, MINILM)}
MINILM_FOLDER: Final = Path(sys.prefix, "share", "lms-desktop", MINILM.name)
"""The encoder's directory, shared by all users of this installation. Frozen builds bundle it there."""
