// Starts the viewers of the case, examination and comparison pages, and saves marks as notes without a reload.
import { Comparison } from './comparison.js';
import { all, one } from './dom.js';
import { pressKey } from './gestures.js';
import { fieldsOf, post, report } from './http.js';
import { Viewer } from './viewer.js';

/** Shows the marks of a newer version of the page. @param {Viewer} viewer @param {Document} page */
function takeMarks(viewer, page) {
  const fresh = page.querySelector(`figure:has([data-deep="${CSS.escape(viewer.pane.film.dataset.deep ?? '')}"])`);
  if (!fresh) return;
  viewer.pane.marks.replaceChildren(...one(fresh, '.still svg', SVGElement).children);
  one(viewer.figure, '.marked', HTMLElement).replaceWith(one(fresh, '.marked', HTMLElement));
  viewer.annotate();
}

/** @param {Viewer} viewer @param {import('./annotations.js').Annotation} mark @param {HTMLFormElement} row */
async function save(viewer, mark, row) {
  const comment = one(row, '[name=text]', HTMLInputElement);
  if (comment.readOnly) return;
  comment.readOnly = true;
  try {
    // The response is the case page as it is now.
    const page = await post(row.action, [...viewer.fieldsOf(mark), ...fieldsOf(row)]);
    takeMarks(viewer, page);
    const notes = page.querySelector('#notes ul.notes');
    if (notes) document.querySelector('#notes ul.notes')?.replaceWith(notes);
    document.querySelector('#notes')?.classList.remove('noprint');
    viewer.annotations.remove(mark);
    viewer.toolbar.status.value = row.dataset.saved ?? '';
  } catch (error) {
    report(one(row, '[role=alert]', HTMLElement), error);
  }
  comment.readOnly = false;
}

for (const figure of all(document, 'figure[data-draft]', HTMLElement)) {
  const viewer = new Viewer(figure);
  const comparison = figure.querySelector('.comparable') && new Comparison(viewer);
  viewer.annotations.onconfirm = (mark, row) => save(viewer, mark, row);
  viewer.loaded.then(() => dispatchEvent(new Event('viewer-ready')));
  document.addEventListener('case-changed', (event) => event instanceof CustomEvent && takeMarks(viewer, event.detail));
  comparison?.toggle(true);
  (figure.closest('.station') ? document.body : figure).addEventListener('keydown', (event) => {
    pressKey(viewer, event);
    comparison?.pressKey(event);
  });
}
