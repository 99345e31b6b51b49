"""Fit how the encoder reads questions, and what is wanted by them.

`python -m tests.tutor.fit_encoder [SECONDS]` goes on from `resources/tutor/adaptation.safetensors` and writes
it anew; with 0 only what tells intents. It needs the add-on (torch) and a quiet machine. `training/` holds
passages with the questions that they answer, questions of the same subjects that none of them answers, and
what else pupils type, each with its intent, in 17 languages; all was written for this. The upper layers get a
low-rank change (LoRA: Hu et al. 2021) by which a question's vector comes near the passage that answers it and
away from all others, and a chat's away from a whole course. Passages are read by the encoder as it was
published, so their vectors stay. Nothing of the evaluation is read.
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
from transformers import AutoModel

from lms_desktop.resources import resource
from lms_desktop.tutor.encoder import ADAPTATION, ADAPTED_FROM, NumpyEncoder, Pieces, find_model
from lms_desktop.tutor.intent import BUCKETS, INTENTS, Intent, buckets
from lms_desktop.tutor.passages import split_sentences

SECONDS = 900.0
RANK = 16
ANSWERED, UNANSWERED, OTHERS = 64, 20, 44  # questions of a step
SUBJECTS = 12  # a course, to a chat
LOG_STEPS = 20
NEW = 0.3  # of the way from the adaptation that was there to the fitted one
RIDGE, RUNS_RIDGE = 1e-5, 3e-6  # how strongly the weights that tell intents are held small
HEAD = 3  # how much more the regression on intents weighs than its parameters


class Example(NamedTuple):
    """What somebody typed, why, and the numbers of the passage that answers it, or else of the subject that
    has none which does; -1 for none."""

    text: str
    intent: Intent
    passage: int = -1
    subject: int = -1


class Passages(NamedTuple):
    """The vectors of all passages and their sentences, whose passage each is, and each passage's subject."""

    vectors: Tensor
    owners: Tensor
    subjects: Tensor

    def nearness(self, questions: Tensor) -> Tensor:
        """Each question's greatest cosine with each passage: (questions, passages)."""
        cosines = questions @ self.vectors.T
        nearest = torch.full((len(questions), len(self.subjects)), -1.0)
        return nearest.scatter_reduce(1, self.owners[None].expand(len(questions), -1), cosines, "amax")


class LowRank(nn.Module):  # type: ignore[misc]  # torch is no part of the base install
    """A linear layer that stays, and what is added to it."""

    def __init__(self, linear: nn.Linear, before: Mapping[str, Tensor], name: str) -> None:
        """Go on from what there is of that name `before`."""
        super().__init__()
        self.linear = linear
        wide, narrow = linear.in_features, linear.out_features
        down, up = torch.randn(wide, RANK) / math.sqrt(wide), torch.zeros(RANK, narrow)
        if f"{name}.a" in before:
            rank = before[f"{name}.a"].shape[1]
            down[:, :rank], up[:rank] = before[f"{name}.a"], before[f"{name}.b"]
        self.down, self.up = nn.Parameter(down), nn.Parameter(up)

    def forward(self, rows: Tensor) -> Tensor:
        changed: Tensor = self.linear(rows) + (rows @ self.down) @ self.up
        return changed


def examples() -> tuple[list[Example], list[str], list[int]]:
    """Return all examples, the passages, and the number of each one's subject."""
    files = sorted((Path(__file__).parent / "training").glob("*.jsonl"))
    rows = [json.loads(line) for path in files for line in path.read_text(encoding="utf-8").splitlines()]
    passages = [row for row in rows if "passage" in row]
    subjects = {name: number for number, name in enumerate(dict.fromkeys(row["subject"] for row in passages))}
    found = [
        Example(text, Intent.SUBJECT, number)
        for number, row in enumerate(passages)
        for text in row["questions"]
    ]
    for row in rows:
        if "unanswered" in row:
            subject = subjects[row["subject"]]
            found += [Example(text, Intent.SUBJECT, subject=subject) for text in row["unanswered"]]
        elif "intent" in row:
            found.append(Example(row["text"], Intent(row["intent"])))
    return found, [row["passage"] for row in passages], [subjects[row["subject"]] for row in passages]


def encoded(encoder: NumpyEncoder, passages: Sequence[str], subjects: Sequence[int]) -> Passages:
    texts: list[str] = []
    owners: list[int] = []
    for number, passage in enumerate(passages):
        parts = dict.fromkeys([passage, *(passage[start:end] for start, end in split_sentences(passage))])
        texts += parts
        owners += [number] * len(parts)
    return Passages(torch.from_numpy(encoder.encode(texts)), torch.tensor(owners), torch.tensor(subjects))


