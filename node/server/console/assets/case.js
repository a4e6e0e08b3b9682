// The case page: printing, the height of the image, links into folded sections, and similar cases.
const offerPrinting = () => document.getElementById('print')?.removeAttribute('hidden');
offerPrinting();
document.addEventListener('case-changed', offerPrinting);
document.addEventListener('click', (event) => { if (event.target.id === 'print') window.print(); });

// The page margin of the printed record shows it.
const container = document.querySelector('.case')?.dataset.container;
if (container) document.documentElement.style.setProperty('--container', `"${CSS.escape(container)}"`);

let folded = [];
addEventListener('beforeprint', () => {
  folded = [...document.querySelectorAll('.case details:not([open])')];
  folded.forEach((one) => { one.open = true; });
});
addEventListener('afterprint', () => folded.forEach((one) => { one.open = false; }));

document.addEventListener('click', (event) => {
  const hash = event.target.closest('a[href^="#"]')?.hash;
  const target = hash && document.getElementById(hash.slice(1));
  if (target?.matches('details')) target.open = true;
});

// Finding similar cases takes longer than the rest of the page, so it waits until the reader scrolls near them.
const similar = document.getElementById('similar');
const near = new IntersectionObserver(async (seen) => {
  if (!seen.some((one) => one.isIntersecting)) return;
  near.disconnect();
  const answer = await fetch(similar.dataset.from).catch(() => undefined);
  const found = answer?.ok && new DOMParser().parseFromString(await answer.text(), 'text/html').getElementById('similar');
  if (found) similar.replaceWith(found);
}, { rootMargin: '200px' });
if (similar?.dataset.from) near.observe(similar);

// On a wide screen the image takes the height that the rest of the first screen leaves. If that is only a strip, it keeps its full size.
const film = document.querySelector('.lead:has(.declared) .film');
function fitFirstScreen() {
  if (!film || film.closest('.full, .zoomed')) return;
  const spare = innerHeight - (document.querySelector('.declared').getBoundingClientRect().bottom + scrollY) - 8;
  const height = Math.min(600, film.clientHeight + spare);
  if (innerWidth > 1180 && height >= 190) film.style.setProperty('--film-height', `${height}px`);
  else film.style.removeProperty('--film-height');
}
fitFirstScreen();
addEventListener('resize', fitFirstScreen);
addEventListener('viewer-ready', fitFirstScreen);
