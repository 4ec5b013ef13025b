import { isDeepStrictEqual } from 'node:util';

import { NodeStatus_State, withCaseKept, type Node, type Service } from '../../../api/index.js';
import { MINUTE_MS, WakeUp, type Component } from '../../../base/index.js';
import { awaitsUpgrade, runsSwarmd } from '../../../specs/node-programs.js';
import {
  by,
  removeResource,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import {
  baseName,
  dataRecord,
  dataResourceName,
  externalRecord,
  externalRecordAfter,
  externalRecords,
  isAtRest,
  needsExisting,
  removeSpreadRecord,
  undescribedVolumes,
  type CopySights,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import { QUICK_SEARCH } from './copy-finder.js';
import type { DataDeps } from './deps.js';

/** How often the nodes that lack an external volume are asked again. A user may create it there at any time. */
const PERIOD_MS = MINUTE_MS;

/** For more volumes, a node lists all that it has, which takes it one call. */
const NAMES_MAX = 32;

type Declared = Pick<Service, 'id' | 'spec'>;

/** Keeps the external records up to date, by asking the nodes for the volumes that mounts do not describe. */
export class ExternalVolumes implements Component {
  readonly #wakeUp = new WakeUp();
  #surveyedMs = -Infinity;

  constructor(private readonly deps: Pick<DataDeps, 'store' | 'random' | 'clock' | 'tunnels' | 'log'>) {}

  /** Call it before these services are stored, so that their first tasks get nodes which have their volumes. */
  async survey(services: readonly Declared[], signal: AbortSignal): Promise<void> {
    const { store } = this.deps;
    const needsSurvey = (tx: ReadTransaction, service: Declared, volume: string): boolean =>
      needsExisting(service, volume) ||
      externalRecord(tx, volume) !== undefined ||
      tx.find('service', by.mountSource(volume)).length === 0;
    const volumes = store.view((tx) =>
      services.flatMap((one) => undescribedVolumes(one).filter((volume) => needsSurvey(tx, one, volume))),
    );
    if (volumes.length === 0) return;
    await this.#ask(store.view(readyNodeIds), volumes, services, signal);
    this.#surveyedMs = this.deps.clock.monotonicMs();
    this.#wakeUp.notify();
  }

  run(signal: AbortSignal): Promise<void> {
    return runReconciler((tx) => this.#begin(tx, signal), { ...this.deps, wakeUp: this.#wakeUp }, signal);
  }

  #begin(tx: ReadTransaction, signal: AbortSignal): Reconciler {
    const { store, clock } = this.deps;
    const unasked = new Set(readyNodeIds(tx));
    let dueMs: number | undefined;
    return {
      tables: ['node'],
      filter: mayTellMore,
      readsAll: true,
      observe: ({ object }) => void unasked.add(object.id),
      act: async () => {
        const isDue = dueMs !== undefined && clock.monotonicMs() >= dueMs;
        const services = unasked.size > 0 || isDue ? store.view((now) => now.find('service', by.all())) : [];
        const nodeIds = [...unasked];
        unasked.clear();
        const failed = await this.#ask(nodeIds, services.flatMap(undescribedVolumes), services, signal);
        for (const id of store.view(readyNodeIds)) if (failed.has(id)) unasked.add(id);
        if (isDue) {
          await this.#review(services, signal);
          dueMs = undefined;
        }
        if (unasked.size > 0 || store.view(externalRecords.all).length > 0) dueMs ??= clock.monotonicMs() + PERIOD_MS;
        return dueMs;
      },
    };
  }

  /** Removes the records that no service needs any more, and asks the nodes that lack one of the other volumes. */
  async #review(services: readonly Service[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    const mounted = new Set(services.flatMap(undescribedVolumes));
    const records = store.view(externalRecords.all);
    await store.batch((batch) => {
      for (const { volume } of records.filter((record) => !mounted.has(record.volume))) {
        // The service for which a survey was made may not be stored yet.
        if (clock.monotonicMs() < this.#surveyedMs + PERIOD_MS) continue;
        batch.update((tx) => externalRecords.remove(tx, withCaseKept(volume)));
      }
    });
    const needed = records.filter(({ volume }) => mounted.has(volume));
    const lacking = store.view(readyNodeIds).filter((id) => needed.some(({ nodeIds }) => !nodeIds.includes(id)));
    await this.#ask(
      lacking,
      needed.map(({ volume }) => volume),
      services,
      signal,
    );
  }

  /** Returns the failures, by the ids of the nodes. */
  async #ask(
    nodeIds: readonly string[],
    all: readonly string[],
    services: readonly Declared[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>> {
    const volumes = [...new Set(all)];
    if (volumes.length === 0 || nodeIds.length === 0) return new Map();
    const options = { timeoutMs: QUICK_SEARCH.listMs, names: volumes.length > NAMES_MAX ? undefined : volumes };
    const { byName, answeredNodeIds, failures } = await askNodes(nodeIds, this.deps, signal, options);
    const required = new Set(services.flatMap((one) => undescribedVolumes(one).filter((v) => needsExisting(one, v))));
    await this.deps.store.batch((batch) => {
      for (const volume of volumes) {
        const sights = { instances: byName.get(baseName({ name: volume })) ?? [], answeredNodeIds };
        batch.update((tx) => this.#note(tx, volume, sights, required.has(volume)));
      }
    });
    return failures;
  }

  #note(tx: WriteTransaction, volume: string, sights: CopySights, isRequired: boolean): void {
    const stored = externalRecord(tx, volume);
    const before = stored && { ...stored, nodeIds: stored.nodeIds.filter((id) => tx.get('node', id) !== undefined) };
    const next = externalRecordAfter(volume, before, sights, isRequired);
    if (next === undefined) return externalRecords.remove(tx, withCaseKept(volume));
    if (!isDeepStrictEqual(next, stored)) externalRecords.put(tx, this.deps.random, next);
    if (!next.isShared) return;
    // The swarm has taken it for a local volume so far.
    const record = dataRecord(tx, volume);
    if (record?.isUnlabelled === true && isAtRest(record)) removeResource(tx, dataResourceName(volume));
    removeSpreadRecord(tx, volume);
  }
}

function readyNodeIds(tx: ReadTransaction): readonly string[] {
  return tx.find('node', by.all()).flatMap((node) => (canAnswer(node) ? node.id : []));
}

function canAnswer(node: Node): boolean {
  return node.status?.state === NodeStatus_State.READY && runsSwarmd(node);
}

/** Whether a node has connected, or was upgraded. */
function mayTellMore(event: ObjectEvent): boolean {
  if (event.table !== 'node' || event.kind !== 'update' || !canAnswer(event.object)) return false;
  return !canAnswer(event.oldObject) || awaitsUpgrade(event.oldObject) !== awaitsUpgrade(event.object);
}
