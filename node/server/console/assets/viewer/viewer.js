// The X-ray viewer: the views of one scan, and optionally another scan that is linked to it in zoom, contrast and filters.
import { Annotations, bounds, extent, markFields } from './annotations.js';
import { all, decimal, one } from './dom.js';
import { followPointer } from './gestures.js';
import { Pane } from './pane.js';
import { configure, drafts, settings } from './storage.js';
import { contrastAt, fitted, LINEAR, PRESETS } from './tone.js';
import { Toolbar } from './toolbar.js';

/** @import { Annotation } from './annotations.js' */
/** @import { View } from './pane.js' */
/** @import { Point } from './radiograph.js' */
/** @import { Contrast } from './tone.js' */

/** Dispatches `annotated` when a mark or measurement changes. */
export class Viewer extends EventTarget {
  /** `mark`, `ruler` or `region` while one is drawn. */
  tool = '';
  /** @type {Pane | undefined} */
  reference;
  /** A window that was set by hand. It belongs to this scan: on the next, it could hide the load. @type {Contrast | undefined} */
  #contrast;
  /** @type {Set<Pane>} */
  #seen = new Set();
  #closed = new AbortController();

  /** @param {HTMLElement} figure @param {HTMLElement} root Contains the figure and its list of marks. */
  constructor(figure, root = figure) {
    super();
    this.figure = figure;
    this.key = figure.dataset.draft ?? '';
    this.views = all(figure, '.film', HTMLElement).map((film) => this.#attach(film));
    /** The view on the screen. */
    this.pane = this.views[0];
    this.annotations = new Annotations(root, this.key);
    this.annotations.onconfirm = () => this.focus();
    this.annotations.onchange = () => {
      this.annotate();
      this.dispatchEvent(new Event('annotated'));
    };
    const draft = drafts.load(this.key, /** @type {{view?: View, contrast?: Contrast}} */ ({}));
    this.pane.chosen = draft.view;
    this.#contrast = draft.contrast;
    this.toolbar = new Toolbar(this);
    const { signal } = this.#closed;
    // A preloaded scan follows later, so that the visible one responds first.
    addEventListener('viewer-settings', () => root.inert ? setTimeout(() => this.render(), 300) : this.render(), {
      signal,
    });
    addEventListener('pagehide', () => {
      const view = this.views[0].chosen, contrast = this.#contrast;
      if (view || contrast || draft.view || draft.contrast) drafts.save(this.key, { view, contrast });
    }, { signal });
    document.addEventListener('fullscreenchange', () => document.fullscreenElement || this.fullScreen(false), {
      signal,
    });
    document.addEventListener('click', (event) => {
      const link = event.target instanceof Element && event.target.closest('a[href^="#m"]');
      if (link instanceof HTMLAnchorElement && !root.inert && this.showMark(link.hash.slice(1))) event.preventDefault();
    }, { signal });
    this.loaded = this.load();
  }

  close() {
    this.#closed.abort();
  }

  /** @param {HTMLElement} film */
  #attach(film) {
    const pane = new Pane(film);
    pane.onmove = () => this.#shown.filter((other) => other !== pane).forEach((other) => other.follow(pane));
    for (const surface of [pane.detail, pane.overview]) followPointer(this, pane, surface);
    return pane;
  }

