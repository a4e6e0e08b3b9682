// A viewer's buttons, its histogram and its status line.
import { all, context, one } from './dom.js';
import { configure, settings } from './storage.js';
import { contrastAt, total } from './tone.js';

/** @import { Viewer } from './viewer.js' */
/** @typedef {{run: () => void, pressed?: () => boolean}} Command */

/** By the names of their buttons. @param {Viewer} viewer @returns {Record<string, Command | undefined>} */
function commands(viewer) {
  const { classList } = viewer.figure;
  /** @param {'local' | 'sharpen' | 'invert'} name */
  const filter = (name) => ({ run: () => configure({ [name]: !settings[name] }), pressed: () => settings[name] });
  /** @param {string} name */
  const palette = (name) => ({
    run: () => configure({ palette: settings.palette === name ? 'grey' : name }),
    pressed: () => settings.palette === name,
  });
  /** @param {string} name */
  const drag = (name) => ({
    run() {
      viewer.choose('');
      configure({ drag: name });
    },
    pressed: () => !viewer.tool && settings.drag === name,
  });
  /** @param {string} name */
  const tool = (name) => ({
    run: () => viewer.choose(viewer.tool === name ? '' : name),
    pressed: () => viewer.tool === name,
  });
  return {
    window: drag('window'),
    pan: drag('pan'),
    region: tool('region'),
    ruler: tool('ruler'),
    mark: tool('mark'),
    local: filter('local'),
    sharpen: filter('sharpen'),
    invert: filter('invert'),
    false: palette('false'),
    material: palette('material'),
    marks: { run: () => classList.toggle('plain'), pressed: () => !classList.contains('plain') },
    full: { run: () => viewer.fullScreen(!classList.contains('full')), pressed: () => classList.contains('full') },
    undo: { run: () => viewer.annotations.list.slice(-1).forEach((last) => viewer.annotations.remove(last)) },
    in: { run: () => viewer.pane.zoom(1.5) },
    out: { run: () => viewer.pane.zoom(1 / 1.5) },
    fit: { run: () => viewer.pane.move() },
    reset: { run: () => viewer.reset() },
    view: { run: () => viewer.showView(viewer.views[(viewer.views.indexOf(viewer.pane) + 1) % viewer.views.length]) },
    retry: { run: () => viewer.pane.film.dataset.deep ? viewer.load() : location.reload() },
  };
}

export class Toolbar {
  #viewer;
  #commands;
  #buttons;
  #ends;

  /** @param {Viewer} viewer */
  constructor(viewer) {
    const { figure } = viewer;
    this.#viewer = viewer;
    this.#commands = commands(viewer);
    this.#buttons = all(figure, '.tools [data-do]', HTMLButtonElement);
    this.#ends = all(figure, '.histogram input', HTMLInputElement);
    this.preset = one(figure, '.tools select', HTMLSelectElement);
    this.status = one(figure, 'output', HTMLOutputElement);
    figure.addEventListener('click', (event) => {
      const button = event.target instanceof Element ? event.target.closest('button') : null;
      const command = this.#commands[button?.dataset.do ?? ''];
      if (!button || !command) return;
      command.run();
      // A click without a count came from the keyboard.
      if (viewer.tool === button.dataset.do && !event.detail) viewer.propose();
      if (viewer.tool || event.detail) viewer.focus();
      this.status.value = (command.pressed?.() && button.dataset.hint) || button.title;
      this.update();
    });
    this.preset.addEventListener('change', () => viewer.usePreset(this.preset.value));
    one(figure, '.histogram', HTMLElement).addEventListener('input', () => {
      const [from, to] = this.#ends.map((end) => end.valueAsNumber / 100);
      viewer.setContrast(contrastAt((from + to) / 2, to - from));
    });
    for (const part of all(figure, '.tools, .readout', HTMLElement)) part.hidden = false;
    this.#listKeys(one(document, '#image-keys', HTMLElement));
  }

  /** Adds its buttons to the console's list of keys. @param {HTMLElement} list */
  #listKeys(list) {
    list.hidden = false;
    for (const button of this.#buttons) {
      if (all(list, 'dd', HTMLElement).some((known) => known.textContent === button.ariaLabel)) continue;
      const key = list.appendChild(document.createElement('dt')).appendChild(document.createElement('kbd'));
      key.textContent = one(button, 'kbd', HTMLElement).textContent;
      list.appendChild(document.createElement('dd')).textContent = button.ariaLabel;
    }
  }

  update() {
    const { figure, contrast, pane, tool } = this.#viewer;
    for (const button of this.#buttons) {
      const pressed = this.#commands[button.dataset.do ?? '']?.pressed;
      if (pressed) button.setAttribute('aria-pressed', String(pressed()));
      if (button.dataset.do === 'mark') button.disabled = !pane.film.dataset.view;
    }
    figure.dataset.tool = tool ? 'draw' : settings.drag;
    figure.dataset.palette = settings.palette;
    this.preset.value = settings.preset;
    [contrast.from, contrast.to].forEach((end, at) => this.#ends[at].valueAsNumber = 100 * end);
    this.#plot(pane.counts, contrast);
  }

  /** @param {Float64Array} counts @param {import('./tone.js').Contrast} contrast */
  #plot(counts, { from, to }) {
    const BARS = 64, step = counts.length / BARS;
    const canvas = one(this.#viewer.figure, '.histogram canvas', HTMLCanvasElement),
      pen = context(canvas),
      { width, height } = canvas;
    const bars = Array.from({ length: BARS }, (_, at) => Math.sqrt(total(counts.subarray(at * step, (at + 1) * step))));
    const highest = Math.max(1, ...bars);
    pen.clearRect(0, 0, width, height);
    bars.forEach((bar, at) => {
      pen.fillStyle = from <= (at + 1) / BARS && at / BARS <= to ? '#d5dae0' : '#5d636a';
      pen.fillRect(at * width / BARS, height, width / BARS, -height * bar / highest);
    });
  }
}
