import { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

import { checkWritable, root, say } from './steps.mjs';

const LOCK = `${root}.tmp/setup.lock`;
const PERIOD_MS = 500;

/** The holder keeps the file's time current. A process id would mean nothing after a reboot, or in a container. */
const STALE_MS = 30_000;

let isHeld = false;

/** Waits for other set-ups of this checkout, and keeps them waiting until this process ends. */
export async function lockCheckout() {
  if (isHeld) return;
  checkWritable();
  mkdirSync(`${root}.tmp`, { recursive: true });
  for (let attempt = 0; !tryLock(); attempt++) {
    if (attempt === 0) say('waiting for another set-up in this directory');
    await sleep(PERIOD_MS);
  }
  isHeld = true;
  setInterval(() => writeFileSync(LOCK, ''), PERIOD_MS).unref();
  process.on('exit', () => rmSync(LOCK, { force: true }));
}

function tryLock() {
  const found = statSync(LOCK, { throwIfNoEntry: false });
  if (found !== undefined && Math.abs(Date.now() - found.mtimeMs) > STALE_MS) rmSync(LOCK, { force: true });
  try {
    writeFileSync(LOCK, '', { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
    return false;
  }
}
