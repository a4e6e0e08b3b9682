// Typed access to the page, and number formats.

/**
 * The element that the server always renders for a selector.
 * @template {Element} T
 * @param {ParentNode} parent @param {string} selector @param {new () => T} type
 */
export function one(parent, selector, type) {
  const found = parent.querySelector(selector);
  if (found instanceof type) return found;
  throw new Error(`the page has no ${selector}`);
}

/**
 * @template {Element} T
 * @param {ParentNode} parent @param {string} selector @param {new () => T} type
 * @returns {T[]}
 */
export function all(parent, selector, type) {
  return [...parent.querySelectorAll(selector)].flatMap((found) => found instanceof type ? [found] : []);
}

/**
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} name @param {Record<string, string | number>} attributes @param {(Node | string)[]} children
 */
export function svg(name, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, String(value));
  element.append(...children);
  return element;
}

/** @param {HTMLCanvasElement} canvas @param {CanvasRenderingContext2DSettings} [settings] */
export function context(canvas, settings) {
  const found = canvas.getContext('2d', settings);
  if (found) return found;
  throw new Error('the browser provides no canvas');
}

/** Whether an event came from inside an element that matches a selector. @param {Event} event @param {string} selector */
export const within = (event, selector) => event.target instanceof Element && event.target.closest(selector) !== null;

/**
 * A key's name for shortcuts. On a layout of another script, that is its name on the US layout.
 * @param {KeyboardEvent} event
 */
export function keyOf({ key, code }) {
  if (key === '؟') return '?';
  // The Greek layout has its question mark there.
  const foreign = /[^\p{ASCII}\p{Script=Latin}]/u.test(key) || (key === ';' && code === 'KeyQ');
  return (foreign && /^(?:Key|Digit)(.)$/.exec(code)?.[1].toLowerCase()) || key;
}

/** The `g` before a key makes it one of the console's shortcuts, as in `g q`. */
let lastKeys = ['', ''];
addEventListener('keydown', (event) => lastKeys = [lastKeys[1], keyOf(event)], true);

/** Whether a key is free for a shortcut. @param {KeyboardEvent} event */
export function isShortcut(event) {
  const taken = event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || lastKeys[0] === 'g';
  const off = localStorage.getItem('keys') === 'off' && !within(event, '.film');
  return !taken && !off &&
    !within(event, 'dialog, select, textarea, input:not([type=radio], [type=checkbox], [type=range])');
}

/** @param {number} value @param {number} low @param {number} high */
export const clamp = (value, low, high) => Math.min(high, Math.max(low, value));

/** A number in the page's language. @param {number} value @param {number} digits */
export const decimal = (value, digits) =>
  value.toLocaleString(document.documentElement.lang, { minimumFractionDigits: digits, maximumFractionDigits: digits });
