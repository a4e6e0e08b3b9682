"""Serves the example algorithm `cargo-anomaly` with MLServer on this machine.

Installs its packages below --dir unless this interpreter has them, fits a model version if --scans is given, and
serves every version fitted so far. See docs/external-algorithms.md.
"""

import argparse
import importlib.util
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
MODEL = "cargo-anomaly"
PACKAGES = ["huggingface_hub", "mlserver", "onnx", "onnxruntime", "safetensors"]
INPUTS = [
    {"name": "image", "datatype": "UINT16", "shape": [1, -1, -1, -1]},
    {"name": "pixel_mm", "datatype": "FP32", "shape": [1, 2]},
    {"name": "containers", "datatype": "FP32", "shape": [1, -1, 4]},
]


def run(what: str, *command: str | Path) -> None:
    if subprocess.run(command, check=False).returncode != 0:
        sys.exit(f"error: {what} failed; see the messages above")


def restart_in_virtual_environment(folder: Path) -> None:
    python, installed = folder / "bin" / "python", folder / "requirements.txt"
    requirements = (HERE / "requirements.txt").read_text()
    if Path(sys.prefix) == folder:
        sys.exit(f"error: packages are missing from {folder}; delete it and try again")
    if not installed.exists() or installed.read_text() != requirements:
        print(f"Installing MLServer and ONNX Runtime into {folder} ...", flush=True)
        run("creating a virtual environment", sys.executable, "-m", "venv", folder)
        run("pip install", python, "-m", "pip", "install", "--quiet", "--no-compile", "-r", HERE / "requirements.txt")
        installed.write_text(requirements)
    os.execv(python, [str(python), *sys.argv])


def fit(scans: Path, weights: Path | None, program: str, to: Path) -> None:
    import anomaly
    import network
    from huggingface_hub import hf_hub_download

    to.parent.mkdir(parents=True, exist_ok=True)
    # Built beside the served models and then moved, so that an interrupted run leaves no half of a model.
    with tempfile.TemporaryDirectory(dir=to.parent.parent) as temporary:
        exported, model = Path(temporary, "scans"), Path(temporary, "model")
        run("exporting the scans", program, "algorithm", "export", "--from", scans, "--to", exported, "-o", "table")
        model.mkdir()
        try:
            weights = weights or Path(hf_hub_download(network.REPOSITORY, "model.safetensors"))
        except OSError as error:
            sys.exit(f"error: cannot download {network.REPOSITORY}: {error}\nGive its model.safetensors with --weights.")
        network.build(weights, model / "network.onnx")
        anomaly.fit(anomaly.Features(model / "network.onnx"), exported).save(model / "bank.npz")
        model.rename(to)


def serve(models: Path, versions: list[Path], port: int) -> None:
    for version in versions:
        parameters = {"version": version.name, "uri": str(version)}
        model = {"name": MODEL, "implementation": "runtime.CargoAnomaly", "inputs": INPUTS, "parameters": parameters}
        (version / "model-settings.json").write_text(json.dumps(model, indent=2))
    settings = {
        # MLServer has no authentication, and by default listens on every interface.
        "host": "127.0.0.1",
        "grpc_port": port,
        "http_port": 0,
        "metrics_endpoint": None,
        "parallel_workers": 0,
        "debug": False,
        # The default of 4 MiB is less than one large scan.
        "grpc_max_message_length": 80 << 20,
    }
    (models / "settings.json").write_text(json.dumps(settings, indent=2))
    names = ", ".join(f"{MODEL}:{version.name}" for version in versions)
    print(f"Starting {names} at http://127.0.0.1:{port}; Ctrl-C stops it.", flush=True)
    os.chdir(models)
    start = "from mlserver.cli import main; main()"
    os.execve(sys.executable, [sys.executable, "-c", start, "start", "."], os.environ | {"PYTHONPATH": str(HERE)})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", type=Path, required=True, help="directory for packages and fitted models")
    parser.add_argument("--scans", type=Path, help="folder of scans to fit on, as for `portcullis commission --from`")
    parser.add_argument("--version", help="the version to fit; 1 by default")
    parser.add_argument("--weights", type=Path, help="local model.safetensors of timm/resnet18.a1_in1k")
    parser.add_argument("--port", type=int, default=8081, help="gRPC port on 127.0.0.1; 8081 by default")
    parser.add_argument("--portcullis", default="portcullis", help="the program, if it is not on the PATH")
    args = parser.parse_args()
    models = args.dir.resolve() / "models"
    version = args.version or "1"
    if not 0 < args.port < 65536:
        parser.error("--port must be from 1 to 65535")
    if args.scans is None:
        if args.version or args.weights:
            parser.error("--version and --weights need --scans")
        if not any(models.glob("*/bank.npz")):
            parser.error(f"no model is fitted in {args.dir}; add --scans")
    elif not re.fullmatch(r"[0-9]{1,16}", version):
        parser.error("--version must be a whole number")
    elif (models / version).exists():
        parser.error(f"version {version} is already fitted; omit --scans to serve it, or choose another --version")
    elif not args.scans.is_dir():
        parser.error(f"--scans: {args.scans} is not a directory")
    elif args.weights and not args.weights.is_file():
        parser.error(f"--weights: {args.weights} is not a file")
    elif shutil.which(args.portcullis) is None:
        parser.error(f"{args.portcullis} was not found; give its path with --portcullis")
    try:
        # gRPC would share the port with another MLServer without an error.
        socket.create_server(("127.0.0.1", args.port)).close()
    except OSError as error:
        parser.error(f"cannot listen on port {args.port}: {error.strerror}; choose another with --port")
    # Requests run side by side, so each keeps to one core.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if any(importlib.util.find_spec(package) is None for package in PACKAGES):
        restart_in_virtual_environment(args.dir.resolve() / "venv")
    if args.scans is not None:
        fit(args.scans, args.weights, args.portcullis, models / version)
    serve(models, sorted(bank.parent for bank in models.glob("*/bank.npz")), args.port)


if __name__ == "__main__":
    main()
