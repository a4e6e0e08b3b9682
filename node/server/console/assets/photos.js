// Uploads photos as soon as they are chosen: one request each, downscaled, and without leaving the page, so that a half-filled
// result form stays. Without this script the form sends the original files.
const form = document.getElementById('photo');
const state = document.getElementById('upload-state');
// A photo gets the first of these sizes, in pixels, at which a slow link can send it in time.
const LONGEST_SIDES = [2560, 1920, 1280];
const BYTES_MAX = 1 << 20;
// Files that are not confirmed yet. Each keeps its request id and its bytes, so that a retry stores it once.
const pending = [];
let sending = false;
// A chosen file stays in its field while the form is invalid, as it is without the officer's name.
const unsent = () => pending.length > 0 || form.photo.files.length > 0;

function jpeg(image, longestSide) {
  const scale = Math.min(1, longestSide / Math.max(image.width, image.height));
  const canvas = document.createElement('canvas');
  [canvas.width, canvas.height] = [image.width, image.height].map((side) => Math.max(1, Math.round(side * scale)));
  const context = canvas.getContext('2d');
  context.fillStyle = '#fff';
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.imageSmoothingQuality = 'high';
  context.drawImage(image, 0, 0, canvas.width, canvas.height);
  return new Promise((resolve) => canvas.toBlob(resolve, 'image/jpeg', 0.8));
}

async function downscaled(file) {
  if (file.size <= BYTES_MAX) return file;
  // If the browser cannot decode it, the node says what is wrong.
  const image = await createImageBitmap(file).catch(() => null);
  let smaller = file;
  for (const side of image ? LONGEST_SIDES : []) {
    if (smaller.size > BYTES_MAX) smaller = (await jpeg(image, side)) ?? smaller;
  }
  image?.close();
  return smaller;
}

function line(kind, text) {
  const element = document.createElement('p');
  element.className = kind;
  element.textContent = text;
  return element;
}

// Returns the node's reason if it refuses the photo, and throws if the outcome is unknown.
async function send(photo) {
  photo.bytes ??= await downscaled(photo.file);
  const data = new FormData(form);
  data.set('request', photo.id);
  data.set('photo', photo.bytes, photo.file.name);
  const response = await fetch(form.action, { method: 'POST', body: data });
  const page = new DOMParser().parseFromString(await response.text(), 'text/html');
  const photos = page.getElementById('photos');
  if (response.ok && photos) {
    // Appending leaves the photos that are already shown in place.
    const list = document.querySelector('#photos ul');
    if (list) list.append(...[...photos.querySelectorAll('li')].slice(list.children.length));
    else document.getElementById('photos').replaceWith(photos);
    return null;
  }
  const problem = page.querySelector('.problem');
  if (!problem || response.status >= 500 || response.status === 408) throw new Error(response.statusText);
  return problem.textContent;
}

async function sendAll() {
  if (sending || !pending.length) return;
  sending = true;
  form.toggleAttribute('data-pending', true);
  const problems = [];
  try {
    while (pending.length) {
      state.replaceChildren(line('m', `${form.dataset.sending} ${pending[0].file.name}`));
      const refusal = await send(pending[0]);
      if (refusal) problems.push(refusal);
      pending.shift();
    }
  } catch {
    problems.push(form.dataset.failed);
  }
  sending = false;
  form.toggleAttribute('data-pending', unsent());
  state.replaceChildren(...(problems.length ? problems.map((text) => line('problem', text)) : [line('notice', form.dataset.sent)]));
}

function take() {
  const id = () => [...crypto.getRandomValues(new Uint32Array(4))].map((part) => part.toString(16)).join('');
  pending.push(...[...form.photo.files].map((file) => ({ file, id: id() })));
  form.photo.value = '';
  return sendAll();
}

// An empty file field must not block the retry of pending photos.
form.photo.required = false;
form.photo.addEventListener('change', () => {
  form.toggleAttribute('data-pending', unsent());
  form.requestSubmit();
});
form.addEventListener('submit', (event) => {
  event.preventDefault();
  take();
});
// Leaving the page would drop the photos that are not stored yet. So would Enter in a field of the result.
addEventListener('beforeunload', (event) => unsent() && event.preventDefault());
document.getElementById('result')?.addEventListener('submit', (event) => unsent() && event.preventDefault());
// A photo may have been chosen before this script ran.
if (form.photo.files.length) take();
