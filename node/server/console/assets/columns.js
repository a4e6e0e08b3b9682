// Previews a list again when the meaning of a column changes. The menus stay in place, and so keep the focus.
const button = /** @type {HTMLButtonElement} */ (document.getElementById('preview-again'));
const form = /** @type {HTMLFormElement} */ (button.form);
let pending = new AbortController();

document.getElementById('columns')?.addEventListener('change', async () => {
  pending.abort();
  const { signal } = pending = new AbortController();
  const request = fetch(button.formAction, { method: 'POST', body: new FormData(form), signal });
  const html = await request.then((response) => response.text()).catch(() => '');
  if (signal.aborted) return;
  const parts = new DOMParser().parseFromString(html, 'text/html').querySelectorAll('[data-preview]');
  for (const fresh of parts) document.getElementById(fresh.id)?.replaceWith(fresh);
  // An ordinary submission shows what went wrong.
  if (!parts.length) button.click();
});