  /** @returns {Pane[]} */
  get #shown() {
    return [this.pane].concat(this.reference ?? []);
  }

  /** Loads the images that are missing. */
  async load() {
    await Promise.all(
      this.views.concat(this.reference ?? []).filter(({ film }) => film.dataset.state !== 'loading').map(
        async (pane) => {
          await pane.load();
          this.render();
          this.annotate();
        },
      ),
    );
  }

  render() {
    // Both scans get one curve, so that the same grey is the same density.
    const curve = settings.preset === 'linear' ? LINEAR : this.pane.curve;
    for (const pane of this.#shown) pane.render(curve, this.contrast);
    if (this.pane.image) this.#seen.add(this.pane);
    this.toolbar.update();
  }

  annotate() {
    for (const pane of this.#shown) pane.annotate(this.annotations.shapes(pane));
  }

  focus() {
    this.pane.film.focus({ preventScroll: true });
  }

  /** Whether both have loaded the same pixels in every view. @param {Viewer} other */
  showsSameAs({ views }) {
    return views.length === this.views.length && this.views.every(({ image }, view) => {
      const levels = views[view].image?.levels;
      return levels && image?.levels.length === levels.length &&
        image.levels.every((level, at) => level === levels[at]);
    });
  }

  /** A view that has not been drawn yet. */
  get unseen() {
    return this.views.find((view) => !this.#seen.has(view));
  }

  /** @param {Pane} pane */
  showView(pane) {
    this.pane = pane;
    for (const view of this.views) view.film.hidden = view !== pane;
    this.choose('');
    this.render();
    this.focus();
  }

  /** Shows another scan below this one, or none. @param {HTMLElement} [film] */
  async compare(film) {
    this.reference?.film.remove();
    this.reference = film && this.#attach(one(this.figure, '.panes', HTMLElement).appendChild(film));
    await this.load();
    this.reference?.follow(this.pane);
  }

  /** Zooms to one of the server's marks, and says whether this scan has it. @param {string} id */
  showMark(id) {
    const mark = this.#findMark(id);
    if (!mark) return false;
    // A minor mark is visible only while its list is unfolded.
    document.querySelector(`.minor-marks:not([inert] *):has([href="#${CSS.escape(id)}"])`)?.setAttribute('open', '');
    this.showView(mark.pane);
    mark.pane.frame(mark.box);
    mark.pane.film.scrollIntoView({ block: 'nearest' });
    return true;
  }

  /** Copies an automatic mark to the user's own, without the margin of its frame. @param {string} id */
  adopt(id) {
    const mark = this.#findMark(id);
    if (!mark?.pane.film.dataset.view) return;
    const { pane, margin, box: { x, y, width, height } } = mark, image = pane.film.dataset.deep;
    const from = pane.inside({ x: x + margin, y: y + margin });
    const to = pane.inside({ x: x + width - margin, y: y + height - margin });
    this.showMark(id);
    if (this.annotations.marks.some((own) => own.adopted === id)) return;
    this.annotations.add({ tool: 'mark', image, from, to, text: '', adopted: id });
  }

  /** @param {string} id */
  #findMark(id) {
    for (const pane of this.views) {
      const [rect] = all(pane.marks, `#${CSS.escape(id)} rect`, SVGRectElement);
      if (!rect || !pane.image) continue;
      const [x, y, width, height] = [rect.x, rect.y, rect.width, rect.height].map((length) => length.baseVal.value);
      return { pane, box: { x, y, width, height }, margin: Number(rect.parentElement?.dataset.margin ?? 0) };
    }
  }

  /** @returns {Contrast} */
  get contrast() {
    return this.#contrast ?? PRESETS[settings.preset] ?? PRESETS.auto;
  }

  /** @param {Contrast} contrast */
  setContrast(contrast) {
    this.#contrast = contrast;
    this.render();
  }

  /** Window and level, by screen pixels: right widens the window, and up brightens. @param {number} right @param {number} down */
  adjust(right, down) {
    const { from, to } = this.contrast, width = to - from;
    if (right || down) {
      this.setContrast(contrastAt((from + to) / 2 - down * Math.max(width, 0.1) / 400, width * Math.exp(right / 200)));
    }
  }

  /** @param {string} preset */
  usePreset(preset) {
    this.#contrast = undefined;
    configure({ preset });
  }

  nextPreset() {
    const names = Object.keys(PRESETS);
    this.usePreset(names[(names.indexOf(settings.preset) + 1) % names.length]);
  }

  reset() {
    this.#contrast = undefined;
    this.figure.classList.remove('plain');
    configure({ preset: 'auto', palette: 'grey', local: false, sharpen: false, invert: false });
    this.pane.move();
  }

  /** The whole page goes full screen, so that the decision stays beside the image. @param {boolean} on */
  fullScreen(on) {
    if (on === this.figure.classList.contains('full')) return;
    this.figure.classList.toggle('full', on);
    // Where the browser has no full screen, the figure still fills the window.
    if (on) document.documentElement.requestFullscreen?.().catch(() => {});
    else if (document.fullscreenElement) document.exitFullscreen().catch(() => {});
    this.toolbar.update();
  }

  /** Says what is at a point. @param {Pane} pane @param {Point} point */
  probe(pane, point) {
    if (this.tool || !pane.image) return;
    const percent = 100 * pane.image.transmission(point), text = pane.film.dataset.probe ?? '';
    this.toolbar.status.value = text.replace('#m', decimal(pane.fromFront(point.x), 1)).replace(
      '#p',
      decimal(percent, percent < 1 ? 2 : 0),
    );
  }

  /** @param {string} tool */
  choose(tool) {
    this.tool = this.pane.image ? tool : '';
    this.annotations.pending = undefined;
    this.annotate();
    this.toolbar.update();
  }

  /** Draws with the current tool. @param {Pane} pane @param {Point} from @param {Point} to @returns {Annotation} */
  sketch(pane, from, to) {
    const drawn = {
      tool: this.tool,
      image: pane.film.dataset.deep,
      from: pane.inside(from),
      to: pane.inside(to),
      text: '',
    };
    this.annotations.pending = this.tool === 'mark' && pane === this.reference ? undefined : drawn;
    this.annotate();
    return drawn;
  }

  /** Starts a shape in the middle of the view, for the arrow keys to place. */
  propose() {
    const { x, y, scale } = this.pane.view, half = 40 / scale, rise = this.tool === 'ruler' ? 0 : half;
    return this.sketch(this.pane, { x: x - half, y: y - rise }, { x: x + half, y: y + rise });
  }

  /** Keeps the shape that is being drawn, unless it is a mere click. */
  finish() {
    const drawn = this.annotations.pending, pane = this.#shown.find(({ film }) => film.dataset.deep === drawn?.image);
    if (!drawn || !pane?.image) return;
    const box = bounds(drawn);
    if ((drawn.tool === 'ruler' ? Math.max : Math.min)(box.width, box.height) < 2) return this.choose(this.tool);
    this.choose('');
    this.toolbar.status.value = extent(drawn, pane);
    if (drawn.tool === 'region') this.setContrast(fitted(pane.image.histogram(pane.tones, box)));
    else this.annotations.add(drawn);
  }

  /** @param {Annotation} mark */
  fieldsOf(mark) {
    return markFields(mark, this.views.find(({ film }) => film.dataset.deep === mark.image) ?? this.views[0]);
  }
}
