// The files beside a volume in which its node remembers rounds.
import { closeSync, fsyncSync, openSync, readFileSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';

import { writeFully } from '../descriptors.js';
import type { Round } from './protocol.js';

export const LEDGER_PREFIX = 'swarmkit-ledger.';

export interface StandbyState {
  /** Absent while the files are no instant, as during the first copy. With `pending`, they may be on their way to it. */
  readonly round?: Round | undefined;
  /** Shows whether another program has changed the files of `round`. */
  readonly fingerprint?: string;
  readonly pending?: PendingRound | undefined;
}

/** A round whose whole journal is on the disk. */
export interface PendingRound {
  readonly round: Round;
  /** The `beside` directories of all volumes of the round. */
  readonly unit: readonly string[];
  /** Of the volume's files after the round, as the source has counted them. */
  readonly digest: string;
  /** How many changes are known to be applied. Absent until all volumes of the unit are known to have their journals. */
  readonly position?: number;
}

/** On the source: what the standby has after this round. */
export function ledgerPath(beside: string, roundId: string): string {
  return `${beside}/${LEDGER_PREFIX}${roundId}`;
}

export function statePath(beside: string): string {
  return `${beside}/swarmkit-standby.json`;
}

export function journalPath(beside: string): string {
  return `${beside}/swarmkit-journal`;
}

export function readState(beside: string): StandbyState {
  try {
    return JSON.parse(readFileSync(statePath(beside), 'utf8')) as StandbyState;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return {};
    throw error;
  }
}

/** After a power cut, the file has its old content or all of the new. */
export function saveFile(path: string, content: Uint8Array): void {
  const synced = (name: string, flags: string, data: Uint8Array): void => {
    const fd = openSync(name, flags, 0o600);
    try {
      writeFully(fd, data, 0);
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
  };
  synced(`${path}.new`, 'w', content);
  renameSync(`${path}.new`, path);
  synced(dirname(path), 'r', new Uint8Array());
}
