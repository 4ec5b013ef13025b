import { History } from '../../../api/index.js';
import { Code, isSwarmError, reportBug, sleep, within, type Clock, type FeatureLog } from '../../../base/index.js';
import type { GroupMember, RaftGroup } from '../../../consensus/group/index.js';
import { createClient, dialManager, type DialDeps, type RpcChannel } from '../../../rpc/index.js';
import { PAGE_SIZE, type HistoryFile } from './history-file.js';

/** The time between two rounds of copying. A manager that is lost for good takes the records of this time with it. */
const PERIOD_MS = 3_000;
const TIMEOUT_MS = 3_000;

/** The pause after a failure, so that a manager that is down seldom delays the copies from the others. */
const RETRY_MS = 15_000;

export interface CopierDeps extends DialDeps {
  readonly group: Pick<RaftGroup, 'status' | 'isLeading'>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** The last failed attempt to copy from a manager. */
interface Failure {
  /** On the monotonic clock. */
  readonly atMs: number;
  /** False for a stock or older manager, which does not know the call. */
  readonly keepsHistory: boolean;
}

/** Copies the new records of all other managers, because any of them may have led or have served a command. */
export class Copier {
  /** By address. */
  readonly #channels = new Map<string, RpcChannel>();
  /** By node id. */
  readonly #failures = new Map<string, Failure>();

  constructor(
    private readonly file: HistoryFile,
    private readonly deps: CopierDeps,
  ) {}

  /** The node ids of the managers whose newest records may be missing. */
  unreachableManagers(): readonly string[] {
    const nodeIds = this.#others().map(({ nodeId }) => nodeId);
    return nodeIds.filter((nodeId) => this.#failures.get(nodeId)?.keepsHistory === true);
  }

  async run(signal: AbortSignal): Promise<never> {
    try {
      for (;;) {
        await sleep(this.deps.clock, PERIOD_MS, signal);
        const others = this.#others();
        for (const addr of this.#channels.keys()) {
          const isMember = others.some((member) => member.addr === addr);
          if (!isMember) this.#close(addr);
        }
        await Promise.all(others.map((member) => this.#tryCopy(member, signal)));
      }
    } finally {
      for (const addr of this.#channels.keys()) this.#close(addr);
    }
  }

  async #tryCopy(member: GroupMember, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    const failure = this.#failures.get(member.nodeId);
    if (failure !== undefined && clock.monotonicMs() - failure.atMs < RETRY_MS) return;
    try {
      await this.#copy(member, signal);
      this.#failures.delete(member.nodeId);
    } catch (error) {
      if (signal.aborted) return;
      reportBug(log, error);
      const keepsHistory = !isSwarmError(error, Code.UNIMPLEMENTED);
      this.#failures.set(member.nodeId, { atMs: clock.monotonicMs(), keepsHistory });
      if (keepsHistory) this.#close(member.addr);
    }
  }

  /** Reads page after page, from the position in that manager's file up to which this one has copied. */
  async #copy({ nodeId, addr }: GroupMember, signal: AbortSignal): Promise<void> {
    const { file, deps } = this;
    const channel = this.#channels.get(addr) ?? dialManager(deps, addr);
    this.#channels.set(addr, channel);
    const positionNote = `copied from ${nodeId}`;
    for (;;) {
      const known = file.note(positionNote);
      const { records, position } = await within(deps.clock, TIMEOUT_MS, signal, (limited) =>
        createClient(History, channel).readHistoryRecords({ position: Number(known) || 0 }, { signal: limited }),
      );
      if (records.length === 0) return;
      file.put(records);
      // If this manager's file was found damaged meanwhile, the new one has no note, and needs all records again.
      const isSameFile = file.note(positionNote) === known;
      if (isSameFile) file.setNote(positionNote, String(position));
      if (records.length < PAGE_SIZE) return;
    }
  }

  #others(): readonly GroupMember[] {
    const { members, memberId } = this.deps.group.status();
    return members.filter(({ raftId }) => raftId !== memberId);
  }

  #close(addr: string): void {
    this.#channels.get(addr)?.close();
    this.#channels.delete(addr);
  }
}
