// What the browser remembers. Settings last; drafts may name people, so they end with their tab.

/** @template {object} T @param {Storage} storage @param {string} key @param {T} defaults @returns {T} */
function read(storage, key, defaults) {
  try {
    return { ...defaults, ...JSON.parse(storage.getItem(key) ?? '{}') };
  } catch {
    return { ...defaults };
  }
}

const DEFAULTS = {
  preset: 'auto',
  drag: 'window',
  palette: 'grey',
  local: false,
  sharpen: false,
  invert: false,
  compare: false,
};

/** @typedef {typeof DEFAULTS} Settings */

/** Shared by all viewers of a page. */
export const settings = read(localStorage, 'viewer', DEFAULTS);

/** @param {Partial<Settings>} change */
export function configure(change) {
  localStorage.setItem('viewer', JSON.stringify(Object.assign(settings, change)));
  dispatchEvent(new Event('viewer-settings'));
}

/** The next person at this tab does not get these drafts. */
const OWNER = `draft ${document.querySelector('.bar .who')?.getAttribute('data-name')}`;

/** Unsent work, which survives a reload, an error and a new login. */
export const drafts = {
  /** @template {object} T @param {string} key @param {T} defaults */
  load: (key, defaults) => read(sessionStorage, `${OWNER} ${key}`, defaults),
  /** Merges `part` into a draft. @param {string} key @param {object} part */
  save(key, part) {
    sessionStorage.setItem(`${OWNER} ${key}`, JSON.stringify({ ...drafts.load(key, {}), ...part }));
  },
  /** @param {string} key */
  remove: (key) => sessionStorage.removeItem(`${OWNER} ${key}`),
};
