// Keeps the stored lists of copies in step with what the nodes have.
import { isDeepStrictEqual } from 'node:util';

import { NodeStatus_State, type DataRecord, type Node } from '../../../api/index.js';
import { backOffMs, errorText, isSwarmError, refusal, RetryByKey, runTogether } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, runReconciler, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import {
  DATA_KIND,
  dataRecords,
  isUnconfirmed,
  moveTarget,
  putStoredRecord,
  silentNodes,
  SPREAD_KIND,
  spreadRecords,
  storedRecord,
  withConfirmation,
  withinLimits,
  withReports,
  type CopySights,
} from '../model/index.js';
import { askNodes, sightsOf } from './ask-nodes.js';
import type { DataDeps } from './deps.js';
import type { VolumeLocks } from './volume-locks.js';

const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 60_000, perLaneMax: 32 };
const BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

type Deps = DataDeps & { readonly locks: VolumeLocks };

interface Question {
  readonly nodeIds: readonly string[];
  readonly volumes: readonly string[];
  /** The names to ask for, besides those in the volumes' lists. */
  readonly names?: readonly string[];
  /** A further change, which holds only together with the answers. */
  readonly conclude?: (record: DataRecord) => DataRecord;
}

/** Asks each node for its copies when its session begins, and confirms the records of a restored swarm. */
export function runNodeReports(deps: Deps, signal: AbortSignal): Promise<void> {
  const queue = new RetryByKey(RETRIES, {
    ...deps,
    laneOf: () => '',
    work: (nodeId, inner) => report(nodeId, deps, inner),
    onFailure: (nodeId, _attempts, error) =>
      deps.log.debug({ 'node.id': nodeId, error: errorText(error) }, 'cannot note the copies of a node, will retry'),
  });
  return runTogether(signal, [
    (inner) => runReconciler((tx) => sessionWatch(tx, queue), deps, inner),
    (inner) => runReconciler(() => confirmer(deps, inner), deps, inner),
    (inner) => queue.run(inner),
  ]);
}

/**
 * Asks the nodes, and stores what they tell of the volumes' copies.
 * @throws if a node has not answered, or a list may no longer be the one for which they have. Ask again then.
 */
export async function storeReports(question: Question, deps: Deps, signal: AbortSignal): Promise<void> {
  const { nodeIds, volumes, conclude = (record: DataRecord) => record } = question;
  const before = deps.store.view((tx) => volumes.flatMap((volume) => storedRecord(tx, volume) ?? []));
  const known = before.flatMap(({ copies }) => copies.flatMap(({ name }) => name || []));
  const names = [...new Set([...volumes, ...known, ...(question.names ?? [])])];
  const answers = await askNodes(nodeIds, deps, signal, { names });
  if (answers.failures.size > 0) throw refusal([...answers.failures.values()].join('; '));
  const busy: string[] = [];
  await deps.store.batch((batch) => {
    for (const { volume, copies } of before) {
      batch.update((tx) => {
        const record = storedRecord(tx, volume);
        const next = record && conclude(reported(tx, record, sightsOf(volume, answers)));
        if (record === undefined || next === undefined || isDeepStrictEqual(next.copies, record.copies)) return;
        if (deps.locks.has(volume) || isChangingOn(record, nodeIds) || !isDeepStrictEqual(record.copies, copies))
          busy.push(volume);
        else putStoredRecord(tx, deps.random, next);
      });
    }
  });
  if (busy.length > 0) throw refusal(`the copies of volume ${busy[0]} are changing`);
}

function reported(tx: ReadTransaction, record: DataRecord, sights: CopySights): DataRecord {
  return withinLimits(withReports(tx, record, sights));
}

/** Whether a move or a restore creates and removes volumes of this name on one of the nodes. */
function isChangingOn(record: DataRecord, nodeIds: readonly string[]): boolean {
  const changing = [moveTarget(record), ...record.unsettledNodeIds];
  return record.restoreId !== '' || nodeIds.some((id) => changing.includes(id));
}

function canReport(node: Node | undefined): boolean {
  return node?.status?.state === NodeStatus_State.READY && runsSwarmd(node);
}

function sessionWatch(tx: ReadTransaction, queue: RetryByKey): Reconciler {
  for (const { id } of tx.find('node', by.all()).filter(canReport)) queue.push(id);
  return {
    tables: ['node'],
    filter: (event) =>
      event.table === 'node' && event.kind === 'update' && canReport(event.object) && !canReport(event.oldObject),
    observe: ({ object }) => queue.push(object.id),
    act: async () => undefined,
  };
}

/** A first question finds the volumes about which the node has news. Most have none. */
async function report(nodeId: string, deps: Deps, signal: AbortSignal): Promise<void> {
  const { store } = deps;
  const hasLists = (tx: ReadTransaction): boolean =>
    [DATA_KIND, SPREAD_KIND].some((kind) => tx.find('resource', by.resourceKind(kind)).length > 0);
  if (!store.view((tx) => canReport(tx.get('node', nodeId)) && hasLists(tx))) return;
  const answers = await askNodes([nodeId], deps, signal);
  const failure = answers.failures.get(nodeId);
  if (failure !== undefined) throw refusal(failure);
  const hasNews = (tx: ReadTransaction, volume: string): boolean => {
    const record = storedRecord(tx, volume);
    return !isDeepStrictEqual(record && reported(tx, record, sightsOf(volume, answers)).copies, record?.copies);
  };
  const volumes = store.view((tx) => [...answers.byName.keys()].filter((volume) => hasNews(tx, volume)));
  const names = volumes.flatMap((volume) => answers.byName.get(volume) ?? []).map(({ name }) => name);
  if (volumes.length > 0) await storeReports({ nodeIds: [nodeId], volumes, names }, deps, signal);
}

/** No task starts on the copy of a removed node. If that joins again, so may the node with the newer copy. */
function mayConfirm(tx: ReadTransaction, { copies }: DataRecord): boolean {
  return copies.every((copy) => !copy.isUnconfirmed || tx.get('node', copy.nodeId) !== undefined);
}

/** Confirms the lists of a restored swarm, once all nodes have told of their copies. */
function confirmer(deps: Deps, signal: AbortSignal): Reconciler {
  const { store, clock } = deps;
  // Only a restore marks copies, and that happens before any leader runs.
  let isDone = false;
  let failures = 0;
  return {
    tables: ['node'],
    filter: () => !isDone,
    observe: () => undefined,
    act: async () => {
      const records = store.view((tx) => [...dataRecords(tx), ...spreadRecords(tx)]).filter(isUnconfirmed);
      isDone = records.length === 0;
      const volumes = store.view((tx) => records.flatMap((record) => (mayConfirm(tx, record) ? record.volume : [])));
      if (volumes.length === 0 || store.view(silentNodes).length > 0) return undefined;
      const nodeIds = store
        .view((tx) => tx.find('node', by.all()))
        .flatMap((node) => (runsSwarmd(node) ? node.id : []));
      try {
        await storeReports({ nodeIds, volumes, conclude: withConfirmation }, deps, signal);
        return undefined;
      } catch (error) {
        if (!isSwarmError(error) || signal.aborted) throw error;
        return clock.monotonicMs() + backOffMs(++failures, BACK_OFF);
      }
    },
  };
}
