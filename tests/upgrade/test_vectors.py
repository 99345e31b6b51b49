"""Draws, scores and totals keep their results, whatever happens to the formats of their inputs."""

import json
from pathlib import Path

from lms_desktop.assessment.items import BODY_TYPES
from tests.upgrade.freeze import VECTORS_FILE, frozen_releases
from tests.upgrade.vector_inputs import vector_inputs
from tests.upgrade.vectors import Answer, Total, Vector, changed_results, load_corrections, load_vectors

RESULTS = Path(__file__).with_name("vector_results.json")


def released_vectors() -> list[Vector]:
    return [vector for release in frozen_releases() for vector in load_vectors(release / VECTORS_FILE)]


def test_draws_scores_and_totals_keep_their_results() -> None:
    results = json.loads(RESULTS.read_bytes())
    vectors = [
        Vector(name, results.pop(name, "not listed"), inputs) for name, inputs in vector_inputs().items()
    ]
    changes = changed_results(vectors, {}) + changed_results(released_vectors(), load_corrections())
    assert not changes, "\n".join(changes)
    assert not results, "these results have lost their inputs"


def test_vectors_score_every_question_type() -> None:
    kinds = {inputs.item.body.kind() for inputs in vector_inputs().values() if isinstance(inputs, Answer)}
    assert kinds == BODY_TYPES.keys()


def test_each_correction_changes_a_frozen_score() -> None:
    corrections = load_corrections()
    corrected = {
        vector.name
        for vector in released_vectors()
        if isinstance(vector.inputs, Answer) and corrections.get(vector.name, vector.result) != vector.result
    }
    assert corrected == corrections.keys()


def test_only_a_score_can_be_corrected() -> None:
    examples = {type(inputs): inputs for inputs in vector_inputs().values()}
    score = Vector("score", -1, examples[Answer])
    total = Vector("total", -1, examples[Total])
    corrections = {vector.name: vector.inputs.compute() for vector in (score, total)}
    assert changed_results([score], {})
    assert not changed_results([score], corrections)
    assert changed_results([total], corrections)
