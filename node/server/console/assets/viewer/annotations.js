// The user's measurements and unsent marks: their shapes, and a row with a comment for each mark.
import { decimal, one, svg } from './dom.js';
import { drafts } from './storage.js';

/** @import { Pane } from './pane.js' */
/** @import { Point } from './radiograph.js' */
/**
 * @typedef {object} Annotation
 * @property {string} tool `mark`, `ruler`, or `region` while it is drawn.
 * @property {string | undefined} image The address of its image.
 * @property {Point} from
 * @property {Point} to
 * @property {string} text
 * @property {string} [adopted] The id of the automatic mark that it copies.
 */

/** @param {Annotation} annotation */
export function bounds({ from, to }) {
  return {
    x: Math.min(from.x, to.x),
    y: Math.min(from.y, to.y),
    width: Math.abs(to.x - from.x),
    height: Math.abs(to.y - from.y),
  };
}

/** Its length, or its width and height. @param {Annotation} annotation @param {Pane} pane */
export function extent(annotation, { pitch }) {
  const { width, height } = bounds(annotation), sides = [width * pitch.x / 1000, height * pitch.y / 1000];
  return `${
    (annotation.tool === 'ruler' ? [Math.hypot(...sides)] : sides).map((side) => decimal(side, 2)).join(' × ')
  } m`;
}

/** A mark as form fields, in ten-thousandths of its image. @param {Annotation} mark @param {Pane} pane */
export function markFields(mark, pane) {
  const { x, y, width, height } = bounds(mark);
  const edges = {
    left: x / pane.width,
    top: y / pane.height,
    right: (x + width) / pane.width,
    bottom: (y + height) / pane.height,
  };
  const rounded = Object.entries(edges).map(([edge, share]) => [edge, String(Math.round(share * 10_000))]);
  return [['view', pane.film.dataset.view ?? ''], ...rounded, ['text', mark.text]];
}

export class Annotations {
  /** The one that is being drawn. @type {Annotation | undefined} */
  pending;
  onchange = () => {};
  /** Enter in a comment, or the row's button. @type {(mark: Annotation, row: HTMLFormElement) => void} */
  onconfirm = () => {};
  /** @type {Map<Annotation, HTMLFormElement>} */
  #rows = new Map();
  #key;
  #root;

  /** @param {HTMLElement} root Has the list of marks, if the user may add any. @param {string} key */
  constructor(root, key) {
    this.#key = key;
    this.#root = root;
    this.list = drafts.load(key, { annotations: /** @type {Annotation[]} */ ([]) }).annotations;
    if (root.querySelector('.drafts')) this.marks.forEach((mark) => this.#addRow(mark));
  }

  get marks() {
    return this.list.filter(({ tool }) => tool === 'mark');
  }

  /** @param {Annotation} annotation */
  add(annotation) {
    this.list.push(annotation);
    if (annotation.tool === 'mark') this.#addRow(annotation).focus();
    this.#changed();
  }

  /** @param {Annotation} annotation */
  remove(annotation) {
    if (this.#rows.get(annotation)?.matches(':focus-within')) {
      one(this.#root, '.film:not([hidden])', HTMLElement).focus();
    }
    this.list = this.list.filter((other) => other !== annotation);
    this.#rows.get(annotation)?.remove();
    this.#rows.delete(annotation);
    this.#changed();
  }

  /** @param {Pane} pane */
  shapes(pane) {
    const shown = this.list.concat(this.pending ?? []).filter(({ image }) => image === pane.film.dataset.deep);
    return shown.map((annotation) => {
      const { tool, from, to } = annotation, box = bounds(annotation), number = this.marks.indexOf(annotation) + 1;
      const name = tool === 'ruler' ? 'line' : 'rect';
      const place = tool === 'ruler' ? { x1: from.x, y1: from.y, x2: to.x, y2: to.y } : box;
      const at = {
        x: box.x + box.width / 2,
        y: box.y + (tool === 'ruler' ? box.height / 2 : 0),
        dy: '-0.4em',
        'text-anchor': 'middle',
      };
      const label = svg('text', at, number ? `+${number}` : extent(annotation, pane));
      return svg('g', { class: `drawn ${tool}` }, svg(name, { ...place, class: 'halo' }), svg(name, place), label);
    });
  }

  #changed() {
    drafts.save(this.#key, { annotations: this.list });
    this.onchange();
  }

  /** Returns its comment field. @param {Annotation} mark */
  #addRow(mark) {
    const template = one(this.#root, '.drafts > template', HTMLTemplateElement);
    const row = one(document.importNode(template.content, true), 'form', HTMLFormElement);
    const comment = one(row, '[name=text]', HTMLInputElement);
    comment.value = mark.text;
    comment.addEventListener('input', () => {
      mark.text = comment.value;
      this.#changed();
    });
    row.addEventListener('reset', () => this.remove(mark));
    row.addEventListener('submit', (event) => {
      event.preventDefault();
      this.onconfirm(mark, row);
    });
    template.before(row);
    this.#rows.set(mark, row);
    return comment;
  }
}
