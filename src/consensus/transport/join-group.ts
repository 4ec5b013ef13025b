import { RaftMembership, type RaftMember } from '../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  sleep,
  SwarmError,
  toSwarmError,
  type Clock,
  type Logger,
} from '../../base/index.js';
import { createClient, dialManager, isErrorOfKind, type RpcNetwork, type TlsIdentitySource } from '../../rpc/index.js';

/**
 * Timeout of all attempts together. Stock allows the same for its single attempt. Source: SwarmKit (5 s + 20 ticks).
 */
const JOIN_TIMEOUT_MS = 25_000;

/** Minimum timeout for each manager: the leader's health check of the caller may take this long. */
const ASK_MS_MIN = 5_000;

/** Pause before the next manager is asked. Source: SwarmKit's search for a new leader. */
const RETRY_PAUSE_MS = 500;

/** Value of an error's `details.kind`: no manager could or would add this one as a member. */
export const NOT_JOINED = 'not-joined';

/** Header of a join call: the id of the member whose log the caller still has. Stock managers ignore it. */
export const MEMBER_HEADER = 'raft-member';

/** Header of a join call whose caller has no log. Stock managers send neither header, with or without a log. */
export const NO_LOG_HEADER = 'raft-no-log';

/** Header of a join call: the free space for the caller's log, in bytes. Stock managers neither send nor read it. */
export const FREE_BYTES_HEADER = 'raft-free-bytes';

export interface JoinGroupOptions {
  /** Addresses of managers, which are asked in turn. */
  readonly addrs: readonly string[];
  /** Further addresses, which may become known in the meantime. */
  readonly furtherAddrs?: () => readonly string[];
  /** The address at which this manager already answers. Its host may be empty or unspecified. */
  readonly selfAddr: string;
  /** Default 25 s. */
  readonly timeoutMs?: number;
  /**
   * The manager's member id, if it is a member already and still has its log. Joining then only updates its address.
   */
  readonly memberId?: bigint;
  /** The free space on the disk of its log. */
  readonly freeBytes?: bigint;
}

export interface JoinGroupDeps {
  readonly network: RpcNetwork;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface JoinedGroup {
  readonly raftId: bigint;
  readonly members: readonly RaftMember[];
}

/**
 * Asks the managers of a cluster to add this one as a member. Its listener must already report Health as serving,
 * because the leader calls it back. Asking twice is harmless.
 * @throws SwarmError the refusal, or the last failure if no manager could add it in time, with {@link NOT_JOINED}.
 */
export async function joinGroup(
  options: JoinGroupOptions,
  deps: JoinGroupDeps,
  signal: AbortSignal,
): Promise<JoinedGroup> {
  const { selfAddr, furtherAddrs = () => [] } = options;
  if (selfAddr === '') {
    throw new SwarmError(Code.INVALID_ARGUMENT, 'attempted to join raft cluster without knowing own address');
  }
  if (options.addrs.length === 0) {
    throw new SwarmError(Code.INVALID_ARGUMENT, 'no manager address is known to join');
  }
  const { clock, log } = deps;
  const endMs = clock.monotonicMs() + (options.timeoutMs ?? JOIN_TIMEOUT_MS);
  for (let at = 0; ; at++) {
    const addrs = [...new Set([...options.addrs, ...furtherAddrs()])];
    const addr = addrs[at % addrs.length] ?? '';
    // A manager that never answers must not use up the time for the others.
    const restMs = endMs - clock.monotonicMs();
    const timeoutMs = Math.min(restMs, Math.max(ASK_MS_MIN, restMs / addrs.length));
    try {
      return await askToJoin(addr, { ...options, timeoutMs }, deps, signal);
    } catch (error) {
      signal.throwIfAborted();
      const isLast = clock.monotonicMs() + RETRY_PAUSE_MS >= endMs;
      if (isLast || !isPassing(error)) throw notJoined(error);
      log.debug({ addr, error: errorText(error) }, 'joining is tried again');
    }
    await sleep(clock, RETRY_PAUSE_MS, signal);
  }
}

async function askToJoin(
  addr: string,
  { selfAddr, timeoutMs = JOIN_TIMEOUT_MS, memberId, freeBytes }: Omit<JoinGroupOptions, 'addrs' | 'furtherAddrs'>,
  deps: JoinGroupDeps,
  signal: AbortSignal,
): Promise<JoinedGroup> {
  using channel = dialManager(deps, addr);
  const headers = new Map([memberId === undefined ? [NO_LOG_HEADER, 'true'] : [MEMBER_HEADER, memberId.toString()]]);
  if (freeBytes !== undefined) headers.set(FREE_BYTES_HEADER, freeBytes.toString());
  const reply = await createClient(RaftMembership, channel).join({ addr: selfAddr }, { signal, timeoutMs, headers });
  if (reply.raftId === 0n) throw new SwarmError(Code.INTERNAL, `manager ${addr} answered without a member id`);
  return { raftId: reply.raftId, members: reply.members };
}

/** Error codes when a manager was unreachable, did not answer, or had no leader at that moment. */
const PASSING: readonly Code[] = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.FAILED_PRECONDITION];

/** Whether a retry may help. */
function isPassing(error: unknown): boolean {
  // Engine 28 gives this refusal the code of its own failed call to us.
  if (isErrorOfKind(error, 'joiner-unreachable')) return false;
  if (isSwarmError(error) && PASSING.includes(error.code)) return true;
  return isErrorOfKind(error, 'no-leader');
}

function notJoined(error: unknown): SwarmError {
  const { code, message, details } = toSwarmError(error);
  return new SwarmError(code, message, { details: { ...details, kind: NOT_JOINED }, cause: error });
}
