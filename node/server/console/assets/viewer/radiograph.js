// The pixels of an X-ray image, and its spatial filters.
// The server's PNG has the attenuation (0 to 9 nepers) in 12 bits: the high 8 in red, the low 4 in green.
// Blue is the material: 0 unknown, 1 organic, 128 steel, 255 lead.
import { clamp, context } from './dom.js';

/** @typedef {{x: number, y: number}} Point */
/** @typedef {{x: number, y: number, width: number, height: number}} Box */

export const LEVELS = 4096;
const NEPERS = 9;

/**
 * The mean over a square around each pixel, by running sums. Edge pixels repeat.
 * @param {Float32Array} values @param {number} width @param {number} reach
 */
function blur(values, width, reach) {
  const height = values.length / width, area = (2 * reach + 1) ** 2;
  const result = new Float32Array(values.length), columns = new Float64Array(width);
  for (let y = -reach; y <= reach; y++) {
    const row = clamp(y, 0, height - 1) * width;
    for (let x = 0; x < width; x++) columns[x] += values[row + x];
  }
  for (let y = 0; y < height; y++) {
    let sum = 0;
    for (let x = -reach; x <= reach; x++) sum += columns[clamp(x, 0, width - 1)];
    for (let x = 0; x < width; x++) {
      result[y * width + x] = sum / area;
      sum += columns[Math.min(x + reach + 1, width - 1)] - columns[Math.max(x - reach, 0)];
    }
    const enters = Math.min(y + reach + 1, height - 1) * width, leaves = Math.max(y - reach, 0) * width;
    for (let x = 0; x < width; x++) columns[x] += values[enters + x] - values[leaves + x];
  }
  return result;
}

/**
 * Amplifies each pixel's difference from its surroundings, most where they are flat.
 * @param {Float32Array} tones @param {number} width @param {number} reach
 */
function enhanceLocally(tones, width, reach) {
  const mean = blur(tones, width, reach), distance = new Float32Array(tones.length);
  for (let i = 0; i < tones.length; i++) distance[i] = Math.abs(tones[i] - mean[i]);
  const spread = blur(distance, width, reach);
  for (let i = 0; i < tones.length; i++) {
    tones[i] = 0.2 + 0.5 * mean[i] + 0.2 * (tones[i] - mean[i]) / (spread[i] + 0.04);
  }
}

/** Unsharp masking. @param {Float32Array} tones @param {number} width @param {number} reach */
function sharpen(tones, width, reach) {
  const mean = blur(tones, width, reach);
  for (let i = 0; i < tones.length; i++) tones[i] += 1.5 * (tones[i] - mean[i]);
}

/** Whether a canvas returns what was drawn. Strict protection against fingerprinting returns other pixels, without an error. */
export function canReadCanvas() {
  // The milder protection of private windows changes the lowest two bits of a few pixels.
  const SIDE = 16, TOLERANCE = 3;
  const pattern = new ImageData(SIDE, SIDE),
    pen = context(document.createElement('canvas'), { willReadFrequently: true });
  pattern.data.set(pattern.data.map((_, at) => at % 4 === 3 ? 255 : at * 37 % 251));
  pen.putImageData(pattern, 0, 0);
  return pen.getImageData(0, 0, SIDE, SIDE).data.every((value, at) => Math.abs(value - pattern.data[at]) <= TOLERANCE);
}

export class Radiograph {
  /** @param {string} address @param {number} pitch Millimetres per pixel. */
  static async load(address, pitch) {
    const response = await fetch(address, { signal: AbortSignal.timeout(120_000) });
    // Unlike an image element, this rejects a truncated file.
    const bitmap = await createImageBitmap(await response.blob(), { colorSpaceConversion: 'none' });
    const { width, height } = bitmap;
    const scratch = context(Object.assign(document.createElement('canvas'), { width, height }), {
      willReadFrequently: true,
    });
    scratch.drawImage(bitmap, 0, 0);
    bitmap.close();
    return new Radiograph(scratch.getImageData(0, 0, width, height), pitch);
  }

  /** @param {ImageData} pixels @param {number} pitch */
  constructor({ data, width, height }, pitch) {
    const levels = new Uint16Array(width * height), materials = new Uint8Array(width * height);
    for (let i = 0; i < levels.length; i++) {
      levels[i] = (data[4 * i] << 4) | (data[4 * i + 1] >> 4);
      materials[i] = data[4 * i + 2];
    }
    this.width = width;
    this.height = height;
    this.pitch = pitch;
    this.levels = levels;
    this.materials = materials;
  }

  /** The share of the beam that passed at a point. @param {Point} point */
  transmission({ x, y }) {
    const at = clamp(Math.floor(y), 0, this.height - 1) * this.width + clamp(Math.floor(x), 0, this.width - 1);
    return Math.exp(-NEPERS * this.levels[at] / (LEVELS - 1));
  }

  /** How often each value occurs in a region. @param {Uint16Array} values One for each pixel. @param {Box} box */
  histogram(values, box) {
    const counts = new Float64Array(LEVELS), { width, height } = this;
    const left = Math.max(0, Math.floor(box.x)), right = Math.min(width, box.x + box.width);
    for (let y = Math.max(0, Math.floor(box.y)); y < Math.min(height, box.y + box.height); y++) {
      for (let x = left; x < right; x++) counts[values[y * width + x]]++;
    }
    return counts;
  }

  /**
   * Each pixel after a tone curve and the filters, below `LEVELS`.
   * @param {Float32Array} curve @param {{local: boolean, sharpen: boolean}} filters
   */
  filtered(curve, filters) {
    const { levels, width, pitch } = this;
    const tones = new Float32Array(levels.length), result = new Uint16Array(levels.length);
    /** @param {number} millimetres */
    const reach = (millimetres) => clamp(Math.round(millimetres / pitch), 1, 250);
    for (let i = 0; i < levels.length; i++) tones[i] = curve[levels[i]];
    if (filters.local) enhanceLocally(tones, width, reach(250));
    if (filters.sharpen) sharpen(tones, width, reach(16));
    for (let i = 0; i < levels.length; i++) result[i] = clamp(tones[i], 0, 1) * (LEVELS - 1);
    return result;
  }
}
