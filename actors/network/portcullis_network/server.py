"""A model server for trained networks: the Open Inference Protocol over gRPC, with TLS and a bearer token."""

import hmac
import ipaddress
import math
import ssl
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc
import numpy as np
from numpy.typing import NDArray

from . import __version__
from .detector import Detector
from .errors import InputError, first_line
from .protocol import MESSAGES, SERVICE
from .scan import Scan

REQUEST_BYTES_MAX = 97 << 20
"""The largest image of Portcullis has 32 Mi pixels, and a pixel in typed contents takes up to three bytes."""
WORKERS = 32
"""More than several nodes have in flight, so that health checks do not wait behind scans."""
INPUTS = {"image": ("UINT16", [1, -1, -1, -1]), "pixel_mm": ("FP32", [1, 2]), "containers": ("FP32", [1, -1, 4])}
OUTPUTS = {"score": ("FP32", [1]), "regions": ("FP32", [-1, 5])}
DTYPES = {"UINT16": "<u2", "FP32": "<f4"}
SERVER_METADATA = {"name": "portcullis-network", "version": __version__}
Fields = dict[str, Any]


class UnknownModelError(Exception):
    """The server does not have this model or version."""


@dataclass(frozen=True)
class Listener:
    host: str
    port: int
    cert: Path | None = None
    key: Path | None = None
    token_file: Path | None = None


class Service:
    def __init__(self, detectors: list[Detector], token_file: Path | None) -> None:
        if len({one.algorithm for one in detectors}) < len(detectors):
            raise InputError("two files have the same name and version; train one with another --model-version")
        self.detectors, self.token_file = detectors, token_file

    def find(self, name: str, version: str) -> Detector:
        for one in reversed(self.detectors):
            if one.name == name and version in ("", one.version):
                return one
        raise UnknownModelError("the server has only " + ", ".join(one.algorithm for one in self.detectors))

    def ready(self, request: Any) -> Fields:
        self.find(request.name, request.version)
        return {"ready": True}

    def metadata(self, request: Any) -> Fields:
        name = self.find(request.name, request.version).name
        versions = [one.version for one in self.detectors if one.name == name]
        tensors = {"inputs": described(INPUTS), "outputs": described(OUTPUTS)}
        return {"name": name, "versions": versions, "platform": "onnx_onnxv1", **tensors}

    def infer(self, request: Any) -> Fields:
        detector = self.find(request.model_name, request.model_version)
        wanted = dict.fromkeys(one.name for one in request.outputs) or OUTPUTS
        if any(name not in OUTPUTS for name in wanted):
            raise InputError("the request names an unknown output; the model has " + " and ".join(OUTPUTS))
        score, regions = detector.score(Scan(**{name: decoded(request, name) for name in INPUTS}))
        results = {"score": np.array([score], "<f4"), "regions": np.asarray(regions, "<f4")}
        outputs = described({name: ("FP32", list(results[name].shape)) for name in wanted})
        response = {"model_name": detector.name, "model_version": detector.version, "id": request.id, "outputs": outputs}
        # A client that sends typed contents may not read raw ones.
        if request.raw_input_contents:
            response["raw_output_contents"] = [results[name].tobytes() for name in wanted]
        else:
            for output in outputs:
                output["contents"] = {"fp32_contents": results[output["name"]].ravel().tolist()}
        return response

    def handler(self, method: Callable[[Any], Fields], takes: str, returns: str) -> "grpc.RpcMethodHandler[Any, Any]":
        def handle(request: Any, context: grpc.ServicerContext) -> Any:
            if self.token_file:
                sent = str(dict(context.invocation_metadata()).get("authorization", "")).encode()
                try:
                    expected = b"Bearer " + read_token(self.token_file)
                except (OSError, InputError):
                    context.abort(grpc.StatusCode.UNAUTHENTICATED, "the server's --token-file is unusable")
                if not hmac.compare_digest(sent, expected):
                    context.abort(grpc.StatusCode.UNAUTHENTICATED, "the bearer token is missing or wrong")
            try:
                return MESSAGES[returns](**method(request))
            except UnknownModelError as error:
                context.abort(grpc.StatusCode.NOT_FOUND, str(error))
            except InputError as error:
                context.abort(grpc.StatusCode.INVALID_ARGUMENT, str(error))

        return grpc.unary_unary_rpc_method_handler(handle, MESSAGES[takes].FromString, MESSAGES[returns].SerializeToString)

    def handlers(self) -> "dict[str, grpc.RpcMethodHandler[Any, Any]]":
        alive = self.handler(lambda _: {"ready": True}, "Empty", "Ready")
        return {
            "ServerLive": alive,
            "ServerReady": alive,
            "ServerMetadata": self.handler(lambda _: SERVER_METADATA, "Empty", "ServerMetadata"),
            "ModelReady": self.handler(self.ready, "ModelRequest", "Ready"),
            "ModelMetadata": self.handler(self.metadata, "ModelRequest", "ModelMetadata"),
            "ModelInfer": self.handler(self.infer, "InferRequest", "InferResponse"),
        }


