// Reading mode. The next scan is loaded and drawn behind the current one, and appears as soon as the verdict is committed.
import { all, one } from './dom.js';
import { report, request } from './http.js';
import { Sheet } from './sheet.js';
import { drafts } from './storage.js';

const POLL_MS = 2000;
const stack = one(document, '.sheets', HTMLElement);
const takenBack = one(document, '#taken-back', HTMLElement);
const alert = one(document, '.station-bar [role=alert]', HTMLElement);

/** By key: the review's number, a hyphen, and a hash of its goods. @type {Map<string, Sheet>} */
const sheets = new Map();
/** @type {Sheet | undefined} */
let current;
/** Counts verdicts. A poll that began before the last one is out of date. */
let verdicts = 0;
let pollNow = () => {};

const work = () => one(document, '#work', HTMLElement);
const tasks = () => work().dataset.tasks?.split(' ').filter(Boolean) ?? [];
/** @param {string} key */
const reviewOf = (key) => key.split('-')[0];

/** @param {HTMLElement} element */
function add(element) {
  element.inert = true;
  const sheet = new Sheet(stack.appendChild(element));
  sheet.onsent = (response) => advance(sheet, response);
  sheet.onfailure = () => pollNow();
  sheet.viewer.loaded.then(pair);
  sheets.set(sheet.key, sheet);
  return sheet;
}

/** @param {Sheet} sheet */
function drop(sheet) {
  sheet.close();
  sheets.delete(sheet.key);
  if (sheet !== current) return;
  current = undefined;
  drafts.remove('reading');
}

/** @param {Sheet} sheet */
async function show(sheet) {
  current = sheet;
  drafts.save('reading', { markup: sheet.markup });
  sheet.viewer.fullScreen(document.fullscreenElement !== null);
  await sheet.show();
  // A task after an animation frame runs once that frame is painted.
  requestAnimationFrame(() => setTimeout(() => performance.mark('image')));
}

/** Shows the same scan with other goods. Typing goes on, or its letters would be shortcuts. @param {Sheet} old @param {Sheet} fresh */
function amend(old, fresh) {
  const [before, after] = [old, fresh].map(({ element }) => all(element, '[name=text], [name=remark]', HTMLElement));
  const typing = before.findIndex((field) => field === document.activeElement);
  drop(old);
  show(fresh);
  fresh.alert.textContent = stack.dataset.changed ?? '';
  one(fresh.element, '.load', HTMLElement).classList.add('caution');
  after[typing]?.focus();
}

function pair() {
  const [first, next] = tasks();
  current?.pair(current.key === first ? sheets.get(next) : undefined);
}

/** Shows the first task, unless the analyst is working on a scan that was taken back. */
function arrange() {
  const keys = tasks(), first = sheets.get(keys[0]);
  if (current && first && current !== first && reviewOf(current.key) === reviewOf(first.key)) {
    amend(current, first);
  }
  for (const sheet of sheets.values()) if (sheet !== current && !keys.includes(sheet.key)) drop(sheet);
  if (!current && first) show(first);
  pair();
  takenBack.hidden = !current || current.key === keys[0];
  if (!current && document.activeElement === document.body) one(stack, '.off-duty .go', HTMLElement).focus();
}

/** @param {Document} response */
function update(response) {
  for (const fresh of all(response, '#work', HTMLElement)) work().replaceWith(fresh);
  all(response, '.scan-sheet', HTMLElement).forEach(add);
  arrange();
}

/** @param {Sheet} sheet @param {Document} response */
function advance(sheet, response) {
  verdicts += 1;
  one(document, '#last', HTMLElement).textContent = sheet.summary;
  for (const warning of all(response, '.omission', HTMLElement)) {
    warning.append(` ${[sheet.summary, ...sheet.texts].join('; ')}`);
    stack.before(warning);
  }
  drop(sheet);
  update(response);
  requestAnimationFrame(() => setTimeout(() => pollNow()));
}

/** A response has at most one sheet, so that the current image does not wait for the next. Says whether to ask again at once. */
async function poll() {
  const before = verdicts;
  const response = await request(`/live/reading?have=${[...sheets.keys()].join('+')}`);
  alert.textContent = '';
  if (current?.sending) return false;
  if (before !== verdicts) return true;
  const had = response.querySelector('.scan-sheet') !== null;
  update(response);
  return had && tasks().some((key) => !sheets.has(key));
}

/** After a reload, brings back a scan with unsent work that the server no longer lists. */
function restore() {
  const page = new DOMParser().parseFromString(drafts.load('reading', { markup: '' }).markup, 'text/html');
  const [element] = all(page, '.scan-sheet', HTMLElement);
  if (!element || reviewOf(element.dataset.sheet ?? '') === reviewOf(tasks()[0] ?? '')) return;
  const sheet = add(element);
  if (sheet.hasDraft) show(sheet);
}

document.body.addEventListener('keydown', (event) => current?.pressKey(event));
one(takenBack, 'button', HTMLElement).addEventListener('click', () => {
  if (current && !current.sending) drop(current);
  arrange();
  pollNow();
});
restore();
arrange();
for (;;) {
  if (await poll().catch((error) => report(alert, error))) continue;
  await new Promise((resolve) => setTimeout(pollNow = () => resolve(undefined), POLL_MS));
}
