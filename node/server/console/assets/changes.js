// Keeps the page of a case current. Regions with `data-live` are replaced, and what was typed into them is carried over.
const notice = /** @type {HTMLElement} */ (document.getElementById('changes'));
const { poll = '', source = '' } = notice.dataset;
const path = source.split('?')[0];
const INTERVAL_MS = 2000;
const TIMEOUT_MS = 30000;

/** A revision without new grounds, which waits while the officer signs. @type {string | undefined} */
let postponed;

/** @typedef {Record<string, string>} Draft Values by form and field. */

/** @param {ParentNode} root @param {string} selector @returns {HTMLInputElement[]} */
const all = (root, selector) => /** @type {HTMLInputElement[]} */ ([...root.querySelectorAll(selector)]);
/** @param {ParentNode} root */
const fields = (root) =>
  all(root, 'form :is(input, select, textarea)[name]:not([type=hidden], [type=file], .drafts *)');
/** @param {HTMLInputElement} field */
const isChoice = (field) => ['radio', 'checkbox'].includes(field.type);
/** What a decision rests on. @param {ParentNode} page */
const grounds = (page) =>
  all(page, '[data-live=changes], #headline, #gate, #manifest').map((one) => one.textContent).join();

/** Identifies a field in any version of the page. @param {HTMLInputElement} field */
function keyOf(field) {
  const form = /** @type {HTMLFormElement} */ (field.form);
  const subject = all(form, '[name=what], [name=hit], [name=view]').map((one) => one.value);
  return [form.getAttribute('action'), ...subject, field.name, isChoice(field) ? field.value : ''].join();
}

/** @param {ParentNode} root @returns {Draft} */
function draftOf(root) {
  const entered = fields(root).filter((one) => (isChoice(one) ? one.checked : one.value));
  return Object.fromEntries(entered.map((one) => [keyOf(one), one.value]));
}

/** Fills in a draft, and shows text whose form is gone. @param {ParentNode} root @param {Draft} draft */
function restore(root, draft) {
  for (const field of fields(root).filter((one) => keyOf(one) in draft)) {
    if (isChoice(field)) field.checked = true;
    else field.value = draft[keyOf(field)];
    if (!field.value) field.value = ''; // A list without that option goes back to its prompt.
    if (field.name === 'reason') field.closest('details')?.setAttribute('open', '');
    delete draft[keyOf(field)];
  }
  const [unsent] = all(notice, '#unsent');
  for (const key of Object.keys(draft).filter((one) => /,(reason|text|notes),$/.test(one))) {
    unsent.lastElementChild?.append(`${draft[key]}\n`);
    unsent.hidden = false;
  }
}

/** @param {Element} old @param {Element} fresh */
function replace(old, fresh) {
  const draft = draftOf(old);
  const focused = fields(old).find((one) => one === document.activeElement);
  const unfolded = all(old, 'details[open] > summary').map((one) => one.textContent);
  old.replaceWith(fresh);
  for (const one of all(fresh, 'summary')) {
    if (unfolded.includes(one.textContent)) one.parentElement?.setAttribute('open', '');
  }
  restore(fresh, draft);
  if (!focused) return;
  const same = fields(fresh).find((one) => keyOf(one) === keyOf(focused));
  same?.focus({ preventScroll: true });
  if (typeof focused.selectionStart === 'number') same?.setSelectionRange(focused.selectionStart, focused.selectionEnd);
}

/** A decision that was chosen on other grounds has to be chosen again. */
function withdrawChoice() {
  /** @type {HTMLDialogElement | null} */ (document.querySelector('#sign'))?.close('no');
  for (const one of all(document, '[name=ruling]')) one.checked = false;
}

/** @param {Document} page */
function update(page) {
  const latest = page.getElementById('changes')?.dataset;
  if (!latest) return;
  if (grounds(page) !== grounds(document)) withdrawChoice();
  else if (document.querySelector('#sign[open]')) {
    postponed = latest.revision;
    return;
  }
  // With the old number of its facts, the node refuses a decision on an image that the officer has not seen.
  const hasNewImages = latest.images !== notice.dataset.images;
  const facts = all(hasNewImages ? document : page, '[name=facts]')[0]?.value ?? '1';
  for (const fresh of all(page, '[data-live]')) {
    const old = document.querySelector(`[data-live="${fresh.dataset.live}"]`);
    if (old && old.textContent !== fresh.textContent) replace(old, fresh);
  }
  for (const one of all(document, '[name=facts]')) one.value = facts;
  all(notice, '#new-images')[0].hidden = !hasNewImages;
  notice.dataset.revision = latest.revision;
  postponed = undefined;
  document.title = page.title;
  document.dispatchEvent(new CustomEvent('case-changed', { detail: page }));
}

/** The body of a response; none during an outage, which `live.js` reports. @param {string} address */
async function read(address) {
  const answer = await fetch(address, { signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => undefined);
  return answer?.ok && !answer.redirected ? answer.text().catch(() => undefined) : undefined;
}

async function follow() {
  const rests = document.hidden || document.getElementById('pause')?.getAttribute('aria-pressed') === 'true';
  const revision = rests ? undefined : await read(poll);
  // A node that is behind its leader reports an older revision.
  const known = (document.querySelector('#sign[open]') && postponed) || (notice.dataset.revision ?? '');
  if (revision !== undefined && revision !== known && !(parseInt(revision, 10) < parseInt(known, 10))) {
    update(new DOMParser().parseFromString((await read(source)) ?? '', 'text/html'));
  }
  setTimeout(follow, INTERVAL_MS);
}

const STORED = `case ${document.querySelector('.bar .who')?.getAttribute('data-name')} ${path}`;
const factsShown = () => all(document, '[name=facts]')[0]?.value;
/** The forms whose input outlasts the page. The viewer keeps its own drafts. */
let kept = '[data-live] form';
/** @type {EventTarget | null} */
let submitted = null;

notice.querySelector('#new-images button')?.addEventListener('click', () => {
  kept = 'main form:not(figure *)';
  location.assign(source);
});
addEventListener('submit', (event) => {
  if (!event.defaultPrevented) submitted = event.target;
});
addEventListener('pagehide', () => {
  const entries = all(document, kept).filter((form) => form !== submitted).flatMap((form) =>
    Object.entries(draftOf(form))
  );
  const draft = Object.fromEntries(entries.filter(([key]) => !/,(officer,|alone,1)$/.test(key)));
  sessionStorage.setItem(STORED, JSON.stringify({ draft, facts: factsShown() }));
});

const stored = JSON.parse(sessionStorage.getItem(STORED) ?? 'null');
if (stored) {
  restore(document, stored.draft);
  if (stored.facts !== factsShown()) withdrawChoice();
}
setTimeout(follow, INTERVAL_MS);
