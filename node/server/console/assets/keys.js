// Keys. Every page works without them; single letters can be switched off (WCAG 2.1.4).
import { keyOf } from './viewer/dom.js';

const rows = () => [...document.querySelectorAll('[data-row]')];
const peek = document.getElementById('peek');
const off = () => localStorage.getItem('keys') === 'off';
let chosen = document.querySelector('[data-row][aria-selected=true]')?.id;

function select(row, scroll = true) {
  if (!row) return;
  chosen = row.id;
  for (const other of rows()) other.setAttribute('aria-selected', other === row);
  if (scroll) row.scrollIntoView({ block: 'nearest' });
  const content = row.querySelector('template')?.content;
  if (peek && content) peek.replaceChildren(content.cloneNode(true));
}
const move = (by) => {
  const all = rows();
  const at = all.findIndex((row) => row.id === chosen);
  select(all[Math.min(all.length - 1, Math.max(0, at + by))]);
};
const row = () => document.getElementById(chosen);
document.addEventListener('click', (event) => { if (!event.target.closest('a, button')) select(event.target.closest('[data-row]')); });
document.addEventListener('focusin', (event) => select(event.target.closest('[data-row]')));

// The queue always has a selected case, so that Enter opens the one in the preview.
function keepSelection() {
  if (peek && !row()) select(rows()[0], false);
  else row()?.setAttribute('aria-selected', 'true');
}
document.addEventListener('swapped', keepSelection);
keepSelection();

const menu = document.querySelector('.bar .menu');
document.addEventListener('click', (event) => { if (menu && !menu.contains(event.target)) menu.open = false; });

const help = document.getElementById('keys');
const toggle = help.querySelector('[data-do=letters]');
const swapText = (button) => { [button.textContent, button.dataset.other] = [button.dataset.other, button.textContent]; };
if (off()) swapText(toggle);
toggle.addEventListener('click', () => { localStorage.setItem('keys', off() ? 'on' : 'off'); swapText(toggle); });
help.querySelector('[data-do=close]').addEventListener('click', () => help.close());

let before = '';
document.addEventListener('keydown', (event) => {
  const key = keyOf(event);
  if (key === 'Escape' && menu) menu.open = false;
  if (event.defaultPrevented) return;
  const typing = event.target.matches?.('input:not([type=radio]), select, textarea');
  if (typing || event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]')) return;
  if (key === '?') return help.showModal();
  if (key === 'Enter' && event.target === document.body) return row()?.querySelector('a').click();
  if (off()) return;
  const ruling = document.querySelector(`[data-key="${CSS.escape(key)}"]`);
  const page = before === 'g' && { q: 'queue', e: 'examinations', t: 'targeting', l: 'lanes', a: 'alarms', c: 'cluster' }[key];
  before = key;
  if (page) location.href = `/${page}`;
  else if (key === 'j') move(1);
  else if (key === 'k') move(-1);
  else if (key === 'c') row()?.querySelector('button')?.click();
  else if (key === 'p') document.getElementById('pause')?.click();
  else if (key === 'x') document.querySelector('.film[tabindex]:not([hidden], [inert] *)')?.focus();
  else if (key === 'n') document.getElementById('next')?.click();
  else if (key === '/') { event.preventDefault(); document.querySelector('.seek input')?.focus(); }
  else if (ruling?.checkVisibility()) { ruling.click(); ruling.focus(); }
});
