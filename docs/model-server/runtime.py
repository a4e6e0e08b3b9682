"""The adapter between MLServer and the anomaly detector. Another network needs only another `analyse`."""

import asyncio
from pathlib import Path

import numpy as np
from anomaly import Bank, Features, Floats, Scan
from mlserver import MLModel
from mlserver.codecs import NumpyCodec
from mlserver.types import InferenceRequest, InferenceResponse


class CargoAnomaly(MLModel):
    async def load(self) -> bool:
        folder = Path(self.settings.parameters.uri)
        self.features = Features(folder / "network.onnx")
        self.bank = Bank.load(folder / "bank.npz")
        return True

    def analyse(self, request: InferenceRequest) -> dict[str, Floats]:
        scan = Scan(**{tensor.name: NumpyCodec.decode_input(tensor)[0] for tensor in request.inputs})
        distances = self.bank.distances(self.features.of(scan))
        return {"score": np.array([distances.max()]), "regions": self.bank.regions(distances, scan)}

    async def predict(self, payload: InferenceRequest) -> InferenceResponse:
        # On a thread, so that the server answers health checks meanwhile.
        outputs = await asyncio.to_thread(self.analyse, payload)
        return InferenceResponse(
            model_name=self.name,
            model_version=self.version,
            outputs=[NumpyCodec.encode_output(name, values) for name, values in outputs.items()],
        )
