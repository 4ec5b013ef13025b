import { isDeepStrictEqual } from 'node:util';

import { isOnNode, type DataRecord, type MoveDataRequest } from '../../../api/index.js';
import { Code, newId, refusal, sleep, SwarmError, toSwarmError, type LinkedController } from '../../../base/index.js';
import type { Tunnel } from '../../../rpc/index.js';
import { dataRecord, nodeTrouble } from '../model/index.js';
import { checkSourceOfMove } from './checks.js';
import type { DataDeps } from './deps.js';
import { checkReadiness, type Way } from './readiness.js';
import { settled, switched, writeRecords } from './records.js';
import { RemoteVolume, type Tell } from './remote-volume.js';
import { checkEnds, checkReplacement, planMove, withCompanions } from './rules.js';
import { StallWatch } from './stall-watch.js';
import { evict, isDeclaredAs, liveTasksOf } from './users.js';

/** Time between two looks at the tasks that stop. */
const POLL_PERIOD_MS = 100;

/**
 * One move, from the checks to the switch of all its records. It only ever reads the sources. If it fails, it leaves its
 * marks in the records, as a lost leader would, and the keeper cleans up.
 */
export class Move {
  readonly #id: string;
  readonly #volumes: readonly string[];
  private readonly signal: AbortSignal;

  constructor(
    private readonly request: MoveDataRequest,
    private readonly records: readonly DataRecord[],
    private readonly deps: DataDeps & { readonly tell: Tell },
    private readonly life: LinkedController,
  ) {
    this.signal = life.signal;
    this.#id = newId(deps.random);
    this.#volumes = records.map(({ volume }) => volume);
  }

