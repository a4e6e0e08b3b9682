"""The parts of the Open Inference Protocol that Portcullis itself does not use, and telemetry. They need no trained model."""

import os
import subprocess
import sys
import tomllib
import unittest
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import grpc
import numpy as np

from portcullis_network.protocol import MESSAGES, SERVICE
from portcullis_network.server import INPUTS, Listener, start

from .fixtures import tensors

ROOT = Path(__file__).parents[1]
AT_IMPORT = """
import os, sys
def check(event, arguments):
    if event == "import" and arguments[0] == "onnxruntime":
        os._exit(0 if os.environ["ORT_DISABLE_TELEMETRY"] == "1" else 1)
sys.addaudithook(check)
import portcullis_network.server
sys.exit(2)
"""


def typed_inputs(**replaced: Any) -> list[dict[str, Any]]:
    inputs = []
    for name, one in (tensors(1) | replaced).items():
        contents = {"uint_contents" if name == "image" else "fp32_contents": one.ravel().tolist()}
        inputs.append({"name": name, "datatype": INPUTS[name][0], "shape": one.shape, "contents": contents})
    return inputs


class Protocol(unittest.TestCase):
    def setUp(self) -> None:
        detector = Mock(version="1", score=lambda scan: (scan.pixels.mean(), np.ones((2, 5))))
        detector.name = "cargo"
        server, url = start([detector], Listener("127.0.0.1", 0))
        self.addCleanup(server.stop, None)
        self.channel = self.enterContext(grpc.insecure_channel(url.split("//")[1], [("grpc.enable_http_proxy", 0)]))

    def call(self, method: str, request: Any, returns: str) -> Any:
        call: Any = self.channel.unary_unary(f"/{SERVICE}/{method}", None, MESSAGES[returns].FromString)
        return call(request.SerializeToString(), timeout=60)

    def infer(self, **fields: Any) -> Any:
        return self.call("ModelInfer", MESSAGES["InferRequest"](model_name="cargo", **fields), "InferResponse")

    def test_the_server_has_the_name_and_version_of_its_package(self) -> None:
        project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
        metadata = self.call("ServerMetadata", MESSAGES["Empty"](), "ServerMetadata")
        self.assertEqual((metadata.name, metadata.version), (project["name"], project["version"]))

    def test_typed_and_raw_contents_give_the_same_outputs(self) -> None:
        bare = [one | {"contents": None} for one in typed_inputs()]
        raw = self.infer(inputs=bare, raw_input_contents=[one.tobytes() for one in tensors(1).values()])
        typed = self.infer(inputs=typed_inputs())
        self.assertEqual([one.shape for one in typed.outputs], [[1], [2, 5]])
        expected = [np.frombuffer(one, "<f4").tolist() for one in raw.raw_output_contents]
        self.assertEqual([one.contents.fp32_contents for one in typed.outputs], expected)

    def test_only_the_requested_outputs_are_returned(self) -> None:
        response = self.infer(inputs=typed_inputs(), outputs=[{"name": "regions"}])
        self.assertEqual([one.name for one in response.outputs], ["regions"])

    def test_bad_contents_and_unknown_outputs_are_refused(self) -> None:
        cases: list[tuple[dict[str, Any], str]] = [
            ({"inputs": typed_inputs(image=np.full((1, 1, 2, 2), 65536))}, "above 65535"),
            ({"inputs": [one | {"contents": None} for one in typed_inputs()]}, "do not match its shape"),
            ({"inputs": typed_inputs(), "raw_input_contents": [b""] * 3}, "send either"),
            ({"inputs": typed_inputs(), "outputs": [{"name": "mask"}]}, "unknown output"),
        ]
        for fields, cause in cases:
            with self.assertRaisesRegex(grpc.RpcError, f"(?s)INVALID_ARGUMENT.*{cause}"):
                self.infer(**fields)


class Telemetry(unittest.TestCase):
    def test_it_is_off_before_onnx_runtime_is_imported(self) -> None:
        subprocess.run([sys.executable, "-c", AT_IMPORT], env=os.environ | {"ORT_DISABLE_TELEMETRY": "0"}, cwd=ROOT, check=True)
