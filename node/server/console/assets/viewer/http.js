// Requests for pages and parts of pages, without leaving this one.

const TIMEOUT_MS = 30_000;

/** A failed request. Its message is the server's, or empty if there was no answer. */
export class RequestError extends Error {
  /** @param {string} message @param {boolean} refused Whether the request certainly had no effect. */
  constructor(message, refused) {
    super(message);
    this.refused = refused;
  }
}

/** @param {string} address @param {RequestInit} [options] */
export async function request(address, options) {
  let response, page;
  try {
    response = await fetch(address, { signal: AbortSignal.timeout(TIMEOUT_MS), ...options });
    page = new DOMParser().parseFromString(await response.text(), 'text/html');
  } catch {
    throw new RequestError('', false);
  }
  if (new URL(response.url).pathname === '/login') {
    throw new RequestError(document.querySelector('#logged-out b')?.textContent ?? '', false);
  }
  if (!response.ok) {
    throw new RequestError(page.querySelector('.problem, .alone p')?.textContent ?? '', response.status < 500);
  }
  for (const fallback of page.querySelectorAll('noscript')) fallback.remove();
  return page;
}

/** The ids of writes whose outcome is unknown, by their content: sending one again is idempotent. @type {Map<string, string>} */
const unconfirmed = new Map();

/** @param {string} address @param {string[][]} fields */
export async function post(address, fields) {
  const content = JSON.stringify([address, fields]);
  const id = unconfirmed.get(content) ?? crypto.randomUUID();
  unconfirmed.set(content, id);
  try {
    const page = await request(address, { method: 'POST', body: new URLSearchParams([['request', id], ...fields]) });
    unconfirmed.delete(content);
    return page;
  } catch (error) {
    if (error instanceof RequestError && error.refused) unconfirmed.delete(content);
    throw error;
  }
}

/** @param {HTMLFormElement} form */
export const fieldsOf = (form) => [...new FormData(form)].map(([name, value]) => [name, String(value)]);

/** Shows a failed request in an alert, which has the text for a missing answer. @param {HTMLElement} alert @param {unknown} error */
export function report(alert, error) {
  if (!(error instanceof RequestError)) throw error;
  alert.textContent = error.message || (alert.dataset.offline ?? '');
}
