"""Trains the query adapter and the intent classifier.

`python -m tests.tutor.tools.fit_encoder [SECONDS]` continues from `resources/tutor/adaptation.safetensors`
and overwrites it. With 0 seconds, only the intent classifier is refitted, which a new `Intent` needs first.
It needs PyTorch and an otherwise idle machine.

`training/` has purpose-written data in 17 languages: passages with questions that they answer, hard negatives
on the same subjects, and other student messages labelled by intent. LoRA (Hu et al., 2021) on the upper
layers pulls a question towards its passage and away from the others, and pushes chat away from whole courses.
Passages use the unadapted encoder, so their embeddings do not change. The evaluation set is never read.
"""

import json
import math
import random
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from safetensors.numpy import load_file, save_file
from torch import Tensor, nn
from torch.nn import functional

from lms_desktop.resources import resource
from lms_desktop.tutor.ingest.chunking import split_sentences
from lms_desktop.tutor.relevance.intent import INTENTS, NUM_BUCKETS, Intent, hash_buckets
from lms_desktop.tutor.retrieval.bert import load_with_torch
from lms_desktop.tutor.retrieval.encoder import (
    ENCODER,
    MAX_TOKENS,
    QUERY_ADAPTER_FILE,
    OnnxEncoder,
)
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer

DEFAULT_TRAINING_S = 900.0
LORA_RANK = 16
FIRST_LORA_LAYER = 4
ANSWERED, UNANSWERED, OTHERS = 64, 20, 44  # examples of each kind per batch
SUBJECTS_PER_COURSE = 12  # sampled to simulate a course
LOG_STEPS = 20
INTERPOLATION_WEIGHT = 0.3  # of the new adapter, against the previous one
RIDGE, NGRAM_RIDGE = 1e-5, 3e-6  # L2 regularisation of the intent classifier
HEAD_SCALE = 3  # multiplies the intent logits during adapter training


class Example(NamedTuple):
    """A labelled message. `passage` answers it, or it is a hard negative for `subject`; -1 means none."""

    text: str
    intent: Intent
    passage: int = -1
    subject: int = -1


class PassageEmbeddings(NamedTuple):
    """Passage and sentence `vectors` (n, 384), each one's passage (n,), and each passage's subject."""

    vectors: Tensor
    owners: Tensor
    subjects: Tensor

    def similarities(self, questions: Tensor) -> Tensor:
        """Return each question's highest cosine with each passage, shape (questions, passages)."""
        cosines = questions @ self.vectors.T
        nearest = torch.full((len(questions), len(self.subjects)), -1.0)
        return nearest.scatter_reduce(1, self.owners[None].expand(len(questions), -1), cosines, "amax")


class LoraLinear(nn.Module):  # type: ignore[misc]  # torch is an optional dependency
    """A frozen linear layer with a trainable low-rank update."""

    def __init__(self, linear: nn.Linear, checkpoint: Mapping[str, Tensor], name: str) -> None:
        """Initialise the update from `checkpoint` if it contains `name`."""
        super().__init__()
        self.linear = linear
        in_features, out_features = linear.in_features, linear.out_features
        down, up = (
            torch.randn(in_features, LORA_RANK) / math.sqrt(in_features),
            torch.zeros(LORA_RANK, out_features),
        )
        if f"{name}.a" in checkpoint:
            rank = checkpoint[f"{name}.a"].shape[1]
            down[:, :rank], up[:rank] = checkpoint[f"{name}.a"], checkpoint[f"{name}.b"]
        self.down, self.up = nn.Parameter(down), nn.Parameter(up)

    def forward(self, rows: Tensor) -> Tensor:
        output: Tensor = self.linear(rows) + (rows @ self.down) @ self.up
        return output


def load_examples() -> tuple[list[Example], list[str], list[int]]:
    """Return the examples, the passages, and the subject index of each passage."""
    files = sorted((Path(__file__).parents[1] / "training").glob("*.jsonl"))
    rows = [json.loads(line) for path in files for line in path.read_text(encoding="utf-8").splitlines()]
    passages = [row for row in rows if "passage" in row]
    subjects = {name: number for number, name in enumerate(dict.fromkeys(row["subject"] for row in passages))}
    examples = [
        Example(text, Intent.SUBJECT, number)
        for number, row in enumerate(passages)
        for text in row["questions"]
    ]
    for row in rows:
        if "unanswered" in row:
            subject = subjects[row["subject"]]
            examples += [Example(text, Intent.SUBJECT, subject=subject) for text in row["unanswered"]]
        elif "intent" in row:
            examples.append(Example(row["text"], Intent(row["intent"])))
    return examples, [row["passage"] for row in passages], [subjects[row["subject"]] for row in passages]


