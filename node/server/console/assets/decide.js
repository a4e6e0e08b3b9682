// Deciding takes two steps. Without this module the server shows the summary as a page of its own. `changes.js` may replace the form.
import { keyOf } from './viewer/dom.js';

const current = () => document.querySelector('form[data-decide]');

/** Leaves only the reasons and options that fit the chosen decision. */
function narrow() {
  const form = current();
  if (!form) return;
  const chosen = form.querySelector('[name=ruling]:checked')?.value;
  for (const part of form.querySelectorAll('[data-for]')) {
    const fits = part.dataset.for.split(' ').includes(chosen);
    if (part instanceof HTMLOptionElement) {
      part.hidden = part.disabled = Boolean(chosen) && !fits;
      if (part.disabled && part.selected) form.elements.code.value = '';
    } else {
      part.hidden = !fits;
      if (!fits && part.contains(form.elements.alone ?? null)) form.elements.alone.checked = false;
    }
  }
  const required = isAlone(form) || Boolean(form.querySelector('[data-remark]:checked'));
  form.elements.reason.required = required;
  for (const label of form.querySelectorAll('[data-required]')) label.hidden = label.dataset.required !== String(required);
}
document.addEventListener('change', narrow);
document.addEventListener('case-changed', narrow);
// Going back in the history restores the form, which must be signed anew.
window.addEventListener('pageshow', () => { current()?.elements.signed?.remove(); narrow(); });
narrow();

function isAlone(form) {
  return Boolean(form.querySelector('[value=emergency_release]:checked, [name=alone]:checked'));
}

// After a decision's key, a digit chooses among its reasons. A held Enter key must not sign.
document.addEventListener('keydown', (event) => {
  if (event.key === 'Enter' && event.repeat && event.target.closest('#sign')) event.preventDefault();
  if (event.target.name !== 'ruling' || !/^[1-9]$/.test(keyOf(event)) || event.ctrlKey || event.metaKey || event.altKey) return;
  const option = current()?.querySelectorAll('[name=code] option:enabled')[Number(keyOf(event))];
  if (!option) return;
  event.preventDefault();
  option.selected = true;
  narrow();
}, true);

document.addEventListener('click', (event) => {
  const wanted = event.target.closest('[data-choose]')?.dataset.choose;
  const choice = wanted && current()?.querySelector(`[name=ruling][value="${wanted}"]`);
  if (!choice) return;
  event.preventDefault();
  choice.closest('details')?.setAttribute('open', '');
  choice.click();
  choice.focus();
});

/** Shows what is about to be signed, and resolves with whether it is. */
function ask(form, chosen) {
  const dialog = document.getElementById('sign');
  for (const [name, value] of Object.entries(chosen)) dialog.querySelector(`[data-of=${name}]`).textContent = value;
  const alone = isAlone(form);
  const shown = { alone, reason: chosen.reason, overrides: alone && document.getElementById('overrides')?.hidden === false };
  for (const row of dialog.querySelectorAll('[data-if]')) row.hidden = !shown[row.dataset.if];
  dialog.returnValue = '';
  dialog.showModal();
  if (!alone) dialog.querySelector('[value=yes]').focus();
  return new Promise((resolve) => dialog.addEventListener('close', () => resolve(dialog.returnValue === 'yes'), { once: true }));
}

document.addEventListener('submit', async (event) => {
  const form = current();
  if (event.target !== form || form.elements.signed) return;
  event.preventDefault();
  const { code, reason } = form.elements;
  const chosen = form.querySelector('[name=ruling]:checked');
  const ruling = chosen.closest('label').querySelector('span').textContent;
  const effect = form.elements.alone?.checked ? chosen.dataset.alone : chosen.dataset.effect;
  if (!(await ask(form, { ruling, effect, code: code.selectedOptions[0].textContent, reason: reason.value }))) return;
  form.append(Object.assign(document.createElement('input'), { type: 'hidden', name: 'signed', value: '1' }));
  form.requestSubmit();
});
