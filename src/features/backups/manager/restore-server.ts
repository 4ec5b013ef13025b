import { equals } from '@bufbuild/protobuf';

import {
  isPaused,
  nameOf,
  noteNotice,
  Restore_State,
  RestoreMethod,
  RestoreMode,
  RestoreRequestSchema,
  Restores,
  type CancelRestoreRequest,
  type ListSnapshotsRequest,
  type Restore,
  type RestoreRequest,
  type Service,
} from '../../../api/index.js';
import { Code, invalid, runTogether, SwarmError, type Component } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { isNodeLost, servicesTiedTo } from '../../data/manager/index.js';
import { allTests, lineageOf, noSnapshots, snapshotsOf } from '../model/index.js';
import { BackupTester, type TesterDeps } from './backup-tester.js';
import { ContentSearch } from './content-search.js';
import { exportDump } from './export-dump.js';
import { listSnapshots, withFirstJobs } from './restore-jobs.js';
import { checkVolumeNameFree } from './restore-places.js';
import { RestorePlanner } from './restore-plan.js';
import { checkAlone, isUnderWay, modeOf, placeOf, putRestore, restoreOf, restores } from './restore-records.js';
import { sourceOf } from './restore-sources.js';
import { Restorer } from './restorer.js';
import { recordFailingService } from './test-results.js';

/** Implements the RPC service `Restores`. It also runs the restorer, the tester and the content search. */
export class RestoreServer implements Component {
  readonly tester: BackupTester;
  readonly #deps: TesterDeps;