class Reader:
    """The encoder in torch, its upper layers changeable. What the lower ones make of a text never changes."""

    def __init__(self, before: Mapping[str, Tensor]) -> None:
        """With its upper layers as they were changed `before`."""
        model = AutoModel.from_pretrained(find_model(), dtype=torch.float32).eval().requires_grad_(False)
        self._embeddings, self._layers = model.embeddings, model.encoder.layer
        self._pieces = Pieces(find_model())
        self.changed: dict[str, LowRank] = {}
        for number, layer in enumerate(self._layers):
            if number >= ADAPTED_FROM:
                for name, module in list(layer.named_modules()):
                    if isinstance(module, nn.Linear):
                        path = f"encoder.layer.{number}.{name}"
                        self.changed[path] = changed = LowRank(module, before, path)
                        layer.set_submodule(name, changed)

    def begin(self, texts: Sequence[str]) -> list[Tensor]:
        """Return what the lower layers make of each text: (tokens, 384)."""
        ids = [torch.tensor(row) for row in self._pieces.encode(texts)]
        begun: dict[int, Tensor] = {}
        for places, rows, mask in _batches(ids):
            states = self._through(self._layers[:ADAPTED_FROM], self._embeddings(input_ids=rows), mask)
            begun |= {
                place: row[: len(ids[place])].clone() for place, row in zip(places, states, strict=True)
            }
        return [begun[place] for place in range(len(texts))]

    def finish(self, begun: Sequence[Tensor]) -> Tensor:
        """Return the vectors, given what `begin` returned."""
        vectors: dict[int, Tensor] = {}
        for places, rows, mask in _batches(begun):
            sums = (self._through(self._layers[ADAPTED_FROM:], rows, mask) * mask[..., None]).sum(1)
            vectors |= zip(places, functional.normalize(sums, dim=1), strict=True)
        return torch.stack([vectors[place] for place in range(len(begun))])

    @staticmethod
    def _through(layers: Any, states: Tensor, mask: Tensor) -> Tensor:
        hidden = (1 - mask)[:, None, None, :] * -1e9
        for layer in layers:
            out = layer(states, hidden)
            states = out[0] if isinstance(out, tuple) else out
        return states


def fit(seconds: float) -> dict[str, np.ndarray[Any, Any]]:
    """Return the tensors of the adaptation."""
    random.seed(7)
    torch.manual_seed(7)
    found, texts, subjects = examples()
    passages = encoded(NumpyEncoder(find_model()), texts, subjects)
    adaptation = resource("tutor", ADAPTATION)
    before = {name: torch.from_numpy(part).float() for name, part in load_file(adaptation).items()}
    reader = Reader(before)
    begun = reader.begin([example.text for example in found])
    intents = torch.tensor([INTENTS.index(example.intent) for example in found])
    answers = torch.tensor([example.passage for example in found])
    near_miss = torch.tensor([example.subject for example in found])
    chats = torch.tensor([INTENTS.index(each) for each in (Intent.CHAT, Intent.TO_THE_TUTOR)])
    weights = 1 / torch.bincount(intents, minlength=len(INTENTS)).float().sqrt()
    head, bar = nn.Linear(384, len(INTENTS)), nn.Parameter(torch.tensor(0.45))
    head.load_state_dict({part: before[f"intents.{part}"] / HEAD for part in ("weight", "bias")})
    changes = [part for changed in reader.changed.values() for part in (changed.down, changed.up)]
    groups: list[dict[str, Any]] = [
        {"params": changes, "lr": 7e-4},
        {"params": [*head.parameters()], "lr": 5e-3},
        {"params": [bar], "lr": 2e-3},
    ]
    optimizer = torch.optim.AdamW(groups, weight_decay=1e-2)
    rates = [group["lr"] for group in groups]
    kinds = answers >= 0, near_miss >= 0, (answers < 0) & (near_miss < 0)
    answered, unanswered, other = (_Deck(kind.nonzero()[:, 0]) for kind in kinds)
    began, step = time.monotonic(), 0
    while seconds and (past := (time.monotonic() - began) / seconds) < 1:
        for group, rate in zip(optimizer.param_groups, rates, strict=True):
            group["lr"] = rate * min(1.0, (step + 1) / 10) * max(0.02, 1 - past)
        places = torch.cat([answered.draw(ANSWERED), unanswered.draw(UNANSWERED), other.draw(OTHERS)])
        questions = reader.finish([begun[place] for place in places])
        near = passages.nearness(questions)
        right = answers[places][:ANSWERED]
        ranking = functional.cross_entropy(near[:ANSWERED] / 0.05, right)
        drawn = torch.randperm(int(passages.subjects.max()) + 1)[:SUBJECTS]
        course = torch.isin(passages.subjects, drawn)
        chat = torch.isin(intents[places][-OTHERS:], chats)
        reached = near[-OTHERS:][:, course].max(1).values[chat]
        own = passages.subjects == near_miss[places][ANSWERED:-OTHERS, None]
        next_door = near[ANSWERED:-OTHERS].masked_fill(~own, -1).max(1).values
        rows = torch.arange(ANSWERED)
        # The others of the subject and of a course: what they do not answer is not to be near them either.
        others = course | (passages.subjects == passages.subjects[right][:, None])
        others[rows, right] = False
        missed = near[:ANSWERED].masked_fill(~others, -1).max(1).values
        gate = sum(
            functional.softplus(12 * apart).mean()
            for apart in (bar - near[rows, right], reached - bar, missed - bar, next_door - bar)
        )
        intent = functional.cross_entropy(
            HEAD * head(questions), intents[places], weight=weights, label_smoothing=0.05
        )
        optimizer.zero_grad()
        (ranking + gate + intent).backward()
        nn.utils.clip_grad_norm_(changes, 1.0)
        optimizer.step()
        step += 1
        if step % LOG_STEPS == 0:
            print(f"{past:4.0%}  ranking {ranking:.2f}  gate {gate:.2f}  intent {intent:.2f}", flush=True)
    after = {f"{name}.a": changed.down for name, changed in reader.changed.items()}
    after |= {f"{name}.b": changed.up for name, changed in reader.changed.items()}
    between = averaged(before, {name: tensor.detach() for name, tensor in after.items()})
    reader = Reader(between)
    with torch.no_grad():
        vectors = torch.cat(
            [reader.finish(begun[start : start + 256]) for start in range(0, len(begun), 256)]
        )
    between |= regression([example.text for example in found], vectors, intents, weights)
    # In the order of rows: safetensors writes an array as it lies in memory.
    return {name: tensor.numpy().astype(np.float16, order="C") for name, tensor in between.items()}


