"""Export the encoder's and rerankers' ONNX graphs: `python -m tests.tutor.tools.export_encoder`.

Needs the `gpu` extra and `pip install onnx`. Run it only when the architecture changes: the graphs have no
weights, which are supplied when they are loaded.
"""

import io

import onnx
import torch
from onnx.helper import make_node
from transformers import AutoModel, AutoModelForSequenceClassification

from lms_desktop.resources import resource
from lms_desktop.tutor.retrieval import reranker
from lms_desktop.tutor.retrieval.encoder import EMBEDDING_DIM, ENCODER, GRAPH_FILE


class PooledBert(torch.nn.Module):  # type: ignore[misc]
    """Maps one text's token embeddings, shape (tokens, 384), to its embedding, shape (1, 384)."""

    def __init__(self) -> None:
        super().__init__()
        bert = AutoModel.from_pretrained(ENCODER.folder, dtype=torch.float32, attn_implementation="eager")
        del bert.embeddings.word_embeddings
        self.embeddings, self.encoder = bert.embeddings, bert.encoder

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        positions = torch.arange(tokens.shape[0])[None]
        hidden = self.embeddings(
            inputs_embeds=tokens[None], position_ids=positions, token_type_ids=torch.zeros_like(positions)
        )
        return torch.nn.functional.normalize(self.encoder(hidden).last_hidden_state.mean(dim=1))


class XlmrPairClassifier(torch.nn.Module):  # type: ignore[misc]
    """Maps a pair's token embeddings, shape (tokens, 384), to a logit, shape (1, 1)."""

    def __init__(self) -> None:
        super().__init__()
        model = AutoModelForSequenceClassification.from_pretrained(
            reranker.MULTILINGUAL.folder, dtype=torch.float32, attn_implementation="eager"
        )
        del model.roberta.embeddings.word_embeddings
        self.embeddings = model.roberta.embeddings
        self.encoder = model.roberta.encoder
        self.classifier = model.classifier

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        positions = torch.arange(tokens.shape[0])[None] + self.embeddings.padding_idx + 1
        hidden = self.embeddings(
            inputs_embeds=tokens[None], position_ids=positions, token_type_ids=torch.zeros_like(positions)
        )
        return self.classifier(self.encoder(hidden).last_hidden_state)


class BertPairClassifier(torch.nn.Module):  # type: ignore[misc]
    """Maps a pair's token embeddings (tokens, 384) and segment IDs (tokens,) to a logit, shape (1, 1)."""

    def __init__(self) -> None:
        super().__init__()
        model = AutoModelForSequenceClassification.from_pretrained(
            reranker.ENGLISH.folder, dtype=torch.float32, attn_implementation="eager"
        )
        del model.bert.embeddings.word_embeddings
        self.embeddings, self.encoder = model.bert.embeddings, model.bert.encoder
        self.pooler, self.classifier = model.bert.pooler, model.classifier

    def forward(self, tokens: torch.Tensor, segments: torch.Tensor) -> torch.Tensor:
        positions = torch.arange(tokens.shape[0])[None]
        hidden = self.embeddings(
            inputs_embeds=tokens[None], position_ids=positions, token_type_ids=segments[None]
        )
        return self.classifier(self.pooler(self.encoder(hidden).last_hidden_state))


def trace(module: torch.nn.Module, inputs: dict[str, torch.Tensor]) -> onnx.ModelProto:
    """Return the float32 graph. Its weights are inputs, named as in the published checkpoint."""
    file = io.BytesIO()
    torch.onnx.export(
        module.eval(),
        tuple(inputs.values()),
        file,
        input_names=list(inputs),
        output_names=["vector"],
        dynamic_axes={name: {0: "length"} for name in inputs},
        export_params=False,
        do_constant_folding=False,
        opset_version=17,
        dynamo=False,
    )
    return onnx.load_from_string(file.getvalue())


def quantized_matmul(source: str, weight: str, target: str) -> list[onnx.NodeProto]:
    """Return the nodes for `target = source @ weight` in int8.

    ONNX Runtime quantizes all activations with one scale, which BERT's outliers dominate. Scaling each token
    first avoids that (token-wise quantization; Yao et al., 2022).
    """
    absolute, peak, scaled, product = (f"{target}.{step}" for step in ("abs", "peak", "scaled", "product"))
    return [
        make_node("Abs", [source], [absolute]),
        make_node("ReduceMax", [absolute], [peak], axes=[-1]),
        make_node("Div", [source, peak], [scaled]),
        make_node(
            "DynamicQuantizeMatMul", [scaled, weight, f"{weight}.scales"], [product], domain="com.microsoft"
        ),
        make_node("Mul", [product, peak], [target]),
    ]


def prepare_for_runtime(model: onnx.ModelProto, input_count: int) -> None:
    """Replace linear layers with int8 ones, and weight inputs with external initializers."""
    graph = model.graph
    shapes = {
        weight.name: [axis.dim_value for axis in weight.type.tensor_type.shape.dim]
        for weight in graph.input[input_count:]
    }
    del graph.input[input_count:]
    matrices = {}
    nodes = []
    for node in graph.node:
        if node.op_type == "Transpose" and node.input[0] in shapes:
            matrices[node.output[0]] = node.input[0]
        elif node.op_type == "MatMul" and (name := matrices.get(node.input[1])):
            outputs, inputs = shapes[name]
            shapes |= {name: [inputs, outputs], f"{name}.scales": [outputs]}
            nodes += quantized_matmul(node.input[0], name, node.output[0])
        else:
            nodes.append(node)
    del graph.node[:]
    graph.node.extend(nodes)
    model.opset_import.add(domain="com.microsoft", version=1)
    for name, shape in shapes.items():
        dtype = onnx.TensorProto.INT8 if name in matrices.values() else onnx.TensorProto.FLOAT
        tensor = graph.initializer.add(
            name=name, dims=shape, data_type=dtype, data_location=onnx.TensorProto.EXTERNAL
        )
        tensor.external_data.add(key="location", value="supplied-at-load")


def export(name: str, module: torch.nn.Module, **inputs: torch.Tensor) -> None:
    model = trace(module, inputs)
    prepare_for_runtime(model, len(inputs))
    (resource("tutor") / name).write_bytes(model.SerializeToString())


if __name__ == "__main__":
    example = torch.zeros(5, EMBEDDING_DIM)
    export(GRAPH_FILE, PooledBert(), tokens=example)
    export(reranker.MULTILINGUAL_GRAPH_FILE, XlmrPairClassifier(), tokens=example)
    segments = torch.zeros(5, dtype=torch.long)
    export(reranker.ENGLISH_GRAPH_FILE, BertPairClassifier(), tokens=example, segments=segments)
