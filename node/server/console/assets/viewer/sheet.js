// A scan at the workstation: its viewer, and the form for its verdict.
import { Comparison } from './comparison.js';
import { all, isShortcut, keyOf, one, within } from './dom.js';
import { pressKey } from './gestures.js';
import { fieldsOf, post, report } from './http.js';
import { drafts, settings } from './storage.js';
import { Viewer } from './viewer.js';

const CLEAR = 'IMAGE_VERDICT_CLEAR';
const SUSPICIOUS = 'IMAGE_VERDICT_SUSPICIOUS';

export class Sheet {
  /** Gets the response to a verdict that was accepted. @type {(response: Document) => void} */
  onsent = () => {};
  onfailure = () => {};
  sending = false;
  #form;
  #radios;
  #remark;
  #comparison;
  /** The next scan, if it is another container in the same image. @type {Sheet | undefined} */
  #neighbour;
  #shownAt = 0;
  /** Fixed at the first attempt, so that a retry is the same request. @type {number | undefined} */
  #viewingMs;

  /** @param {HTMLElement} element */
  constructor(element) {
    this.element = element;
    this.key = element.dataset.sheet ?? '';
    /** As the server sent it. */
    this.markup = element.outerHTML;
    this.viewer = new Viewer(one(element, 'figure', HTMLElement), element);
    this.#comparison = element.querySelector('.comparable') && new Comparison(this.viewer);
    this.#form = one(element, '.report-form', HTMLFormElement);
    this.#radios = all(this.#form, '[name=verdict]', HTMLInputElement);
    this.#remark = this.#form.querySelector('textarea');
    this.alert = one(this.#form, '[role=alert]', HTMLElement);

    const draft = drafts.load(this.viewer.key, { remark: '', verdict: '' });
    if (this.#remark) this.#remark.value = draft.remark;
    // Clearing always takes both keys.
    this.#select(draft.verdict === CLEAR ? '' : draft.verdict);
    this.#form.addEventListener('input', () => this.#edited());
    this.viewer.addEventListener('annotated', () => {
      if (this.viewer.annotations.marks.length && ['', CLEAR].includes(this.#verdict)) this.#select(SUSPICIOUS);
      this.#edited();
    });
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#send();
    });
    for (const button of all(element, '[data-adopt]', HTMLButtonElement)) {
      button.hidden = false;
      button.addEventListener('click', async () => {
        await this.viewer.loaded;
        this.viewer.adopt(button.dataset.adopt ?? '');
      });
    }
    one(this.#form, '.go', HTMLButtonElement).disabled = false;
  }

  get #verdict() {
    return this.#radios.find((radio) => radio.checked)?.value ?? '';
  }

  /** The container and the chosen verdict. */
  get summary() {
    return all(
      this.element,
      'h1, aside:has([name=both]:checked) .neighbour h2 .id, .choose :checked + span',
      HTMLElement,
    ).map((part) => part.textContent).join(': ');
  }

  /** The remark and the comments. */
  get texts() {
    return [this.#remark?.value, ...this.viewer.annotations.marks.map(({ text }) => text)].filter(Boolean);
  }

  get hasDraft() {
    return this.texts.length + this.viewer.annotations.list.length > 0;
  }

  /** Brings it to the screen. Resolves when its images are drawn, or have failed. */
  async show() {
    this.element.inert = false;
    this.viewer.render();
    this.viewer.focus();
    // A preload may have failed.
    await Promise.all([this.viewer.loaded, this.viewer.load()]);
    this.#shownAt = performance.now();
    if (settings.compare) this.#comparison?.toggle(true);
  }

  /** The checkbox that extends the verdict to the neighbour. Its value is the scan's id. */
  get #both() {
    return all(this.#form, '[name=both]', HTMLInputElement).at(0);
  }

  /** If the next scan has the same image, shows its goods too and offers one verdict for both. @param {Sheet} [next] */
  pair(next) {
    const both = this.#both;
    if (!both || next === this.#neighbour) return;
    // A scanner may have replaced the image under the same id.
    const neighbour = next && next.#both?.value === both.value && this.viewer.showsSameAs(next.viewer)
      ? next
      : undefined;
    this.#neighbour = neighbour;
    both.checked = false;
    both.disabled = !neighbour;
    this.element.querySelector('.neighbour')?.remove();
    if (!neighbour) return;
    const goods = document.importNode(one(neighbour.element, '.load', HTMLElement), true);
    goods.classList.add('neighbour');
    one(goods, 'h2', HTMLElement).replaceChildren(one(neighbour.element, 'h1 .id', HTMLElement).cloneNode(true));
    one(this.element, '.load', HTMLElement).after(goods);
  }

  close() {
    this.viewer.close();
    this.element.remove();
  }

  /** @param {KeyboardEvent} event */
  pressKey(event) {
    if (this.sending || (event.key === 'Enter' && event.repeat && !within(event, 'textarea'))) {
      return event.preventDefault();
    }
    // Enter confirms only a mark that the analyst has placed.
    const unplaced = this.viewer.tool === 'mark' && !this.viewer.annotations.pending;
    if (event.key !== 'Enter' || !unplaced) pressKey(this.viewer, event);
    this.#comparison?.pressKey(event);
    if (!this.#form.isConnected) return;
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !event.repeat) return this.#form.requestSubmit();
    if (!isShortcut(event) || event.repeat) return;
    const [control] = all(
      this.#form,
      `[aria-keyshortcuts="${CSS.escape(keyOf(event).toLowerCase())}"]:enabled`,
      HTMLElement,
    );
    if (control instanceof HTMLInputElement) {
      this.viewer.choose('');
      this.viewer.focus();
      control.click();
      if (control.value === SUSPICIOUS && this.#objection()) this.#askForMark();
    } else if (control) control.focus();
    else if (event.key === 'Enter' && !within(event, 'a, button, summary')) this.#form.requestSubmit();
    else return;
    event.preventDefault();
  }

  #askForMark() {
    if (this.viewer.pane.film.dataset.view) this.viewer.choose('mark');
    this.viewer.toolbar.status.value = this.#form.dataset.unmarked ?? '';
  }

  /** @param {string} verdict */
  #select(verdict) {
    for (const radio of this.#radios) radio.checked = radio.value === verdict;
  }

  #edited() {
    this.alert.textContent = '';
    // A key that came before the image does not count.
    if (this.#verdict === CLEAR && !this.viewer.pane.image) this.#refuse('unloaded');
    drafts.save(this.viewer.key, { remark: this.#remark?.value, verdict: this.#verdict });
  }

  /** The name of the text that says why the verdict cannot be sent. */
  #objection() {
    const marked = this.viewer.annotations.marks.length > 0, { unseen } = this.viewer;
    if (!this.#verdict) return this.viewer.pane.image ? 'unchosen' : 'unloaded';
    if (this.#verdict === SUSPICIOUS && !marked && !this.#form.elements.namedItem('adopt')) return 'unmarked';
    if (this.#verdict === CLEAR && marked) return 'marked';
    if (this.#verdict === CLEAR && unseen) return unseen.image ? 'unseen' : 'unloaded';
  }

  /** @param {string} objection */
  #refuse(objection) {
    if (this.#verdict === CLEAR) {
      this.#select('');
      if (this.viewer.unseen) this.viewer.showView(this.viewer.unseen);
    }
    this.alert.textContent = this.#form.dataset[objection] ?? '';
  }

  async #send() {
    if (this.sending) return;
    const objection = this.#objection();
    if (objection) return this.#refuse(objection);
    this.#viewingMs ??= this.#shownAt && Math.round(performance.now() - this.#shownAt);
    const marks = this.viewer.annotations.marks.flatMap((mark) => this.viewer.fieldsOf(mark));
    performance.mark('verdict');
    this.element.ariaBusy = String(this.sending = true);
    const verdict = [
      ...fieldsOf(this.#form).filter(([name]) => name !== 'shown'),
      ['viewing', String(this.#viewingMs)],
      ...marks,
    ];
    /** @param {Sheet} sheet */
    const submit = (sheet) =>
      post(sheet.#form.action, [['shown', sheet.key], ...verdict]).catch((error) => report(sheet.alert, error));
    const both = this.#both, neighbour = both?.checked && this.#neighbour;
    let response = await submit(this);
    if (response && both && neighbour) {
      // After a failure, the neighbour appears next, with the reason.
      const second = await submit(neighbour);
      both.checked = Boolean(second);
      if (second) {
        second.body.append(...response.querySelectorAll('.omission'));
        response = second;
      }
    }
    this.element.ariaBusy = String(this.sending = false);
    if (!response) return this.onfailure();
    drafts.remove(this.viewer.key);
    this.onsent(response);
  }
}