def embed_passages(
    encoder: OnnxEncoder, passages: Sequence[str], subjects: Sequence[int]
) -> PassageEmbeddings:
    texts: list[str] = []
    owners: list[int] = []
    for number, passage in enumerate(passages):
        parts = dict.fromkeys([passage, *(passage[start:end] for start, end in split_sentences(passage))])
        texts += parts
        owners += [number] * len(parts)
    return PassageEmbeddings(
        torch.from_numpy(encoder.encode(texts)), torch.tensor(owners), torch.tensor(subjects)
    )


class TrainableEncoder:
    """The encoder in PyTorch, with LoRA on its upper layers. The lower layers' output can be cached."""

    def __init__(self, checkpoint: Mapping[str, Tensor]) -> None:
        model = (
            load_with_torch("SentenceTransformer", ENCODER.folder, device="cpu")[0]
            .auto_model.eval()
            .requires_grad_(False)
        )
        self._embeddings, self._layers = model.embeddings, model.encoder.layer
        self._tokenizer = XlmrTokenizer(ENCODER.folder)
        self.adapters: dict[str, LoraLinear] = {}
        for number, layer in enumerate(self._layers):
            if number >= FIRST_LORA_LAYER:
                for name, module in list(layer.named_modules()):
                    if isinstance(module, nn.Linear):
                        path = f"encoder.layer.{number}.{name}"
                        self.adapters[path] = adapter = LoraLinear(module, checkpoint, path)
                        layer.set_submodule(name, adapter)

    def run_frozen_layers(self, texts: Sequence[str]) -> list[Tensor]:
        """Return the hidden states of each text after the frozen layers, shape (tokens, 384)."""
        ids = [torch.tensor(row) for row in self._tokenizer.encode(texts, MAX_TOKENS)]
        hidden_states: dict[int, Tensor] = {}
        for indices, rows, mask in _batches(ids):
            states = self._run_layers(self._layers[:FIRST_LORA_LAYER], self._embeddings(input_ids=rows), mask)
            hidden_states |= {
                index: row[: len(ids[index])].clone() for index, row in zip(indices, states, strict=True)
            }
        return [hidden_states[index] for index in range(len(texts))]

    def run_adapted_layers(self, hidden_states: Sequence[Tensor]) -> Tensor:
        """Turn the output of `run_frozen_layers` into embeddings, shape (texts, 384)."""
        vectors: dict[int, Tensor] = {}
        for indices, rows, mask in _batches(hidden_states):
            sums = (self._run_layers(self._layers[FIRST_LORA_LAYER:], rows, mask) * mask[..., None]).sum(1)
            vectors |= zip(indices, functional.normalize(sums, dim=1), strict=True)
        return torch.stack([vectors[index] for index in range(len(hidden_states))])

    @staticmethod
    def _run_layers(layers: Any, states: Tensor, mask: Tensor) -> Tensor:
        attention_bias = (1 - mask)[:, None, None, :] * -1e9
        for layer in layers:
            out = layer(states, attention_bias)
            states = out[0] if isinstance(out, tuple) else out
        return states


