// The recovery file, with which a lost swarm is restored: a restic.env with three more lines.
import type { SetRepositoryResponse } from '../../../api/index.js';
import { decodeText, invalid, shellEnvLines } from '../../../base/index.js';

export const RECOVERY_FILE_BYTES_MAX = 64 * 2 ** 10;

const HEAD =
  '# Restores a swarm: swarmctl node add HOST --restore THIS_FILE. Whoever has it can read all secrets and data.';

const OWN_NAMES = ['SWARMKIT_CLUSTER', 'SWARMKIT_IMAGE', 'SWARMKIT_KEY'];

/** All that is needed to find and open the backups of a swarm. */
export interface RecoveryFile {
  /** The text of restic.env. */
  readonly keys: string;
  readonly clusterId: string;
  readonly image: string;
  readonly backupKey: string;
}

/**
 * The text of a recovery file. It is also a valid restic.env, so that users can correct the storage's credentials in
 * it.
 */
export function recoveryText(keys: string, { clusterId, image, backupKey }: SetRepositoryResponse): string {
  const own = [`SWARMKIT_CLUSTER=${clusterId}`, `SWARMKIT_IMAGE=${image}`, `SWARMKIT_KEY=${backupKey}`];
  return `${[HEAD, onlyKeys(keys), ...own].join('\n')}\n`;
}

/**
 * The restic.env within a recovery file, without the `SWARMKIT_` lines. One of those has the key that decrypts the
 * swarm's state, which workers and other swarms must not get.
 */
export function onlyKeys(text: string): string {
  const isOwn = (line: string): boolean =>
    /^\s*# Restores a swarm:/.test(line) || shellEnvLines(line).some(({ name = '' }) => OWN_NAMES.includes(name));
  const lines = text.split('\n').filter((line) => !isOwn(line));
  return lines.join('\n').trimEnd();
}

/** Parses a recovery file. Throws InvalidArgument if one of its `SWARMKIT_` lines is missing. */
export function parseRecoveryFile(bytes: Uint8Array, path: string): RecoveryFile {
  const text = decodeText(bytes, path);
  const lines = shellEnvLines(text);
  const valueOf = (name: string): string => {
    const value = lines.find((line) => line.name === name && line.value)?.value;
    if (value !== undefined) return value;
    throw invalid(`${path} has no line ${name}=…: name the file that swarmctl cluster backup --recovery-file wrote`);
  };
  return {
    keys: onlyKeys(text),
    clusterId: valueOf('SWARMKIT_CLUSTER'),
    image: valueOf('SWARMKIT_IMAGE'),
    backupKey: valueOf('SWARMKIT_KEY'),
  };
}
