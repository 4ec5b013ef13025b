import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

import type { Lab } from '../lab/lab.js';
import type { Swarmd } from '../lab/swarmd.js';
import { extendCertificate } from './manager-certificate.js';
import { RELEASES } from './releases.js';
import type { StoredObjects } from './stored-objects.js';

/** Addresses of the nodes in a stored swarm. They are part of its certificates and log. */
export const MANAGER_ADDR = '127.0.0.91:24791';
export const WORKER_ADDR = '127.0.0.92:24792';

/** The expected contents of a stored state. */
export interface StoredState {
  readonly unlockKey: string;
  readonly extensionId: string;
  readonly objects: StoredObjects;
  /** Names of the objects that are also in the backup. */
  readonly backedUp: readonly string[];
  /** Number of running tasks per service. */
  readonly running: Readonly<Record<string, number>>;
  /** SHA-256 of the secrets `password` and `largest` and the config `site`, concatenated. */
  readonly digest: string;
}

/** An unpacked state. */
export interface UnpackedState extends StoredState {
  /** Contains `manager`, `worker`, `backup` and `backup.key`. */
  readonly directory: string;
}

/** Unpacks the stored state of a release. */
export async function unpackState(lab: Lab, release: string): Promise<UnpackedState> {
  const directory = lab.makeDirectory('stored');
  execFileSync('tar', ['-xzpf', `${RELEASES}${release}/state.tar.gz`, '-C', directory]);
  const stored = JSON.parse(readFileSync(`${directory}/expected.json`, 'utf8')) as StoredState;
  await extendCertificate(lab, `${directory}/manager`, stored.unlockKey);
  return { ...stored, directory };
}

/** Number of running tasks per service. */
export async function runningTasks({ engine }: Swarmd): Promise<Readonly<Record<string, number>>> {
  const services = await engine.json<
    readonly { readonly Spec: { readonly Name: string }; readonly ServiceStatus: { readonly RunningTasks: number } }[]
  >('GET', '/services?status=true');
  return Object.fromEntries(services.map(({ Spec, ServiceStatus }) => [Spec.Name, ServiceStatus.RunningTasks]));
}
