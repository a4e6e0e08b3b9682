"""The tensors that Portcullis sends, and the preprocessing that training and serving share."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from PIL import Image
from scipy import ndimage

from .errors import InputError

Floats = NDArray[np.float32]
Box = tuple[float, float, float, float]
"""Left, top, right and bottom, in pixels."""

OPEN_BEAM = 60_000
PIXEL_M = 0.024
"""The pitch of a view. Averaging down to it also removes most JPEG artefacts."""
ROWS = 128
STRIDE = 8
"""Pixels of a view along each side of a cell of the network's output."""
COLUMNS_MIN, COLUMNS_MAX = 128, 4096
CONTAINERS_MAX = 16
END_MARGIN_M, ROOF_MARGIN_M, FLOOR_MARGIN_M = 0.1, 0.05, 0.3


@dataclass(frozen=True)
class View:
    """One container: its transmission from 0 to 1, `ROWS` high, and the part of the scan that this shows."""

    pixels: Floats
    box: Box

    def to_scan(self, box: Box) -> Box:
        left, top, right, bottom = self.box
        x, y = (right - left) / self.pixels.shape[1], (bottom - top) / ROWS
        return left + box[0] * x, top + box[1] * y, left + box[2] * x, top + box[3] * y

    def cells_in(self, box: Box) -> NDArray[np.bool_]:
        """Which output cells a box of the scan touches."""
        left, top, right, bottom = self.box
        x = np.linspace(left, right, self.pixels.shape[1] // STRIDE + 1)
        y = np.linspace(top, bottom, ROWS // STRIDE + 1)
        return np.outer((y[1:] > box[1]) & (y[:-1] < box[3]), (x[1:] > box[0]) & (x[:-1] < box[2]))


class Scan:
    """A side view at its highest energy. The arguments are the tensors of docs/reference/protocols.md."""

    def __init__(self, image: NDArray[np.uint16], pixel_mm: Floats, containers: Floats) -> None:
        if image.dtype != np.uint16 or image.ndim != 4 or len(image) != 1 or image.size == 0:
            raise InputError(f"image is {image.dtype} {image.shape}; expected uint16 (1, energies, rows, columns)")
        if pixel_mm.shape != (1, 2) or not np.all((pixel_mm > 0) & (pixel_mm < 1000)):
            raise InputError("pixel_mm must have the shape (1, 2) and values between 0 and 1000")
        if containers.shape[::2] != (1, 4) or containers.ndim != 3 or containers.shape[1] > CONTAINERS_MAX:
            raise InputError(f"containers has the shape {containers.shape}; expected (1, at most {CONTAINERS_MAX}, 4)")
        if not np.all(np.isfinite(containers) & (containers >= 0)):
            raise InputError("containers must have finite, non-negative values")
        self.pixels: Floats = image[0, -1].astype(np.float32) / np.float32(OPEN_BEAM)
        self.pitch_m: list[float] = (pixel_mm[0] / 1000).tolist()
        self.containers: list[Box] = [(x, y, x + w, y + h) for x, y, w, h in containers[0].tolist() if w and h]

    def views(self) -> list[View]:
        """One for each container, or of the whole image if none was located."""
        rows, columns = self.pixels.shape
        along, down = self.pitch_m
        views = []
        for left, top, right, bottom in self.containers or [(0, 0, columns, rows)]:
            if left >= columns or top >= rows:
                raise InputError(f"a container lies outside the image of {columns} x {rows} pixels")
            box = (
                max(left - END_MARGIN_M / along, 0),
                max(top - ROOF_MARGIN_M / down, 0),
                min(right + END_MARGIN_M / along, columns),
                min(bottom + FLOOR_MARGIN_M / down, rows),
            )
            width = round((box[2] - box[0]) * along / PIXEL_M / (2 * STRIDE)) * 2 * STRIDE
            if width > COLUMNS_MAX:
                raise InputError(f"the container is longer than {COLUMNS_MAX * PIXEL_M:.0f} m; check the pixel size")
            views.append(View(resized(self.pixels, max(width, COLUMNS_MIN), ROWS, box), box))
        return views

    def grey_step(self) -> float:
        """The transmission of one grey level: about 1/255 in an 8-bit export. Finer steps than 1/4000 are noise."""
        steps = np.diff(np.unique(self.pixels[::4, ::4]))
        return float(np.clip(np.median(steps) if steps.size else 0, 1 / 4000, 1 / 100))

    def fingerprint(self) -> int:
        """A perceptual hash of 1,024 bits, which survives recompression and a projected object."""
        cells = resized(self.pixels, 128, 32)
        diagonal = cells[::2, ::2] - cells[1::2, ::2] - cells[::2, 1::2] + cells[1::2, 1::2]
        return int.from_bytes(np.packbits(diagonal > 0).tobytes(), "big")


def resized(pixels: Floats, columns: int, rows: int, box: Box | None = None) -> Floats:
    return np.array(Image.fromarray(pixels).resize((columns, rows), Image.Resampling.HAMMING, box))


def channels(transmission: Floats, grey_step: float) -> Floats:
    """The network's input, (3, rows, columns): attenuation, and its excess over the same height and the surroundings."""
    attenuation = -np.log(transmission.clip(0) + np.float32(0.7 * grey_step))
    excess = [attenuation - ndimage.uniform_filter(attenuation, size) for size in ((1, 65), (13, 13))]
    return np.stack([0.7 * attenuation - 1.5, np.arcsinh(4 * excess[0]), np.arcsinh(6 * excess[1])], dtype=np.float32)
