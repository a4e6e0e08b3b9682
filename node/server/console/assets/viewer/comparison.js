// The thumbnails of comparable scans. They load only on request, because each counts as a read of another case.
import { all, isShortcut, keyOf, one } from './dom.js';
import { report, request } from './http.js';
import { configure } from './storage.js';

/** @import { Viewer } from './viewer.js' */

export class Comparison {
  #viewer;
  #strip;
  #button;
  #alert;
  /** @type {HTMLElement | undefined} */
  #chosen;

  /** @param {Viewer} viewer */
  constructor(viewer) {
    this.#viewer = viewer;
    this.#strip = one(viewer.figure, '.comparable', HTMLElement);
    this.#button = one(viewer.figure, '[data-do=compare]', HTMLElement);
    this.#alert = one(this.#strip, '[role=alert]', HTMLElement);
    this.#button.addEventListener('click', () => {
      const compare = Boolean(this.#strip.hidden);
      configure({ compare });
      this.toggle(compare);
      viewer.focus();
    });
    this.#strip.addEventListener('click', (event) => {
      const link = this.#links.find((one) => event.composedPath().includes(one));
      if (!link) return;
      event.preventDefault();
      this.#choose(link);
      viewer.focus();
    });
    // The raw readings of an old case may have been deleted.
    this.#strip.addEventListener('error', (event) => {
      const link = this.#links.find((one) => event.composedPath().includes(one));
      if (!link) return;
      link.closest('li')?.remove();
      one(this.#strip, '.left-out', HTMLElement).hidden = false;
      if (link === this.#chosen) this.#choose(this.#links[0]);
    }, true);
  }

  get #links() {
    return all(this.#strip, '[data-film]', HTMLElement);
  }

  /** @param {boolean} open */
  async toggle(open) {
    this.#strip.hidden = !open;
    this.#button.setAttribute('aria-pressed', String(open));
    try {
      if (open && !this.#strip.querySelector('ul')) {
        const list = one(await request(this.#strip.dataset.from ?? ''), 'ul', HTMLElement);
        this.#strip.replaceChildren(list, this.#alert);
      }
      await this.#choose(this.#strip.hidden ? undefined : this.#links[0]);
    } catch (error) {
      report(this.#alert, error);
    }
  }

  /** `j` and `k` step through the thumbnails. @param {KeyboardEvent} event */
  pressKey(event) {
    if (!isShortcut(event) || event.repeat || this.#strip.hidden || !['j', 'k'].includes(keyOf(event))) return;
    event.preventDefault();
    const links = this.#links, at = links.findIndex((link) => link === this.#chosen);
    this.#choose(links.at((at + (keyOf(event) === 'j' ? 1 : -1)) % links.length));
  }

  /** @param {HTMLElement | undefined} link */
  async #choose(link) {
    this.#chosen = link;
    this.#alert.textContent = '';
    for (const other of this.#links) other.setAttribute('aria-current', String(other === link));
    link?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    const page = link && await request(link.dataset.film ?? '').catch((error) => {
      if (link === this.#chosen) report(this.#alert, error);
    });
    page?.querySelector('.caption')?.append(
      ...all(link ?? page, 'b, span', HTMLElement).map((part) => part.cloneNode(true)),
    );
    if (link === this.#chosen) await this.#viewer.compare(page ? one(page, '.film', HTMLElement) : undefined);
  }
}
