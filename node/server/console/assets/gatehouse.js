// The gate page and the slip. A "go" is visible only while the cluster keeps confirming it.
const POLL_INTERVAL_MS = 1500;
// Counted from the request, because a response can be delayed.
const ANSWER_TTL_MS = 5000;

/** @param {HTMLElement} answer */
function follow(answer) {
  let shownHtml = answer.innerHTML;
  let isFresh = () => false;
  let polling = new AbortController();

  function render() {
    const fresh = isFresh();
    answer.querySelector('#confirmed')?.toggleAttribute('hidden', !fresh);
    answer.querySelector('#unconfirmed')?.toggleAttribute('hidden', fresh);
  }

  /** @param {AbortSignal} stopped */
  async function poll(stopped) {
    if (stopped.aborted) return;
    // The monotonic clock stops while a phone sleeps, and the wall clock can be set back.
    const [wallMs, monotonicMs] = [Date.now(), performance.now()];
    const html = await fetch(answer.dataset.poll ?? '', {
      redirect: 'error',
      signal: AbortSignal.timeout(ANSWER_TTL_MS),
    }).then((response) => response.ok ? response.text() : '').catch(() => '');
    if (stopped.aborted) return;
    // The first response usually repeats the page, and must not replace a form that is being used.
    const template = document.createElement('template');
    template.innerHTML = html;
    if (html && template.innerHTML !== shownHtml) answer.innerHTML = shownHtml = template.innerHTML;
    isFresh = () => html !== '' && Math.max(Date.now() - wallMs, performance.now() - monotonicMs) < ANSWER_TTL_MS;
    render();
    setTimeout(poll, POLL_INTERVAL_MS, stopped);
  }

  function stop() {
    polling.abort();
    isFresh = () => false;
    render();
  }

  function restart() {
    stop();
    polling = new AbortController();
    if (!document.hidden) poll(polling.signal);
  }

  for (const event of ['pagehide', 'submit']) addEventListener(event, stop);
  for (const event of ['pageshow', 'visibilitychange', 'offline']) addEventListener(event, restart);
  setInterval(render, 100);
}

const answer = document.getElementById('answer');
if (answer) follow(answer);

// The previous container's answer must not be taken for that of the number being typed.
addEventListener('input', () => document.querySelector('main')?.classList.add('typing'));
// A double tap would be answered as a second exit.
addEventListener('submit', (event) => event.submitter?.closest('#answer button')?.setAttribute('disabled', ''));

const printButton = document.getElementById('print');
printButton?.removeAttribute('hidden');
printButton?.addEventListener('click', () => print());
