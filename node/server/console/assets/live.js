// Keeps a page up to date: the server sends the parts that change, each an element with an id, and this puts them in place. An element
// that has the focus is left alone. A page without live content of its own still polls its frame, to notice when its node is lost.
const content = document.querySelector('meta[name=live]')?.content;
const source = content ?? '/live/frame';
const INTERVAL_MS = content ? 1000 : 3000;
const TIMEOUT_MS = 4000;
// One failed poll is an election or a hiccup.
const FAILURES_UNTIL_LOST = 2;

const pause = document.getElementById('pause');
const paused = () => pause?.getAttribute('aria-pressed') === 'true';
let updated = Date.now();
let failures = 0;

pause?.addEventListener('click', () => {
  pause.setAttribute('aria-pressed', !paused());
  [pause.textContent, pause.dataset.other] = [pause.dataset.other, pause.textContent];
});

function swap(html) {
  const template = document.createElement('template');
  template.innerHTML = html;
  for (const fresh of [...template.content.children]) {
    const old = document.getElementById(fresh.id);
    // A click into a scrollable table or on a folded list focuses it, which must not stop its updates.
    const focused = old?.querySelector(':focus:not(.wide, .kept > summary), :focus-visible');
    for (const list of fresh.querySelectorAll('details.kept')) list.open = document.getElementById(list.id)?.open;
    const busy = focused || old?.querySelector('details.switch[open]');
    if (old && !busy && !old.isEqualNode(fresh)) old.replaceWith(fresh);
  }
  updated = Date.now();
  document.dispatchEvent(new Event('swapped'));
}

async function poll() {
  try {
    const answer = await fetch(source, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const ended = answer.redirected || answer.status === 403;
    // A reload would discard what an officer has typed into a form.
    if (ended && content) return location.reload();
    document.getElementById('logged-out').hidden = !ended;
    if (answer.ok && !ended && !paused()) swap(await answer.text());
    failures = answer.ok || ended ? 0 : failures + 1;
  } catch {
    failures += 1;
  }
}

async function follow() {
  if (!document.hidden) await poll();
  document.getElementById('offline').hidden = failures < FAILURES_UNTIL_LOST;
  const seconds = Math.round((Date.now() - updated) / 1000);
  const stamp = document.getElementById('stamp');
  const stale = seconds * 1000 > INTERVAL_MS + TIMEOUT_MS;
  stamp.classList.toggle('late', stale);
  stamp.dataset.age = stale ? stamp.dataset.old.replace('%', seconds) : '';
  setTimeout(follow, failures ? 1000 : INTERVAL_MS);
}
setTimeout(follow, INTERVAL_MS);