def averaged(before: Mapping[str, Tensor], after: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return what lies between two adaptations, of no higher rank (Wortsman et al. 2022): on the tuning part
    more was kept out than by the first, and the right page found more often than by the second."""
    found: dict[str, Tensor] = {}
    for name in (name.removesuffix(".a") for name in after if name.endswith(".a")):
        changes = (each[f"{name}.a"] @ each[f"{name}.b"] for each in (before, after))
        left, scale, right = torch.linalg.svd(torch.lerp(*changes, NEW), full_matrices=False)
        root = scale[:RANK].sqrt()
        found |= {f"{name}.a": left[:, :RANK] * root, f"{name}.b": root[:, None] * right[:RANK]}
    return found


def regression(texts: Sequence[str], vectors: Tensor, intents: Tensor, weights: Tensor) -> dict[str, Tensor]:
    """Return what tells by a question what is wanted; `weights`: how much each intent counts."""
    head, runs = nn.Linear(vectors.shape[1], len(INTENTS)), nn.Parameter(torch.zeros(BUCKETS, len(INTENTS)))
    bags = [torch.tensor(buckets(text), dtype=torch.long) for text in texts]
    rows, sizes = torch.cat(bags), torch.tensor([*map(len, bags)])
    optimizer = torch.optim.LBFGS(
        [*head.parameters(), runs], max_iter=150, history_size=10, line_search_fn="strong_wolfe"
    )

    def loss() -> Tensor:
        optimizer.zero_grad()
        sums = functional.embedding_bag(rows, runs, sizes.cumsum(0) - sizes, mode="sum")
        logits = head(vectors) + sums / sizes.clamp(min=1).sqrt()[:, None]
        found = functional.cross_entropy(logits, intents, weight=weights, label_smoothing=0.05)
        found = found + RIDGE * head.weight.square().sum() + RUNS_RIDGE * runs.square().sum()
        found.backward()
        return found

    optimizer.step(loss)
    return {f"intents.{part}": values.detach() for part, values in (*head.named_parameters(), ("runs", runs))}


def _batches(texts: Sequence[Tensor]) -> Iterator[tuple[list[int], Tensor, Tensor]]:
    """Yield texts of like length together: their places, the padded rows, a mask of what is no padding."""
    order = sorted(range(len(texts)), key=lambda place: len(texts[place]))
    for start in range(0, len(order), 32):
        places = order[start : start + 32]
        rows = nn.utils.rnn.pad_sequence([texts[place] for place in places], batch_first=True)
        lengths = torch.tensor([len(texts[place]) for place in places])
        yield places, rows, (torch.arange(rows.shape[1]) < lengths[:, None]).float()


class _Deck:
    """Gives out places at random, each once before any comes again."""

    def __init__(self, places: Tensor) -> None:
        self._places = places
        self._left = places[:0]

    def draw(self, count: int) -> Tensor:
        if len(self._left) < count:
            self._left = self._places[torch.randperm(len(self._places))]
        drawn, self._left = self._left[:count], self._left[count:]
        return drawn


if __name__ == "__main__":
    save_file(fit(float(sys.argv[1]) if len(sys.argv) > 1 else SECONDS), resource("tutor", ADAPTATION))
