// Refreshes the figures of Today. They read a week of inspections, so this is slower than other live pages.
const INTERVAL_MS = 20_000;

async function refresh() {
  const old = document.getElementById('today');
  const paused = document.getElementById('pause')?.getAttribute('aria-pressed') === 'true';
  if (document.hidden || paused || old.querySelector(':focus')) return;
  // The frame's own poll reports a lost node.
  const answer = await fetch('/live/today', { signal: AbortSignal.timeout(INTERVAL_MS) }).catch(() => undefined);
  const fresh = answer?.ok && new DOMParser().parseFromString(await answer.text(), 'text/html').getElementById('today');
  if (fresh) old.replaceWith(fresh);
  else old.classList.add('stale');
}
setInterval(refresh, INTERVAL_MS);