def described(tensors: dict[str, tuple[str, list[int]]]) -> list[Fields]:
    return [{"name": name, "datatype": datatype, "shape": shape} for name, (datatype, shape) in tensors.items()]


def decoded(request: Any, name: str) -> NDArray[Any]:
    datatype, raw = INPUTS[name][0], request.raw_input_contents
    if raw and (len(raw) != len(request.inputs) or any(one.contents.ByteSize() for one in request.inputs)):
        raise InputError("send either raw_input_contents for every input, or typed contents for every input")
    for at, tensor in enumerate(request.inputs):
        if (tensor.name, tensor.datatype) == (name, datatype):
            dtype, shape = np.dtype(DTYPES[datatype]), list(tensor.shape)
            data = raw[at] if raw else typed_bytes(tensor)
            if len(shape) > 4 or min(shape, default=0) < 1 or math.prod(shape) * dtype.itemsize != len(data):
                raise InputError(f"the {len(data)} bytes of {name} do not match its shape {shape[:5]}")
            return np.frombuffer(data, dtype).reshape(shape)
    raise InputError(f"the request lacks {name} as a {datatype} tensor")


def typed_bytes(tensor: Any) -> bytes:
    """A tensor's typed contents in their raw form."""
    if tensor.datatype == "FP32":
        return np.fromiter(tensor.contents.fp32_contents, "<f4").tobytes()
    values = np.fromiter(tensor.contents.uint_contents, np.uint32)
    if values.max(initial=0) > 0xFFFF:
        raise InputError(f"{tensor.name} has a value above 65535, the maximum of UINT16")
    return values.astype("<u2").tobytes()


def read_token(path: Path) -> bytes:
    """Read for each request, so that the token can be rotated."""
    token = path.read_bytes().strip()
    if not token or not all(32 <= byte < 127 for byte in token):
        raise InputError(f"--token-file: {path} must have one line of ASCII, without a byte order mark")
    return token


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


def credentials(listener: Listener) -> grpc.ServerCredentials | None:
    cert, key = listener.cert, listener.key
    if not cert and not key:
        if is_loopback(listener.host):
            return None
        raise InputError(f"--listen: scans would reach {listener.host} in clear text; add --cert and --key")
    if not cert or not key:
        raise InputError("TLS needs both --cert and --key")
    pair = key.read_bytes(), cert.read_bytes()
    try:
        # gRPC would report a bad pair as a port that it cannot bind.
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(cert, key, password="")
    except ssl.SSLError as error:
        raise InputError(f"{cert} and {key} are not a PEM certificate and its unencrypted key: {first_line(error)}") from error
    return grpc.ssl_server_credentials([pair])


def start(detectors: list[Detector], listener: Listener) -> tuple[grpc.Server, str]:
    """The running server and its URL."""
    tls, address = credentials(listener), f"{listener.host}:{listener.port}"
    if listener.token_file:
        read_token(listener.token_file)
    service = grpc.method_handlers_generic_handler(SERVICE, Service(detectors, listener.token_file).handlers())
    # With SO_REUSEPORT, a second server would silently take half of the first one's connections.
    options = [("grpc.max_receive_message_length", REQUEST_BYTES_MAX), ("grpc.so_reuseport", 0)]
    server = grpc.server(ThreadPoolExecutor(WORKERS), [service], options=options, maximum_concurrent_rpcs=4 * WORKERS)
    try:
        port = server.add_secure_port(address, tls) if tls else server.add_insecure_port(address)
    except RuntimeError as error:
        raise InputError(f"--listen: cannot bind {address}; choose a free port of this machine") from error
    server.start()
    return server, f"{'https' if tls else 'http'}://{listener.host}:{port}"
