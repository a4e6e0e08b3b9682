// What the pointer and the keys do in a viewer.
import { all, isShortcut, keyOf, within } from './dom.js';
import { settings } from './storage.js';

/** @import { Pane } from './pane.js' */
/** @import { Surface } from './surface.js' */
/** @import { Viewer } from './viewer.js' */

/** @type {Record<string, number[] | undefined>} */
const ARROWS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

/**
 * What a drag does with each movement.
 * @param {Viewer} viewer @param {Pane} pane @param {Surface} surface @param {PointerEvent} start
 * @returns {(event: PointerEvent, right: number, down: number) => void}
 */
function dragAction(viewer, pane, surface, start) {
  const primary = start.button === 0 && !start.shiftKey, from = surface.pointAt(start);
  if (primary && viewer.tool) return (event) => viewer.sketch(pane, from, surface.pointAt(event));
  if (surface === pane.overview) return (event) => pane.move(surface.pointAt(event));
  const pans = start.pointerType === 'touch' || start.button === 1 || primary === (settings.drag === 'pan');
  return pans ? (_, right, down) => pane.pan(-right, -down) : (_, right, down) => viewer.adjust(right, down);
}

/** @param {Viewer} viewer @param {Pane} pane @param {Surface} surface */
export function followPointer(viewer, pane, surface) {
  const { element } = surface;
  /** @type {{act: ReturnType<typeof dragAction>, last: PointerEvent} | undefined} */
  let drag;
  element.addEventListener('contextmenu', (event) => event.preventDefault());
  element.addEventListener('pointerdown', (event) => {
    element.setPointerCapture(event.pointerId);
    drag = { act: dragAction(viewer, pane, surface, event), last: event };
    drag.act(event, 0, 0);
  });
  element.addEventListener('pointermove', (event) => {
    if (!drag) return viewer.probe(pane, surface.pointAt(event));
    drag.act(event, event.clientX - drag.last.clientX, event.clientY - drag.last.clientY);
    drag.last = event;
  });
  element.addEventListener('pointerup', (event) => drag && event.button === 0 && !event.shiftKey && viewer.finish());
  element.addEventListener('lostpointercapture', () => drag = undefined);
  element.addEventListener('dblclick', (event) => pane.move({ ...surface.pointAt(event), scale: 2 * pane.view.scale }));
  element.addEventListener('wheel', (event) => {
    // Within a longer page, the wheel scrolls until the image has the focus.
    if (!event.ctrlKey && !within(event, '.station, .full, .film:focus')) return;
    event.preventDefault();
    const point = surface.pointAt(event), pixels = event.deltaY * (event.deltaMode ? 30 : 1);
    if (surface === pane.overview) pane.move(point);
    pane.zoom(Math.exp(-pixels / 500), point);
  }, { passive: false });
}

/** Arrows move the shape that is being drawn, and resize it with Shift. @param {Viewer} viewer @param {KeyboardEvent} event @param {number[]} arrow */
function nudge(viewer, event, arrow) {
  const { pane } = viewer, { from, to } = viewer.annotations.pending ?? viewer.propose();
  const [right, down] = arrow.map((sign) => sign * (event.repeat ? 20 : 8) / pane.view.scale);
  const [start, end] = [from, to].map(({ x, y }) => ({ x: x + right, y: y + down }));
  const moved = event.shiftKey ? [end] : [start, end];
  if (moved.some(({ x, y }) => x < 0 || y < 0 || x > pane.width || y > pane.height)) return;
  viewer.sketch(pane, event.shiftKey ? from : start, end);
  const seen = pane.detail.region;
  if (moved.some(({ x, y }) => x < seen.x || y < seen.y || x > seen.x + seen.width || y > seen.y + seen.height)) {
    pane.move({ x: pane.view.x + right, y: pane.view.y + down });
  }
}

/** Prevents the default of a key that it uses. @param {Viewer} viewer @param {KeyboardEvent} event */
export function pressKey(viewer, event) {
  const { pane } = viewer, key = keyOf(event);
  if (key === 'Escape' && !within(event, 'dialog')) {
    if (viewer.tool) viewer.choose('');
    else if (within(event, '.film')) viewer.fullScreen(false);
    return viewer.focus();
  }
  if (!isShortcut(event)) return;
  // Arrows, Space and Enter belong to a focused control.
  const free = !within(event, 'a, button, input, summary, aside'), arrow = free && ARROWS[key];
  const button = all(viewer.figure, 'button[aria-keyshortcuts]:enabled', HTMLElement)
    .find((one) => one.getAttribute('aria-keyshortcuts')?.toLowerCase().split(' ').includes(key.toLowerCase()));
  if (arrow && viewer.tool) nudge(viewer, event, arrow);
  else if (arrow && event.shiftKey) viewer.adjust(20 * arrow[0], 20 * arrow[1]);
  else if (arrow) pane.pan(80 * arrow[0], 80 * arrow[1]);
  else if (free && key === ' ') pane.pan((event.shiftKey ? -0.8 : 0.8) * pane.film.clientWidth, 0);
  else if (free && key === 'Enter' && viewer.tool) {
    if (!viewer.annotations.pending) viewer.propose();
    viewer.finish();
  } else if (/^[1-9]$/.test(key) && viewer.tool === 'mark') viewer.adopt(`m${key}`);
  else if (/^[1-9]$/.test(key)) viewer.showMark(`m${key}`);
  else if (key === 'q') viewer.nextPreset();
  else if (!button) return;
  else if (!event.repeat || '+=-'.includes(key)) button.click();
  event.preventDefault();
}
