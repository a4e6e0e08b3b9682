// One image of a viewer: its rendering, its viewport and its overview.
import { all, clamp, context, one, svg } from './dom.js';
import { canReadCanvas, Radiograph } from './radiograph.js';
import { settings } from './storage.js';
import { Surface } from './surface.js';
import { colourise, equalised, LINEAR } from './tone.js';

/** @import { Box, Point } from './radiograph.js' */
/** @import { Contrast } from './tone.js' */
/** Its centre in the image, and screen pixels per image pixel. @typedef {Point & {scale: number}} View */

const SCALE_MAX = 12;
/** A scan that would fill less of a tall pane than this is shown twice: whole, and magnified below that. */
const DOCK_BELOW = 0.6;
/** A shorter container may be one of two in the image, so the case page does not crop to it. */
const CROP_ABOVE = 0.6;

export class Pane {
  detail = new Surface('detail');
  overview = new Surface('overview');
  /** @type {Radiograph | undefined} */
  image;
  /** Its own tone curve. */
  curve = LINEAR;
  /** Each pixel after the curve and the filters. */
  tones = new Uint16Array();
  /** The histogram of the container's tones. */
  counts = new Float64Array();
  /** Absent until the user zooms or pans. @type {View | undefined} */
  chosen;
  onmove = () => {};
  #source = document.createElement('canvas');
  #viewport = this.overview.overlay.appendChild(svg('rect', { class: 'viewport' }));
  #rendered = { curve: LINEAR, filters: '', colours: '', revision: 0 };

  /** @param {HTMLElement} film */
  constructor(film) {
    this.film = film;
    /** The server's marks. */
    this.marks = one(film, 'svg', SVGSVGElement);
    this.width = this.#source.width = this.marks.viewBox.baseVal.width;
    this.height = this.#source.height = this.marks.viewBox.baseVal.height;
    /** Millimetres per pixel. */
    this.pitch = { x: Number(film.dataset.column), y: Number(film.dataset.rowPitch) };
    const [x, y, width, height] = (film.dataset.outline ?? '').split(' ').map(Number);
    this.container = { x, y, width, height };
    film.style.setProperty('--aspect', String(this.width / this.height));
    new ResizeObserver(() => this.draw()).observe(film);
  }

  /** After a failure, `image` stays absent and the pane says so. */
  async load() {
    if (this.image) return;
    this.film.dataset.state = 'loading';
    const address = this.film.dataset.deep, blocked = this.film.classList.toggle('blocked', !canReadCanvas());
    if (address && !blocked) this.image = await Radiograph.load(address, this.pitch.x).catch(() => undefined);
    this.film.dataset.state = this.image ? 'ready' : 'failed';
    if (!this.image) return;
    this.curve = equalised(this.image.histogram(this.image.levels, this.container));
    this.film.append(this.detail.element, this.overview.element);
  }

  /** Recomputes only what has changed. @param {Float32Array<ArrayBuffer>} curve @param {Contrast} contrast */
  render(curve, contrast) {
    if (!this.image) return;
    const filters = [settings.local, settings.sharpen].join(), before = this.#rendered;
    const colours = [contrast.from, contrast.to, settings.palette, settings.invert].join();
    if (curve !== before.curve || filters !== before.filters) {
      this.tones = this.image.filtered(curve, settings);
      this.counts = this.image.histogram(this.tones, this.container);
    } else if (colours === before.colours) return;
    const pixels = new ImageData(this.width, this.height);
    colourise(pixels, this.tones, this.image.materials, contrast, settings);
    context(this.#source).putImageData(pixels, 0, 0);
    this.#rendered = { curve, filters, colours, revision: before.revision + 1 };
    this.draw();
  }

  /** Shows the server's marks and these shapes. @param {Element[]} shapes */
  annotate(shapes) {
    for (const { shapes: layer } of [this.detail, this.overview]) {
      layer.replaceChildren(...[...this.marks.children, ...shapes].map((shape) => shape.cloneNode(true)));
      for (const copy of layer.querySelectorAll('[id]')) copy.removeAttribute('id');
    }
    // A new mark may lie outside the crop.
    this.draw();
  }

  get #docked() {
    const { clientWidth, clientHeight } = this.film;
    return this.film.closest('.station, .full') !== null &&
      clientWidth * this.height / this.width < DOCK_BELOW * clientHeight;
  }