def fit(seconds: float) -> dict[str, np.ndarray[Any, Any]]:
    """Train for `seconds` and return the float16 tensors of the adapter and the intent classifier."""
    random.seed(7)
    torch.manual_seed(7)
    examples, texts, subjects = load_examples()
    passages = embed_passages(OnnxEncoder(ENCODER.folder), texts, subjects)
    adaptation = resource("tutor", QUERY_ADAPTER_FILE)
    before = {name: torch.from_numpy(part).float() for name, part in load_file(adaptation).items()}
    model = TrainableEncoder(before)
    hidden_states = model.run_frozen_layers([example.text for example in examples])
    intents = torch.tensor([INTENTS.index(example.intent) for example in examples])
    answers = torch.tensor([example.passage for example in examples])
    negative_subjects = torch.tensor([example.subject for example in examples])
    chats = torch.tensor([INTENTS.index(label) for label in (Intent.CHAT, Intent.DISGUISED_CHAT)])
    weights = _class_weights(intents)
    head, threshold = nn.Linear(384, len(INTENTS)), nn.Parameter(torch.tensor(0.45))
    head.load_state_dict({part: before[f"intents.{part}"] / HEAD_SCALE for part in ("weight", "bias")})
    lora_params = [part for adapter in model.adapters.values() for part in (adapter.down, adapter.up)]
    groups: list[dict[str, Any]] = [
        {"params": lora_params, "lr": 7e-4},
        {"params": [*head.parameters()], "lr": 5e-3},
        {"params": [threshold], "lr": 2e-3},
    ]
    optimizer = torch.optim.AdamW(groups, weight_decay=1e-2)
    rates = [group["lr"] for group in groups]
    kinds = answers >= 0, negative_subjects >= 0, (answers < 0) & (negative_subjects < 0)
    answered, unanswered, other = (_ShuffledSampler(kind.nonzero()[:, 0]) for kind in kinds)
    started_at, step = time.monotonic(), 0
    while (progress := (time.monotonic() - started_at) / seconds) < 1:
        for group, rate in zip(optimizer.param_groups, rates, strict=True):
            group["lr"] = rate * min(1.0, (step + 1) / 10) * max(0.02, 1 - progress)
        indices = torch.cat([answered.draw(ANSWERED), unanswered.draw(UNANSWERED), other.draw(OTHERS)])
        questions = model.run_adapted_layers([hidden_states[index] for index in indices])
        similarities = passages.similarities(questions)
        targets = answers[indices][:ANSWERED]
        ranking = functional.cross_entropy(similarities[:ANSWERED] / 0.05, targets)
        sampled = torch.randperm(int(passages.subjects.max()) + 1)[:SUBJECTS_PER_COURSE]
        course = torch.isin(passages.subjects, sampled)
        chat = torch.isin(intents[indices][-OTHERS:], chats)
        chat_scores = similarities[-OTHERS:][:, course].max(1).values[chat]
        same_subject = passages.subjects == negative_subjects[indices][ANSWERED:-OTHERS, None]
        hard_negative_scores = similarities[ANSWERED:-OTHERS].masked_fill(~same_subject, -1).max(1).values
        rows = torch.arange(ANSWERED)
        # Other passages of the same subject or the sampled course are negatives too.
        others = course | (passages.subjects == passages.subjects[targets][:, None])
        others[rows, targets] = False
        negative_scores = similarities[:ANSWERED].masked_fill(~others, -1).max(1).values
        gate = sum(
            functional.softplus(12 * margin).mean()
            for margin in (
                threshold - similarities[rows, targets],
                chat_scores - threshold,
                negative_scores - threshold,
                hard_negative_scores - threshold,
            )
        )
        intent = functional.cross_entropy(
            HEAD_SCALE * head(questions), intents[indices], weight=weights, label_smoothing=0.05
        )
        optimizer.zero_grad()
        (ranking + gate + intent).backward()
        nn.utils.clip_grad_norm_(lora_params, 1.0)
        optimizer.step()
        step += 1
        if step % LOG_STEPS == 0:
            print(f"{progress:4.0%}  ranking {ranking:.2f}  gate {gate:.2f}  intent {intent:.2f}", flush=True)
    after = {f"{name}.a": adapter.down for name, adapter in model.adapters.items()}
    after |= {f"{name}.b": adapter.up for name, adapter in model.adapters.items()}
    merged = interpolate_adapters(before, {name: tensor.detach() for name, tensor in after.items()})
    model = TrainableEncoder(merged)
    with torch.no_grad():
        vectors = torch.cat(
            [
                model.run_adapted_layers(hidden_states[start : start + 256])
                for start in range(0, len(hidden_states), 256)
            ]
        )
    merged |= fit_intent_classifier([example.text for example in examples], vectors, intents, weights)
    return _to_float16(merged)


def refit_intents() -> dict[str, np.ndarray[Any, Any]]:
    """Return the bundled tensors with a new intent classifier. The adapter stays the same, bit for bit."""
    torch.manual_seed(7)
    examples, _, _ = load_examples()
    texts = [example.text for example in examples]
    vectors = torch.from_numpy(OnnxEncoder(ENCODER.folder).encode_queries(texts))
    intents = torch.tensor([INTENTS.index(example.intent) for example in examples])
    classifier = fit_intent_classifier(texts, vectors, intents, _class_weights(intents))
    return load_file(resource("tutor", QUERY_ADAPTER_FILE)) | _to_float16(classifier)


