"""Training data, read through `portcullis algorithm export` so that the network trains on what it will be sent."""

import json
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from tqdm import tqdm

from .errors import InputError, first_line
from .scan import ROWS, STRIDE, Floats, Scan

FOLDS = 3
SHIPMENTS_MIN = 8


class Label(Enum):
    HONEST = "honest"
    FIND = "find"
    SUSPICIOUS = "suspicious"


@dataclass(frozen=True)
class Sample:
    """One container."""

    pixels: Floats
    label: Label
    marks: list[NDArray[np.bool_]]
    """Sets of output cells, each of which contains an object. A find without a mark has one of all cells."""
    shipment: int
    laden: bool
    reefer_unit: str | None
    """`left` or `right`."""
    fingerprint: int
    grey_step: float


@dataclass(frozen=True)
class Dataset:
    folds: list[list[Sample]]
    grey_step: float
    skipped: list[str]

    def counts(self) -> dict[str, int]:
        counts = Counter(sample.label for fold in self.folds for sample in fold)
        return {label.value: counts[label] for label in Label}


def read(folder: Path, portcullis: str, scratch: Path) -> Dataset:
    """Reads an export, or a folder of scans by exporting it below `scratch`."""
    if not folder.is_dir():
        raise InputError(f"--from: {folder} is not a directory; name a folder of scans, or an export")
    if any(folder.glob("*/image.npy")):
        return read_export(folder)
    with tempfile.TemporaryDirectory(prefix=".export-", dir=scratch) as export:
        command = [portcullis, "algorithm", "export", f"--from={folder}", f"--to={export}"]
        try:
            subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        except OSError as error:
            raise InputError(f"cannot run {portcullis}: {error.strerror}; give its path with --portcullis") from error
        except subprocess.CalledProcessError as error:
            raise InputError(f"portcullis could not read {folder}; see its message above") from error
        return read_export(Path(export))


def read_export(folder: Path) -> Dataset:
    path = folder / "index.json"
    again = "run `portcullis algorithm export` again, with a release after 0.4.0"
    samples: list[Sample] = []
    try:
        index = json.loads(path.read_bytes())
        skipped = [f"{one['file']}: {one['error']}" for one in index["unreadable"]]
        doubted: dict[int, str] = {}
        honest_last = sorted(index["scans"], key=lambda entry: entry["label"] == Label.HONEST.value)
        for entry in tqdm(honest_last, "Loading", unit="scan", disable=None):
            try:
                scan = Scan(*(tensor(folder / entry["folder"] / f"{name}.npy") for name in ("image", "pixel_mm", "containers")))
                # Two containers on a trailer can share an image, and have different labels.
                if entry["label"] != Label.HONEST.value:
                    doubted[scan.fingerprint()] = entry["file"]
                elif other := doubted.get(scan.fingerprint()):
                    raise InputError(f"its image is also that of {other}, which is not compliant")
                samples += samples_of(scan, entry)
            except InputError as error:
                skipped.append(f"{entry['file']}: {error}")
                tqdm.write(f"Skipped {skipped[-1]}", sys.stderr)
    except KeyError as error:
        raise InputError(f"{path} lacks the field {error}; {again}") from error
    except (OSError, ValueError, TypeError) as error:
        raise InputError(f"cannot read {path}: {first_line(error)}; {again}") from error
    return Dataset(split(samples), float(np.median([one.grey_step for one in samples])), skipped)


def samples_of(scan: Scan, entry: dict[str, Any]) -> list[Sample]:
    if entry["label"] is None:
        raise InputError(f"its class is {entry['class']}, so it is neither compliant nor known to show an object")
    label = Label(entry["label"])
    if not scan.containers:
        raise InputError("no container was located")
    boxes = [(x, y, x + width, y + height) for x, y, width, height in entry["marks"]]
    views, samples = scan.views(), []
    for view in views:
        marks = [cells for cells in map(view.cells_in, boxes) if cells.any()]
        if label is Label.FIND and not boxes and len(views) == 1:
            marks = [np.ones((ROWS // STRIDE, view.pixels.shape[1] // STRIDE), np.bool_)]
        if label is Label.HONEST or marks:
            laden = bool(np.mean(view.pixels[16:-32, 32:-32] < 0.5) > 0.1)
            unit = entry["reefer_unit"] if len(views) == 1 else None
            shipment = int(entry["shipment"])
            samples.append(Sample(view.pixels, label, marks, shipment, laden, unit, scan.fingerprint(), scan.grey_step()))
    if not samples:
        raise InputError("it has no mark on a container in the side view")
    return samples


def tensor(path: Path) -> NDArray[Any]:
    try:
        return np.asarray(np.lib.format.open_memmap(path, "r"))
    except (OSError, ValueError, EOFError) as error:
        raise InputError(f"cannot read {path}: {first_line(error)}; export it again") from error


def split(samples: list[Sample]) -> list[list[Sample]]:
    """Stratified folds of whole shipments. Neighbours stay together: they are often one shipment that nothing names."""
    shipments: dict[int, list[Sample]] = defaultdict(list)
    for sample in samples:
        shipments[sample.shipment].append(sample)
    strata: dict[str, list[list[Sample]]] = defaultdict(list)
    for shipment in shipments.values():
        honest = [one for one in shipment if one.label is Label.HONEST]
        laden, reefer = any(one.laden for one in honest), any(one.reefer_unit for one in honest)
        strata["laden" if laden else "reefer" if reefer else "empty" if honest else "marked"].append(shipment)
    if (count := len(shipments) - len(strata["marked"])) < SHIPMENTS_MIN:
        raise InputError(f"the usable compliant scans are of {count} shipments; supply at least {SHIPMENTS_MIN}")
    folds: list[list[Sample]] = [[] for _ in range(FOLDS)]
    for stratum in strata.values():
        for position, shipment in enumerate(stratum):
            folds[position * FOLDS // len(stratum)] += shipment
    return folds