  async run(): Promise<void> {
    const ways: Way[] = [];
    for (const record of this.records) ways.push(await this.#check(record));
    const existing = ways.flatMap(({ to, target }) => (target.exists ? to.volume : []));
    checkReplacement(this.request, existing, ways[0]?.to.nodeName ?? '');
    await checkReadiness(ways, this.request, this.deps, this.signal);
    this.#warnOfDirectories(ways[0]?.to.nodeName ?? '');
    await this.#mark();
    const sources = [...new Set(ways.map(({ from }) => from.nodeName))].join(' and ');
    await this.#untilStopped(ways)
      .then(() => this.#copy(ways))
      .catch(rethrowWith(`The move is abandoned, and the data stay on ${sources}`));
    this.signal.throwIfAborted();
    const arriving = await this.#change(
      ({ movingTo }) => movingTo === this.request.nodeId,
      (record) => switched(record, this.#id),
    );
    for (const record of arriving) {
      const to = new RemoteVolume(record.volume, record.nodeId, this.deps, this.signal);
      await to.confirm(record).catch(rethrowWith(`The data are on ${to.nodeName} now, and their tasks wait for it`));
    }
    await this.#change(
      ({ moveId }) => moveId === this.#id,
      (record) => settled(record, record.nodeId),
    );
    this.deps.log.info({ volumes: this.#volumes, 'node.id': this.request.nodeId }, 'moved volumes');
  }

  async #check(record: DataRecord): Promise<Way> {
    const { volume } = record;
    const from = new RemoteVolume(volume, record.nodeId, this.deps, this.signal);
    const to = new RemoteVolume(volume, this.request.nodeId, this.deps, this.signal);
    const [source, target] = [await from.settle(record), await to.settle(record)];
    if (source.canCheck) await checkSourceOfMove(record, this.deps, this.signal);
    checkEnds(volume, { name: from.nodeName, state: source }, { name: to.nodeName, state: target });
    return { from, to, source, target };
  }

  #warnOfDirectories(to: string): void {
    const bound = this.deps.store.view((tx) =>
      withCompanions(tx, this.#volumes).filter((volume) => isDeclaredAs(tx, volume, 'bound')),
    );
    for (const volume of bound) {
      this.deps.tell(
        `warning: volume ${volume} is a directory of the machine, and is not copied: ${to} must have its files`,
      );
    }
  }

  /** From this commit on, the scheduler gives no task of the volumes a node. */
  #mark(): Promise<unknown> {
    const { request, deps } = this;
    const places = (records: readonly DataRecord[]) => new Map(records.map(({ volume, nodeId }) => [volume, nodeId]));
    this.signal.throwIfAborted();
    return deps.store.batch((batch) => {
      const records = batch.update((tx) => planMove(tx, request, deps.obstacleOn));
      if (!isDeepStrictEqual(places(records), places(this.records))) throw changedMeanwhile();
      writeRecords(
        batch,
        records.map((record) => ({ ...record, movingTo: request.nodeId })),
        deps,
      );
      evict(batch, this.#volumes, '', deps);
    });
  }

  async #untilStopped(ways: readonly Way[]): Promise<void> {
    const { store, clock, tell } = this.deps;
    const ends = ways.flatMap(({ from, to }) => [from, to]);
    let tasks = store
      .view((tx) => liveTasksOf(tx, this.#volumes))
      .filter((task) => ends.some(({ nodeId }) => nodeId === task.nodeId));
    for (;;) {
      tasks = tasks.flatMap(({ id }) => store.view((tx) => tx.get('task', id)) ?? []).filter(isOnNode);
      if (tasks.length === 0) return;
      tell(`stopping ${[...new Set(tasks.map((task) => task.serviceAnnotations?.name ?? ''))].sort().join(', ')}`);
      for (const { nodeId, nodeName } of ends) {
        const trouble = nodeTrouble(store.view((tx) => tx.get('node', nodeId)));
        if (trouble === 'down' || trouble === 'removed') throw refusal(`node ${nodeName} is ${trouble}`);
      }
      await sleep(clock, POLL_PERIOD_MS, this.signal);
    }
  }

  /** Each source watches for other containers until the last volume is compared. */
  async #copy(ways: readonly Way[]): Promise<void> {
    const sources = new Map<RemoteVolume, Tunnel>();
    using watch = new StallWatch(Number(this.request.stallMs), this.deps, this.life);
    try {
      for (const { from, to, ...found } of ways) {
        const step = `copying ${from.volume} from ${from.nodeName} to ${to.nodeName}`;
        watch.tell(step);
        const source = await from.open({ case: 'send', value: true });
        sources.set(from, source);
        const value = { moveId: this.#id, labels: found.source.labels, replace: found.target.exists };
        const [sent, readBack] = await from.pour(source, { to, action: { case: 'receive', value }, step }, watch.tell);
        if (sent === '' || sent !== readBack) {
          throw new SwarmError(Code.DATA_LOSS, `the copy of ${from.volume} on ${to.nodeName} differs from the source`);
        }
      }
      for (const [from, source] of sources) await Promise.all([source.endInput(), from.result(source)]);
    } finally {
      for (const source of sources.values()) source[Symbol.dispose]();
    }
  }

  /** Users can remove and overwrite resources, so each change checks that the records are still this move's. */
  async #change(
    isOwn: (record: DataRecord) => boolean,
    change: (record: DataRecord) => DataRecord,
  ): Promise<readonly DataRecord[]> {
    let changed: readonly DataRecord[] = [];
    await this.deps.store.batch((batch) => {
      changed = batch
        .update((tx) => this.#volumes.flatMap((volume) => dataRecord(tx, volume) ?? []))
        .filter(isOwn)
        .map(change);
      if (changed.length < this.#volumes.length) throw changedMeanwhile();
      writeRecords(batch, changed, this.deps);
    });
    return changed;
  }
}

function rethrowWith(outcome: string): (cause: unknown) => never {
  return (cause) => {
    throw new SwarmError(Code.ABORTED, `${toSwarmError(cause).message}. ${outcome}`, { cause });
  };
}

function changedMeanwhile(): SwarmError {
  return new SwarmError(Code.ABORTED, 'the volumes or their services have changed meanwhile: try again');
}
