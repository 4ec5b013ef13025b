import { History } from '../../../api/index.js';
import { Code, isSwarmError, reportBug, sleep, within, type Clock, type FeatureLog } from '../../../base/index.js';
import type { GroupMember, RaftGroup } from '../../../consensus/group/index.js';
import { createClient, dialManager, type DialDeps, type RpcChannel } from '../../../rpc/index.js';
import { PAGE_SIZE, type HistoryFile } from './history-file.js';

/**
 * The time between two rounds of copying. If a manager is lost permanently, so are its records from this last period.
 */
const PERIOD_MS = 3_000;
const TIMEOUT_MS = 3_000;

/** The pause before a manager is asked again after a failure, so that one that is down seldom delays a round. */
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
  /** False if the manager does not know the call, because it runs stock Docker. */
  readonly keepsHistory: boolean;
}

/**
 * Copies the new history records of all other managers into this manager's file. Each of them may have records of its
 * own, from a time as leader, or from the commands of its clients.
 */
export class Copier {
  /** The open connections to the other managers, by address. */
  readonly #channels = new Map<string, RpcChannel>();
  /** The last failure of each manager that has not answered since, by node id. */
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

  /**
   * Copies another manager's new records page by page. A note in the local file remembers the position in that
   * manager's file up to which they have been copied.
   */
  async #copy({ nodeId, addr }: GroupMember, signal: AbortSignal): Promise<void> {
    const { file, deps } = this;
    const channel = this.#channels.get(addr) ?? dialManager(deps, addr);
    this.#channels.set(addr, channel);
    const positionNote = `copied from ${nodeId}`;
    for (;;) {
      const known = await file.note(positionNote);
      const { records, position } = await within(deps.clock, TIMEOUT_MS, signal, (limited) =>
        createClient(History, channel).readHistoryRecords({ position: Number(known) || 0 }, { signal: limited }),
      );
      if (records.length === 0) return;
      await file.put(records);
      // If the local file was found damaged and replaced meanwhile, its note is gone. The position is then not saved,
      // so that the new file gets all records again.
      const isSameFile = (await file.note(positionNote)) === known;
      if (isSameFile) await file.setNote(positionNote, String(position));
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