  /** The columns that the case page starts with: the container and all marks. */
  get #crop() {
    const box = this.container, margin = 0.02 * box.width;
    if (!this.film.matches('.lead :not(.full *)') || box.width < CROP_ABOVE * this.width) return undefined;
    const marked = all(this.marks, 'rect', SVGRectElement).flatMap((
      { x, width },
    ) => [x.baseVal.value, x.baseVal.value + width.baseVal.value]);
    const left = Math.max(0, Math.min(box.x, ...marked) - margin);
    const width = Math.min(this.width, Math.max(box.x + box.width, ...marked) + margin) - left;
    return width < this.width ? { x: left + width / 2, y: this.height / 2, width, height: this.height } : undefined;
  }

  /** The view on the screen, which never leaves the image. @returns {View} */
  get view() {
    const { clientWidth, clientHeight } = this.detail.element, box = this.container;
    const filling = clientHeight / Math.min(1.15 * box.height, this.height);
    const crop = this.#crop;
    const start = crop ? { ...crop, scale: this.detail.fit(crop) } : {
      x: box.x + Math.min(box.width / 2, 0.47 * clientWidth / filling),
      y: box.y + box.height / 2,
      scale: this.#docked ? filling : 0,
    };
    const wanted = this.chosen ?? start, scale = Math.max(Math.min(wanted.scale, SCALE_MAX), this.detail.fit(this));
    /** @param {number} centre @param {number} seen @param {number} size */
    const inside = (centre, seen, size) => seen >= size ? size / 2 : clamp(centre, seen / 2, size - seen / 2);
    return {
      x: inside(wanted.x, clientWidth / scale, this.width),
      y: inside(wanted.y, clientHeight / scale, this.height),
      scale,
    };
  }

  draw() {
    if (!this.image || !this.film.clientHeight) return;
    this.film.style.setProperty('--crop-aspect', String((this.#crop ?? this).width / this.height));
    this.film.classList.toggle('docked', this.#docked);
    this.film.classList.toggle('zoomed', this.chosen !== undefined);
    const { revision } = this.#rendered;
    this.detail.show(this.#source, revision, this.view);
    this.overview.show(this.#source, revision, {
      x: this.width / 2,
      y: this.height / 2,
      scale: this.overview.fit(this),
    });
    for (const [name, value] of Object.entries(this.detail.region)) this.#viewport.setAttribute(name, String(value));
  }

  /** Without a change, returns to the first view. @param {Partial<View>} [change] */
  move(change) {
    const view = change && { ...this.view, ...change };
    this.chosen = view && (this.#docked || this.#crop || view.scale > 1.001 * this.detail.fit(this)) ? view : undefined;
    this.draw();
    this.onmove();
  }

  /** By screen pixels. @param {number} right @param {number} down */
  pan(right, down) {
    const { x, y, scale } = this.view;
    this.move({ x: x + right / scale, y: y + down / scale });
  }

  /** @param {number} factor @param {Point} [fixed] The point that stays in place. */
  zoom(factor, fixed) {
    const { x, y, scale } = this.view, by = Math.min(factor, SCALE_MAX / scale);
    const box = this.container, middle = { x: box.x + box.width / 2, y: box.y + box.height / 2 };
    if (!fixed) return this.move({ ...(this.chosen || this.#docked ? {} : middle), scale: scale * by });
    this.move({ x: fixed.x + (x - fixed.x) / by, y: fixed.y + (y - fixed.y) / by, scale: scale * by });
  }

  /** Zooms to a region with its surroundings. @param {Box} box */
  frame(box) {
    const scale = Math.min(0.45 * this.detail.fit(box), 4 * this.detail.fit(this));
    this.move({ x: box.x + box.width / 2, y: box.y + box.height / 2, scale });
  }

  /** Shows the same part of its container as another pane, wherever each stands in its image. @param {Pane} leader */
  follow(leader) {
    const own = this.container, other = leader.container, view = leader.chosen && leader.view;
    this.chosen = view && {
      x: own.x + (view.x - other.x) * own.width / other.width,
      y: own.y + (view.y - other.y) * own.height / other.height,
      scale: view.scale * this.pitch.x / leader.pitch.x,
    };
    this.draw();
  }

  /** The nearest point of the image. @param {Point} point */
  inside({ x, y }) {
    return { x: clamp(x, 0, this.width), y: clamp(y, 0, this.height) };
  }

  /** Metres from the container's front. @param {number} x */
  fromFront(x) {
    const fromLeft = x - this.container.x;
    return ('mirrored' in this.film.dataset ? this.container.width - fromLeft : fromLeft) * this.pitch.x / 1000;
  }
}