  constructor(deps: TesterDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'restores' }) };
    this.tester = new BackupTester(this.#deps, (tx, plan) => this.#start(tx, plan));
  }

  run(signal: AbortSignal): Promise<void> {
    const parts = [new Restorer(this.#deps), this.tester, new ContentSearch(this.#deps)];
    return runTogether(
      signal,
      parts.map((part) => (inner) => part.run(inner)),
    );
  }

  service(): BoundService {
    const { store, random } = this.#deps;
    return bindService(Restores, {
      listSnapshots: (request, { signal }) => this.#list(request, signal),
      exportDump: (request, { signal }) => exportDump(request, this.#deps, signal),
      planRestore: (request, { signal }) => this.#plan(request, signal),
      startRestore: async ({ plan }) => {
        await store.update((tx) => this.#start(tx, plan));
        return {};
      },
      getRestore: async ({ id }) =>
        store.view((tx) => {
          const restore = restoreOf(tx, id);
          if (restore === undefined) throw new SwarmError(Code.NOT_FOUND, 'the restore has ended long ago');
          const services = restore.state === Restore_State.DONE ? switchedBy(tx, restore) : [];
          return { restore, serviceIds: services.map((service) => service.id) };
        }),
      cancelRestore: (request) =>
        store.update((tx) => {
          const found = restores(tx).filter((restore) => isUnderWay(restore) && concerns(request, restore));
          for (const restore of found) putRestore(tx, random, { ...restore, isCancelled: true });
          return { ids: found.map(({ id }) => id) };
        }),
      testBackup: ({ volume }) => this.tester.request(volume).then(() => ({})),
      closeRestore: async ({ id, failingServiceId, restore: ended }) => {
        await store.update((tx) => {
          const failing = tx.get('service', failingServiceId);
          if (failing !== undefined && ended !== undefined) recordFailingService(tx, random, ended, failing);
          const restore = restoreOf(tx, id);
          if (restore !== undefined && !isUnderWay(restore)) putRestore(tx, random, { ...restore, isReported: true });
        });
        return {};
      },
    });
  }

  async #list({ volume, nodeId, repository }: ListSnapshotsRequest, signal: AbortSignal) {
    const { store } = this.#deps;
    const source = store.view((tx) => sourceOf(tx, volume, repository));
    const all = await listSnapshots(source.repository, { nodeId, wanted: 'readable' }, this.#deps, signal);
    const snapshots = volume === '' ? all : snapshotsOf(all, volume, source.settings);
    const note = volume !== '' && snapshots.length === 0 ? noSnapshots(volume, all) : '';
    const listed = new Set([volume, ...snapshots.map((snapshot) => snapshot.volume)]);
    const tests = store.view(allTests).filter((record) => listed.has(record.volume));
    return { snapshots: [...snapshots], lineage: [...store.view(lineageOf)], note, tests };
  }

  async #plan(request: RestoreRequest, signal: AbortSignal) {
    const { store } = this.#deps;
    const earlier = store.view(restores).filter((restore) => !restore.isReported && isSameRequest(request, restore));
    const stillHolds = ({ state, volumes }: Restore): boolean =>
      state === Restore_State.DONE &&
      !volumes.some((restored) => store.view((tx) => isNodeLost(tx, placeOf(restored).nodeId)));
    const followed = earlier.find(isUnderWay) ?? earlier.find(stillHolds);
    if (followed !== undefined) return { restore: followed };
    await this.tester.giveWay('a restore', signal);
    const { restore, notices, losses } = await new RestorePlanner(request, this.#deps, signal)
      .run()
      .catch(async (error: unknown) => {
        if (!signal.aborted) await this.tester.noteRefusal(request, error);
        throw error;
      });
    const failures = earlier.flatMap(({ error }) =>
      error === '' ? [] : noteNotice(`an earlier attempt has failed: ${error}`),
    );
    const services = store.view((tx) => switchedBy(tx, restore)).map(nameOf);
    return { restore, notices: [...failures, ...notices], services, losses };
  }

  #start(tx: WriteTransaction, plan: Restore | undefined): void {
    const request = plan?.request;
    if (plan === undefined || request === undefined || !/^\w{8,}$/.test(plan.id) || plan.volumes.length === 0) {
      throw invalid('plan: must be an answer of PlanRestore that has volumes');
    }
    if (restoreOf(tx, plan.id) !== undefined) return;
    checkAlone(tx, plan);
    if (request.mode === RestoreMode.COPY) checkVolumeNameFree(tx, request.copy);
    // Earlier restores of these volumes are outdated from now on. They are marked as reported, so that a repeated
    // command does not show their result instead of restoring.
    for (const other of request.isAutomatic ? [] : restores(tx)) {
      const isOutdated = !isUnderWay(other) && concerns({ volumes: volumesOf(plan), stack: '' }, other);
      if (isOutdated) putRestore(tx, this.#deps.random, { ...other, isReported: true });
    }
    putRestore(tx, this.#deps.random, { ...withFirstJobs(tx, plan, this.#deps), state: Restore_State.FILLING });
  }
}

/**
 * Whether a request asks for an existing restore. It does if it equals that restore's request, or if the restore is in
 * progress and the request only names some of its volumes.
 */
function isSameRequest(request: RestoreRequest, restore: Restore): boolean {
  if (restore.request !== undefined && equals(RestoreRequestSchema, request, restore.request)) return true;
  const { volumes, mode, nodeId, snapshot, from } = request;
  const isPlain = mode !== RestoreMode.COPY && nodeId === '' && snapshot === undefined && from === undefined;
  const isPart = volumes.length > 0 && volumes.every((volume) => volumesOf(restore).includes(volume));
  return (
    isPlain && isPart && request.method === RestoreMethod.UNSPECIFIED && mode === modeOf(restore) && isUnderWay(restore)
  );
}

/** Whether the restore includes one of these volumes, or was requested for this stack. */
function concerns({ volumes, stack }: Pick<CancelRestoreRequest, 'volumes' | 'stack'>, restore: Restore): boolean {
  const own = [...volumesOf(restore), restore.request?.copy];
  return (stack !== '' && stack === restore.request?.stack) || volumes.some((volume) => own.includes(volume));
}

function volumesOf({ volumes }: Restore): string[] {
  return volumes.map((restored) => placeOf(restored).volume);
}

/** The long-running replicated services whose tasks the switch stops and replaces. */
function switchedBy(tx: ReadTransaction, restore: Restore): readonly Service[] {
  if (modeOf(restore) === RestoreMode.COPY || modeOf(restore) === RestoreMode.TEST) return [];
  return servicesTiedTo(tx, volumesOf(restore)).filter(
    (service) =>
      service.spec?.mode.case === 'replicated' &&
      service.spec.annotations?.labels[CRON_LABEL] === undefined &&
      !isPaused(service),
  );
}
