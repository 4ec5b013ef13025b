import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { NEVER, SILENT_LOGGER } from '../../../src/base/index.js';
import { parseUnlockKey } from '../../../src/ca/index.js';
import { committedStore } from '../../../src/cli/rafttool/dump.js';
import type { MemberState } from '../../../src/consensus/member/index.js';
import { readStoppedManager } from '../../../src/node/stopped-manager.js';
import { AesGcm, CryptoRandom, isFileLocked, NodeDisk, SystemClock, WEB_CRYPTO } from '../../../src/platform/index.js';
import type { MemoryStore } from '../../../src/store/index.js';
import { recordedReleases, RELEASES } from './releases.js';

/** By the name of a release's archive: the directory of its manager. */
const MANAGERS = { state: 'manager/swarm', stacks: 'state/swarm', copies: 'm1/state/swarm' };

export type Recording = keyof typeof MANAGERS;

/** Every recorded swarm of every release. */
export function recordings(): readonly (readonly [release: string, recording: Recording])[] {
  return recordedReleases().flatMap((release) =>
    (Object.keys(MANAGERS) as Recording[])
      .filter((recording) => existsSync(archiveOf(release, recording)))
      .map((recording) => [release, recording] as const),
  );
}

/** The objects of a recorded swarm, exactly as its release has stored them. */
export async function recordedStore(release: string, recording: Recording): Promise<MemoryStore> {
  const directory = mkdtempSync(`${tmpdir()}/recorded-`);
  try {
    const isLocked = recording === 'state';
    const files = [`./${MANAGERS[recording]}`, ...(isLocked ? ['./expected.json'] : [])];
    execFileSync('tar', ['-xzf', archiveOf(release, recording), '-C', directory, ...files]);
    const expected = isLocked ? readFileSync(`${directory}/expected.json`, 'utf8') : '{}';
    const { unlockKey } = JSON.parse(expected) as { readonly unlockKey?: string };
    const state = await readManager(`${directory}/${MANAGERS[recording]}`, `${directory}/scratch`, unlockKey);
    return committedStore(state, new SystemClock());
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** The snapshot and log of a stopped manager. */
export function readManager(directory: string, scratch: string, unlockKey?: string): Promise<MemberState> {
  return readStoppedManager(
    { directory, scratch, ...(unlockKey && { unlockKey: parseUnlockKey(unlockKey) }) },
    {
      disk: new NodeDisk(),
      clock: new SystemClock(),
      random: new CryptoRandom(),
      log: SILENT_LOGGER,
      crypto: WEB_CRYPTO,
      aead: new AesGcm(),
      isLocked: isFileLocked,
    },
    NEVER,
  );
}

function archiveOf(release: string, recording: Recording): string {
  return `${RELEASES}${release}/${recording}.tar.gz`;
}
