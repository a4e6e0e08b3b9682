// A rectangle of the screen that shows a region of an image, with shapes in image coordinates over it.
import { context, svg } from './dom.js';

/** @import { Box } from './radiograph.js' */

/** Each source at a half, a quarter and so on of its size. @type {WeakMap<HTMLCanvasElement, {revision: number, levels: HTMLCanvasElement[]}>} */
const mipmaps = new WeakMap();

/** The source, halved `level` times. Each step averages four pixels. @param {HTMLCanvasElement} source @param {number} revision @param {number} level */
function halved(source, revision, level) {
  const known = mipmaps.get(source), levels = known?.revision === revision ? known.levels : [source];
  mipmaps.set(source, { revision, levels });
  while (levels.length <= level) {
    const last = levels[levels.length - 1], width = last.width / 2, height = last.height / 2;
    const half = Object.assign(document.createElement('canvas'), {
      width: Math.ceil(width),
      height: Math.ceil(height),
    });
    context(half).drawImage(last, 0, 0, width, height);
    levels.push(half);
  }
  return levels[level];
}

export class Surface {
  element = document.createElement('div');
  overlay = svg('svg', { 'aria-hidden': 'true' });
  shapes = this.overlay.appendChild(svg('g', {}));
  /** @type {Box} */
  region = { x: 0, y: 0, width: 1, height: 1 };
  #canvas = document.createElement('canvas');
  #drawn = '';

  /** @param {string} name */
  constructor(name) {
    this.element.className = `surface ${name}`;
    this.element.append(this.#canvas, this.overlay);
  }

  /** The scale at which something just fits. @param {{width: number, height: number}} size */
  fit({ width, height }) {
    return Math.min(this.element.clientWidth / width, this.element.clientHeight / height);
  }

  /**
   * @param {HTMLCanvasElement} source @param {number} revision Changes with the source's pixels.
   * @param {{x: number, y: number, scale: number}} view Its centre, and screen pixels per image pixel.
   */
  show(source, revision, { x, y, scale }) {
    const { clientWidth, clientHeight } = this.element;
    const wanted = [revision, x, y, scale, clientWidth, clientHeight].join();
    if (!scale || wanted === this.#drawn) return;
    this.#drawn = wanted;
    const width = clientWidth / scale, height = clientHeight / scale;
    this.region = { x: x - width / 2, y: y - height / 2, width, height };
    this.overlay.setAttribute('viewBox', Object.values(this.region).join(' '));
    // Lines and labels keep their size on the screen.
    this.overlay.style.setProperty('--px', `${1 / scale}px`);
    this.#canvas.width = clientWidth * devicePixelRatio;
    this.#canvas.height = clientHeight * devicePixelRatio;
    const pen = context(this.#canvas), dense = scale * devicePixelRatio;
    // Bilinear sampling would skip thin objects in an image that is less than half its size, and Firefox has no better filter.
    const level = Math.max(0, Math.floor(-Math.log2(dense))), reduced = halved(source, revision, level);
    pen.scale(dense, dense);
    pen.drawImage(reduced, -this.region.x, -this.region.y, reduced.width << level, reduced.height << level);
  }

  /** The image point under the pointer. @param {MouseEvent} event */
  pointAt({ clientX, clientY }) {
    const box = this.overlay.getBoundingClientRect(), { x, y, width } = this.region;
    return { x: x + (clientX - box.x) * width / box.width, y: y + (clientY - box.y) * width / box.width };
  }
}
