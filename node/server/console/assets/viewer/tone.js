// From attenuation to colour: tone curves, contrast windows and palettes. A tone runs from 0 (air) to 1 (the densest part).
import { clamp } from './dom.js';
import { LEVELS } from './radiograph.js';

/** The tones that are spread from white to black. @typedef {{from: number, to: number}} Contrast */

/** @type {Record<string, Contrast>} */
export const PRESETS = {
  auto: { from: 0, to: 1 },
  dense: { from: 0.5, to: 1 },
  light: { from: 0, to: 0.45 },
  linear: { from: 0, to: 1 },
};
const NARROWEST = 0.01;

/** The same for every image. */
export const LINEAR = Float32Array.from({ length: LEVELS }, (_, level) => level / (LEVELS - 1));

/**
 * Histogram equalisation, damped by a cube root so that large flat areas do not turn into noise. The curve rises at every level,
 * so no object disappears in white or black.
 * @param {Float64Array} counts
 */
export function equalised(counts) {
  const BIN = 64;
  const bins = Array.from(
    { length: LEVELS / BIN },
    (_, at) => Math.cbrt(total(counts.subarray(at * BIN, (at + 1) * BIN))),
  );
  const floor = Math.max(1, 0.25 * total(bins) / bins.length);
  let sum = 0;
  return LINEAR.map((_, level) => sum += floor + bins[Math.floor(level / BIN)]).map((value) => value / sum);
}

/** @param {Iterable<number>} values */
export const total = (values) => [...values].reduce((sum, value) => sum + value, 0);

/** @param {number} level Its centre. @param {number} width @returns {Contrast} */
export function contrastAt(level, width) {
  const centre = clamp(level, 0, 1), half = clamp(width, NARROWEST, 2) / 2;
  return { from: centre - half, to: centre + half };
}

/** The window that spans a histogram, except for outliers. @param {Float64Array} counts */
export function fitted(counts) {
  const [from, to] = [0.005, 0.995].map((share) => {
    let left = share * total(counts);
    return counts.findIndex((count) => (left -= count) <= 0) / (LEVELS - 1);
  });
  return contrastAt((from + to) / 2, to - from);
}

const GREY = [[255, 255, 255], [0, 0, 0]];
/** Its lightness falls steadily, so that the order of densities does not depend on colour vision. */
const FALSE_COLOUR = [[255, 255, 235], [250, 220, 70], [245, 135, 30], [205, 55, 75], [115, 30, 135], [25, 30, 110], [
  0,
  0,
  10,
]];
const MATERIALS = [[255, 150, 30], [60, 200, 110], [70, 120, 255]];

/** @param {number[][]} stops @param {number} share */
function gradient(stops, share) {
  const position = share * (stops.length - 1), at = Math.min(Math.floor(position), stops.length - 2);
  return stops[at].map((value, channel) => value + (stops[at + 1][channel] - value) * (position - at));
}

/**
 * @param {ImageData} target @param {Uint16Array} tones @param {Uint8Array} materials @param {Contrast} contrast
 * @param {{palette: string, invert: boolean}} look
 */
export function colourise({ data }, tones, materials, { from, to }, { palette, invert }) {
  const table = new Uint8ClampedArray(4 * LEVELS).fill(255);
  for (let tone = 0; tone < LEVELS; tone++) {
    const share = clamp((LINEAR[tone] - from) / (to - from), 0, 1);
    table.set(gradient(palette === 'false' ? FALSE_COLOUR : GREY, invert ? 1 - share : share), 4 * tone);
  }
  const colours = new Uint32Array(table.buffer), pixels = new Uint32Array(data.buffer);
  for (let i = 0; i < tones.length; i++) pixels[i] = colours[tones[i]];
  if (palette !== 'material') return;
  const hues = Array.from({ length: 256 }, (_, material) => gradient(MATERIALS, material / 255));
  for (let i = 0; i < tones.length; i++) {
    if (!materials[i]) continue;
    const light = (70 + 0.8 * data[4 * i]) / 255;
    for (let channel = 0; channel < 3; channel++) data[4 * i + channel] = light * hues[materials[i]][channel];
  }
}
