import { Code, isSwarmError, refusal, sleep, SwarmError, type DiskLock } from '../base/index.js';
import { KeyFiles, loadSecurity } from '../ca/index.js';
import { OutdatedMark, readMemberState } from '../consensus/member/index.js';
import { damageIn, DataKey, leaveGroup, storedDataKeys } from '../manager/index.js';
import type { RpcNetwork } from '../rpc/index.js';
import { FROM_BACKUP } from './damaged-log.js';
import type { NewStateDeps } from './new-state.js';
import type { NodeOptions } from './options.js';
import { RemotesFile } from './remotes-file.js';

/** A manager that starts holds the lock of its log until it finds the damage. Together these wait 3 s for that. */
const LOCK_TRIES_MAX = 30;
const LOCK_PAUSE_MS = 100;

export interface RecoverDeps extends NewStateDeps {
  readonly network: RpcNetwork;
}

/**
 * Has the other managers remove the member whose log is damaged or outdated, and then sets the log aside. The node, which may be
 * running, joins them as a new member. In the other order, a leader could give it the old member id back, without the
 * votes and entries that this id has promised to keep. After a crash at any step, the caller repeats it.
 * @returns where the damaged files are now; undefined if the manager has no log.
 * @throws SwarmError that says why nothing was changed; with the `TlsProblem` 'locked' if the unlock key is missing.
 */
export async function recoverManager(
  { stateDir, ...unlocking }: Pick<NodeOptions, 'stateDir' | 'unlockKey'>,
  deps: RecoverDeps,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { disk, clock } = deps;
  const keyFiles = new KeyFiles({ directory: `${stateDir}/certificates`, isForeign: true, ...unlocking }, deps);
  const loaded = await loadSecurity(keyFiles, deps, { nowMs: clock.nowMs(), allowExpired: false });
  if (loaded.kind !== 'loaded') throw refusal(`${stateDir} holds no node: check --state-dir`);
  const { nodeId, role } = loaded.security.peer;
  if (role !== 'swarm-manager') throw refusal(`${stateDir} holds a worker, which has no log to recover`);
  const raft = `${stateDir}/raft`;
  const lock = await lockLog(raft, deps, signal);
  if (lock === undefined) return undefined;
  try {
    if (!(await new OutdatedMark(stateDir, deps).isSet())) await requireDamage(stateDir, keyFiles, deps, signal);
    const others = (await new RemotesFile(stateDir, deps).load()).filter((peer) => peer.nodeId !== nodeId);
    const addrs = others.map(({ addr }) => addr);
    await leaveGroup(addrs, { ...deps, identity: loaded.security }, signal).catch(withWayBack);
    let number = 1;
    while (await disk.exists(`${raft}.damaged-${number}`)) number++;
    const aside = `${raft}.damaged-${number}`;
    await disk.rename(raft, aside);
    await disk.syncDirectory(stateDir);
    return aside;
  } finally {
    await lock.release();
  }
}

/** Undefined if there is no log. */
async function lockLog(raft: string, { disk, clock }: RecoverDeps, signal: AbortSignal): Promise<DiskLock | undefined> {
  for (let tries = 0; tries < LOCK_TRIES_MAX; tries++) {
    try {
      return await disk.lock(raft);
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
      if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
    }
    await sleep(clock, LOCK_PAUSE_MS, signal);
  }
  throw refusal(`${raft} is in use by a running manager, which needs no recovery, or by another "swarmd recover"`);
}

/** Reads the log as a start does. A wrong key and a newer format are no damage: their own errors pass. */
async function requireDamage(
  stateDir: string,
  keyFiles: KeyFiles,
  deps: RecoverDeps,
  signal: AbortSignal,
): Promise<void> {
  if (storedDataKeys(await keyFiles.headers()).length === 0) {
    throw refusal(`${stateDir}/certificates has no key for the log: restore the directory that belongs to it`);
  }
  const { cipher } = await DataKey.open({ ...deps, keyFiles });
  try {
    await readMemberState(stateDir, { ...deps, cipher }, signal);
  } catch (error) {
    if (damageIn(error) !== undefined) return;
    throw error;
  }
  throw refusal(`the log in ${stateDir} is not damaged: start or restart swarmd as usual`);
}

function withWayBack(error: unknown): never {
  if (!isSwarmError(error, Code.UNAVAILABLE)) throw error;
  const lines = [
    `found no quorum of other managers (${error.message}). Nothing was changed.`,
    'If managers are stopped, locked or cut off: bring them back, and repeat this command.',
    'If this node does not know their addresses: run "swarmd set-address --manager ADDRESS", and repeat this command.',
    'If too few are left: restart a sound one once with --force-new-cluster, and repeat this command.',
    `If none is left: ${FROM_BACKUP}`,
  ];
  throw new SwarmError(Code.UNAVAILABLE, lines.join('\n'), { cause: error });
}