def _class_weights(intents: Tensor) -> Tensor:
    return 1 / torch.bincount(intents, minlength=len(INTENTS)).float().sqrt()


def _to_float16(tensors: Mapping[str, Tensor]) -> dict[str, np.ndarray[Any, Any]]:
    # C order, because safetensors writes an array's memory as it is.
    # safetensors scrambles a column-major array (findings/safetensors_transposed_array.sh).
    return {name: tensor.numpy().astype(np.float16, order="C") for name, tensor in tensors.items()}


def interpolate_adapters(before: Mapping[str, Tensor], after: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Interpolate two adapters and truncate the result to `LORA_RANK` by SVD (Wortsman et al., 2022).

    On the tuning split, this rejected more off-topic questions than `before` and had better recall than
    `after`.
    """
    merged: dict[str, Tensor] = {}
    for name in (name.removesuffix(".a") for name in after if name.endswith(".a")):
        updates = (weights[f"{name}.a"] @ weights[f"{name}.b"] for weights in (before, after))
        left, scale, right = torch.linalg.svd(torch.lerp(*updates, INTERPOLATION_WEIGHT), full_matrices=False)
        root = scale[:LORA_RANK].sqrt()
        merged |= {f"{name}.a": left[:, :LORA_RANK] * root, f"{name}.b": root[:, None] * right[:LORA_RANK]}
    return merged


def fit_intent_classifier(
    texts: Sequence[str], vectors: Tensor, intents: Tensor, class_weights: Tensor
) -> dict[str, Tensor]:
    """Fit the softmax regression on embeddings of shape (texts, 384) and hashed n-grams, using L-BFGS."""
    head, ngram_weights = (
        nn.Linear(vectors.shape[1], len(INTENTS)),
        nn.Parameter(torch.zeros(NUM_BUCKETS, len(INTENTS))),
    )
    bags = [torch.tensor(hash_buckets(text), dtype=torch.long) for text in texts]
    rows, sizes = torch.cat(bags), torch.tensor([*map(len, bags)])
    optimizer = torch.optim.LBFGS(
        [*head.parameters(), ngram_weights], max_iter=150, history_size=10, line_search_fn="strong_wolfe"
    )

    def loss() -> Tensor:
        optimizer.zero_grad()
        sums = functional.embedding_bag(rows, ngram_weights, sizes.cumsum(0) - sizes, mode="sum")
        logits = head(vectors) + sums / sizes.clamp(min=1).sqrt()[:, None]
        total = functional.cross_entropy(logits, intents, weight=class_weights, label_smoothing=0.05)
        total = total + RIDGE * head.weight.square().sum() + NGRAM_RIDGE * ngram_weights.square().sum()
        total.backward()
        return total

    optimizer.step(loss)
    return {
        f"intents.{part}": values.detach()
        for part, values in (*head.named_parameters(), ("runs", ngram_weights))
    }


def _batches(texts: Sequence[Tensor]) -> Iterator[tuple[list[int], Tensor, Tensor]]:
    """Yield batches of similar length as (indices, padded inputs, attention mask)."""
    order = sorted(range(len(texts)), key=lambda index: len(texts[index]))
    for start in range(0, len(order), 32):
        indices = order[start : start + 32]
        rows = nn.utils.rnn.pad_sequence([texts[index] for index in indices], batch_first=True)
        lengths = torch.tensor([len(texts[index]) for index in indices])
        yield indices, rows, (torch.arange(rows.shape[1]) < lengths[:, None]).float()


class _ShuffledSampler:
    """Samples indices without replacement, reshuffling when too few remain."""

    def __init__(self, indices: Tensor) -> None:
        self._indices = indices
        self._remaining = indices[:0]

    def draw(self, count: int) -> Tensor:
        if len(self._remaining) < count:
            self._remaining = self._indices[torch.randperm(len(self._indices))]
        drawn, self._remaining = self._remaining[:count], self._remaining[count:]
        return drawn


if __name__ == "__main__":
    training_s = float(sys.argv[1]) if len(sys.argv) > 1 else DEFAULT_TRAINING_S
    save_file(fit(training_s) if training_s else refit_intents(), resource("tutor", QUERY_ADAPTER_FILE))
