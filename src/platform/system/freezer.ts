import { constants } from 'node:fs';
import { access, readFile, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { refusal } from '../../base/index.js';
import { containerCgroup } from './cgroup-usage.js';
import { unlessMissing } from '../project-folders/open-folder.js';

const ROOT = '/sys/fs/cgroup';
const V1_FILE = 'freezer.state';
const V2_FILE = 'cgroup.freeze';

const POLL_MS = 2;

/** The file that freezes the cgroup of a container, if this process may write to it. */
export async function findFreezer(containerId: string, pid: number): Promise<string | undefined> {
  try {
    const path = freezerIn(await readFile(`/proc/${pid}/cgroup`, 'utf8'), containerId);
    if (path !== undefined) await access(path, constants.W_OK);
    return path;
  } catch {
    return undefined;
  }
}

/** @param cgroups the text of /proc/PID/cgroup. */
export function freezerIn(cgroups: string, containerId: string): string | undefined {
  const isV1 = /^\d+:freezer:/m.test(cgroups);
  const path = containerCgroup(cgroups, isV1 ? 'freezer' : '', containerId);
  if (path === undefined) return undefined;
  return isV1 ? `${ROOT}/freezer${path}/${V1_FILE}` : `${ROOT}${path}/${V2_FILE}`;
}

/** Waits until all processes have stopped. Thaw them also if it throws. */
export async function freeze(freezer: string, timeoutMs: number): Promise<void> {
  for (const endMs = performance.now() + timeoutMs; ; await delay(POLL_MS)) {
    // Version 1 can miss a process that has just started, so the request is repeated.
    await writeFile(freezer, freezer.endsWith(V1_FILE) ? 'FROZEN' : '1', { flag: 'r+' });
    if (await isFrozen(freezer)) return;
    if (performance.now() > endMs) throw refusal('its processes did not stop in time');
  }
}

export async function isFrozen(freezer: string): Promise<boolean> {
  const state = await readFile(freezer.replace(V2_FILE, 'cgroup.events'), 'utf8').catch(unlessMissing);
  return /^(FROZEN|frozen 1)$/m.test(state ?? '');
}

export async function thaw(freezer: string): Promise<void> {
  await writeFile(freezer, freezer.endsWith(V1_FILE) ? 'THAWED' : '0', { flag: 'r+' }).catch(unlessMissing);
}
