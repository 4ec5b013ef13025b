import {
  containerOfSpec,
  isRunnable,
  TaskState,
  taskState,
  type FolderRecord,
  type Service,
  type Task,
} from '../../../api/index.js';
import { errorText, RetryByKey, runTogether, within, type Component } from '../../../base/index.js';
import { openTask, tunnelEnd } from '../../../rpc/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, runReconciler, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { folderVolumesOf } from '../../data/model/sent-files.js';
import { byFolder, FOLDER_KIND, folderRecord, idOfArchive, putFolderRecord, secretsOf } from '../model/records.js';

const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 60_000, perLaneMax: 1 };

/** The timeout for rewriting a task's settings: enough for the largest archive on a busy node. */
const RENEW_MS = 300_000;

/**
 * Keeps the records of folders, and restores the old settings after a rollback that starts no task. That happens if a
 * migration, or a new task beside the old one, has written the new settings and then failed.
 */
export class FolderKeeper implements Component {
  constructor(private readonly deps: Pick<DataDeps, 'store' | 'clock' | 'random' | 'log' | 'tunnels'>) {}

  run(signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.deps;
    const tasks = new RetryByKey(RETRIES, {
      clock,
      log,
      laneOf: (id) => store.view((tx) => tx.get('task', id))?.nodeId ?? '',
      work: (id, inner) => this.#renew(id, inner),
      onFailure: (id, _attempts, error) =>
        log.warn({ 'task.id': id, error: errorText(error) }, 'cannot restore the settings of a task, will retry'),
    });
    return runTogether(signal, [
      (inner) => runReconciler(() => this.#begin(tasks), this.deps, inner),
      (inner) => tasks.run(inner),
    ]);
  }

  #begin(tasks: RetryByKey): Reconciler {
    const { store, random } = this.deps;
    let revisions = new Map<string, number>();
    return {
      tables: ['service', 'resource'],
      filter: ({ table, object }) =>
        table === 'service'
          ? folderVolumesOf(containerOfSpec(object.spec?.task)).length > 0
          : table === 'resource' && object.kind === FOLDER_KIND,
      observe: () => undefined,
      act: async (_pace, isolation) => {
        const before = revisions;
        revisions = new Map();
        await store.batch(async (batch) => {
          for (const [volume, services] of batch.update((tx) => byFolder(tx.find('service', by.all())))) {
            isolation.run(volume, () =>
              batch.update((tx) => {
                const record = folderRecord(tx, volume, services);
                putFolderRecord(tx, random, record);
                revisions.set(volume, record.revision);
                if (record.revision === (before.get(volume) ?? 1)) return;
                for (const { id } of runningWith(tx, record, services)) tasks.push(id);
              }),
            );
          }
        });
        return undefined;
      },
    };
  }

  async #renew(id: string, signal: AbortSignal): Promise<void> {
    const { store, clock, tunnels } = this.deps;
    if (!store.view((tx) => canRenew(tx, tx.get('task', id)))) return;
    await within(clock, RENEW_MS, signal, async (limited) =>
      tunnelEnd(await openTask(tunnels, id, { case: 'renewFolders', value: true }, limited)),
    );
  }
}

/** Of each node, one task that runs with the current settings. */
function runningWith(
  tx: ReadTransaction,
  { volume, archiveIds }: FolderRecord,
  services: readonly Service[],
): Iterable<Task> {
  const tasks = services
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => canRenew(tx, task) && idOfArchive(secretsOf(tx, task.spec, volume)) === archiveIds.at(-1));
  return new Map(tasks.map((task) => [task.nodeId, task])).values();
}

function canRenew(tx: ReadTransaction, task: Task | undefined): boolean {
  if (task === undefined || !isRunnable(task) || taskState(task) !== TaskState.RUNNING) return false;
  return runsSwarmd(tx.get('node', task.nodeId) ?? {});
}
