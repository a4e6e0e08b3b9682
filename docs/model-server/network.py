"""The first two stages of a pretrained ResNet-18 as an ONNX graph, built from timm's weights without PyTorch."""

from pathlib import Path
from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, helper, numpy_helper
from safetensors.numpy import load_file

REPOSITORY = "timm/resnet18.a1_in1k"
BATCH_NORM_EPSILON = 1e-5


class Graph:
    """Collects nodes and constants. Each method returns the name of its output."""

    def __init__(self, weights: Path) -> None:
        self.weights = load_file(weights)
        self.nodes: list[onnx.NodeProto] = []
        self.constants: list[TensorProto] = []

    def add(self, operator: str, *inputs: str, **attributes: Any) -> str:
        output = f"{operator}{len(self.nodes)}"
        self.nodes.append(helper.make_node(operator, inputs, [output], **attributes))
        return output

    def convolution(self, source: str, name: str, norm: str, stride: int = 1) -> str:
        """A convolution with its batch normalisation folded in."""
        weights = self.weights
        scale = weights[f"{norm}.weight"] / np.sqrt(weights[f"{norm}.running_var"] + BATCH_NORM_EPSILON)
        kernel = weights[f"{name}.weight"] * scale[:, None, None, None]
        bias = weights[f"{norm}.bias"] - weights[f"{norm}.running_mean"] * scale
        if source == "image":
            # The same as feeding one grey image to all three colour channels.
            kernel = kernel.sum(axis=1, keepdims=True)
        self.constants += [numpy_helper.from_array(kernel, name), numpy_helper.from_array(bias, norm)]
        return self.add("Conv", source, name, norm, strides=[stride] * 2, pads=[kernel.shape[-1] // 2] * 4)

    def block(self, source: str, name: str, stride: int = 1) -> str:
        inner = self.add("Relu", self.convolution(source, f"{name}.conv1", f"{name}.bn1", stride))
        inner = self.convolution(inner, f"{name}.conv2", f"{name}.bn2")
        if stride > 1:
            source = self.convolution(source, f"{name}.downsample.0", f"{name}.downsample.1", stride)
        return self.add("Relu", self.add("Add", inner, source))


def build(weights: Path, to: Path) -> None:
    """Writes a network from a grey image [1, 1, H, W] to patch features [1, 128, H/8, W/8]."""
    graph = Graph(weights)
    layer = graph.add("Relu", graph.convolution("image", "conv1", "bn1", stride=2))
    layer = graph.add("MaxPool", layer, kernel_shape=[3, 3], strides=[2, 2], pads=[1] * 4)
    for name, stride in [("layer1.0", 1), ("layer1.1", 1), ("layer2.0", 2), ("layer2.1", 1)]:
        layer = graph.block(layer, name, stride)
    layer = graph.add("AveragePool", layer, kernel_shape=[3, 3], pads=[1] * 4)
    image = helper.make_tensor_value_info("image", TensorProto.FLOAT, [1, 1, "rows", "columns"])
    features = helper.make_tensor_value_info(layer, TensorProto.FLOAT, [1, 128, "patch_rows", "patch_columns"])
    whole = helper.make_graph(graph.nodes, "features", [image], [features], graph.constants)
    onnx.save(helper.make_model(whole, opset_imports=[helper.make_opsetid("", 17)], ir_version=8), to)
