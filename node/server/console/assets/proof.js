// Follows the proof here, in the browser: hash the entry, join it with what stands beside the way, and compare the root.
// crypto.subtle needs encryption, or this machine.
const section = document.getElementById('proof');
const result = section.querySelector('.result');
const bytes = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
const hex = (hash) => [...hash].map((byte) => byte.toString(16).padStart(2, '0')).join('');

async function sha256(...parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return new Uint8Array(await crypto.subtle.digest('SHA-256', all));
}

async function follow(proof) {
  let hash;
  for (const line of proof.trim().split('\n')) {
    const [side, value] = line.split(' ');
    if (side === 'root') return hex(hash) === value;
    const beside = bytes(value);
    if (side === 'leaf') hash = await sha256([0], beside);
    else hash = side === 'L' ? await sha256([1], beside, hash) : await sha256([1], hash, beside);
  }
  return false;
}

if (globalThis.crypto?.subtle) {
  const answer = await fetch(section.dataset.proof);
  const good = await follow(await answer.text());
  result.textContent = good ? section.dataset.good : section.dataset.bad;
  result.classList.toggle('late', !good);
}
