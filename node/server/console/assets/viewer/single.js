// A page with one scan to judge: a disagreement, or a practice exercise.
import { all, one } from './dom.js';
import { Sheet } from './sheet.js';
import { drafts } from './storage.js';

const sheet = new Sheet(one(document, '.scan-sheet', HTMLElement));
/** Whether the first answer to each exercise was right. */
const answers = () => drafts.load('practice', /** @type {Record<string, boolean>} */ ({}));

function showScore() {
  const given = Object.values(answers()), [score] = all(document, '#score', HTMLElement);
  if (!score || !given.length) return;
  score.textContent = (score.dataset.text ?? '').replace('#r', `${given.filter(Boolean).length}`).replace(
    '#a',
    `${given.length}`,
  );
}

/** Frames the projected object, above the same part of the original scan. @param {Document} response */
async function showFeedback(response) {
  const { viewer } = sheet,
    feedback = one(response, '#feedback', HTMLElement),
    [original] = all(response, '.film', HTMLElement);
  drafts.save('practice', { [viewer.key]: 'right' in feedback.dataset, ...answers() });
  showScore();
  one(sheet.element, '.judge', HTMLElement).replaceWith(feedback);
  delete viewer.pane.film.dataset.view;
  viewer.choose('');
  if (original) {
    viewer.pane.marks.append(one(original, '#m1', SVGElement));
    await viewer.compare(original);
    viewer.showMark('m1');
  }
  one(feedback, '#next', HTMLElement).focus();
}

/** @param {Document} response */
sheet.onsent = (response) => {
  const onward = response.querySelector('#onward')?.getAttribute('href');
  if (onward) location.assign(onward);
  else showFeedback(response);
};
document.body.addEventListener('keydown', (event) => sheet.pressKey(event));
showScore();
sheet.show();
