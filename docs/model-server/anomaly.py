"""Anomaly detection by nearest neighbours of patch features.

A patch is suspicious if nothing resembles it, neither in the port's honest scans nor elsewhere in the same load.
"""

import json
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import onnxruntime
from numpy.typing import NDArray

Floats = NDArray[np.float32]

OPEN_BEAM = 60_000
PIXEL_MM = 15.0
PATCH_MM = 8 * PIXEL_MM
# Attenuation is taken relative to its mean over this distance, so that an object looks alike in light and heavy loads.
BACKGROUND_MM = 900.0
CONTRAST = 6.0
# Patches of the same load count as references from this distance on.
APART_MM = 1_200.0
BANK_PATCHES = 12_000
FITTED_SCANS_MAX = 200
THRESHOLD_SCANS = 20
REGIONS = 3


@dataclass(frozen=True)
class Scan:
    """The input tensors without their batch axis."""

    image: NDArray[np.uint16]
    pixel_mm: Floats
    containers: Floats

    @classmethod
    def load(cls, folder: Path) -> "Scan":
        return cls(*(np.load(folder / f"{name}.npy")[0] for name in ("image", "pixel_mm", "containers")))

    def crop(self) -> tuple[int, int, int, int]:
        """Left, top, right and bottom of the containers, or of the image if none was located."""
        boxes = self.containers[(self.containers[:, 2:] > 0).all(axis=1)]
        if len(boxes) == 0:
            return 0, 0, self.image.shape[2], self.image.shape[1]
        (left, top), (right, bottom) = boxes[:, :2].min(axis=0), (boxes[:, :2] + boxes[:, 2:]).max(axis=0)
        return int(left), int(top), int(right), int(bottom)


def window_means(values: Floats, axis: int, starts: NDArray[np.intp], ends: NDArray[np.intp]) -> Floats:
    sums = np.insert(np.cumsum(values, axis=axis, dtype=np.float64), 0, 0, axis=axis)
    widths = np.expand_dims(ends - starts, 1 - axis)
    return np.asarray((sums.take(ends, axis) - sums.take(starts, axis)) / widths, dtype=np.float32)


def resample(values: Floats, axis: int, pixel_mm: float) -> Floats:
    size = values.shape[axis]
    edges = np.linspace(0, size, max(round(size * pixel_mm / PIXEL_MM), 8) + 1).astype(np.intp)
    return window_means(values, axis, edges[:-1], np.maximum(edges[1:], edges[:-1] + 1))


def blur(values: Floats, axis: int) -> Floats:
    centres, radius = np.arange(values.shape[axis]), round(BACKGROUND_MM / PIXEL_MM / 2)
    return window_means(values, axis, (centres - radius).clip(0), (centres + radius + 1).clip(0, len(centres)))


class Features:
    """The pretrained network."""

    def __init__(self, network: Path) -> None:
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = 1
        self.session = onnxruntime.InferenceSession(network, options, providers=["CPUExecutionProvider"])

    def of(self, scan: Scan) -> Floats:
        """One vector for each patch of the container: [rows, columns, 128]."""
        left, top, right, bottom = scan.crop()
        level = scan.image[0, top:bottom, left:right].astype(np.float32)
        level = resample(resample(level, 1, float(scan.pixel_mm[0])), 0, float(scan.pixel_mm[1]))
        # The offset keeps the noise of nearly opaque cargo from dominating.
        attenuation = -np.log(level / OPEN_BEAM + 0.01).astype(np.float32)
        contrast = np.clip(CONTRAST * (blur(blur(attenuation, 0), 1) - attenuation), -3, 3)
        features: Floats = self.session.run(None, {"image": contrast[None, None]})[0][0]
        return features.transpose(1, 2, 0)


def squared_distances(a: Floats, b: Floats) -> Floats:
    distances = a @ (-2 * b).T
    distances += (a * a).sum(axis=1)[:, None]
    distances += (b * b).sum(axis=1)
    return distances


@dataclass
class Bank:
    """Patches of honest scans."""

    patches: Floats
    owners: NDArray[np.intp]
    # Regions are reported above this distance.
    threshold: float

    def distances(self, features: Floats) -> Floats:
        """From each patch to its nearest reference: [rows, columns]."""
        rows, columns, depth = features.shape
        patches = features.reshape(-1, depth)
        to_bank = squared_distances(patches, self.patches)
        # The most similar scan is left out. Otherwise a scan that was fitted would match itself, and calibrating on such
        # scans would promise far too few false positives.
        most_similar = np.bincount(self.owners[to_bank.argmin(axis=1)]).argmax()
        to_bank[:, self.owners == most_similar] = np.inf
        position = np.tile(np.arange(columns, dtype=np.float32), rows) * PATCH_MM
        to_load = squared_distances(patches, patches)
        to_load[np.abs(position[:, None] - position) < APART_MM] = np.inf
        nearest: Floats = np.sqrt(np.minimum(to_bank.min(axis=1), to_load.min(axis=1)).clip(0))
        return nearest.reshape(rows, columns)

    def regions(self, distances: Floats, scan: Scan) -> Floats:
        """Column, row, width, height and score of the highest peaks, in pixels of the scan."""
        left, top, right, bottom = scan.crop()
        step = np.array([(right - left) / distances.shape[1], (bottom - top) / distances.shape[0]])
        remaining = distances.copy()
        found: list[list[float]] = []
        while len(found) < REGIONS and (peak := float(remaining.max())) > self.threshold:
            row, column = (int(index) for index in np.unravel_index(remaining.argmax(), remaining.shape))
            near = np.s_[max(row - 5, 0) : row + 6, max(column - 5, 0) : column + 6]
            cells = np.argwhere(remaining[near] >= 0.8 * peak)[:, ::-1] + [near[1].start, near[0].start]
            first, end = cells.min(axis=0), cells.max(axis=0) + 1
            found.append([*(first * step + [left, top]), *((end - first) * step), peak])
            remaining[near] = 0
        return np.array(found, dtype=np.float32).reshape(-1, 5)

    def save(self, file: Path) -> None:
        np.savez(file, patches=self.patches, owners=self.owners, threshold=self.threshold)

    @classmethod
    def load(cls, file: Path) -> "Bank":
        with np.load(file) as saved:
            return cls(saved["patches"], saved["owners"], float(saved["threshold"]))


def fit(features: Features, exported: Path) -> Bank:
    """Fits on the honest scans that `portcullis algorithm export` wrote."""
    index = json.loads((exported / "index.json").read_text(encoding="utf-8"))
    honest = [exported / scan["folder"] for scan in index["scans"] if scan["class"] == "none"]
    if len(honest) < 2:
        raise SystemExit(f"error: fitting needs at least 2 honest scans, and there are {len(honest)}")
    random = np.random.default_rng(1)
    chosen = [honest[at] for at in random.permutation(len(honest))[:FITTED_SCANS_MAX]]
    samples: list[Floats] = []
    kept: list[Floats] = []
    for folder in chosen:
        patches = features.of(Scan.load(folder))
        samples.append(random.permutation(patches.reshape(-1, patches.shape[2]))[: BANK_PATCHES // len(chosen)])
        if len(kept) < THRESHOLD_SCANS:
            kept.append(patches)
    owners = np.repeat(np.arange(len(samples)), [len(sample) for sample in samples])
    bank = Bank(np.concatenate(samples), owners, 0.0)
    bank.threshold = float(np.median([bank.distances(patches).max() for patches in kept]))
    print(f"Fitted on {len(chosen)} honest scans.", flush=True)
    return bank
