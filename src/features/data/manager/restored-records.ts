import { nodeName } from '../../../api/index.js';
import { backOffMs } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type Reconciler } from '../../../store/index.js';
import { baseName, dataRecord, dataRecords, putDataRecord, rivalAmong, silentNodes } from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import type { DataDeps } from './deps.js';

const BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

/** The reconciler that confirms the records of a restored swarm, once all nodes have listed their volumes. */
export function recordConfirmer(deps: DataDeps, signal: AbortSignal): Reconciler {
  const { store, clock, random } = deps;
  const unconfirmed = () => store.view(dataRecords).filter(({ isUnconfirmed }) => isUnconfirmed);
  // Only a restore marks records, and that happens before any leader runs.
  let isDone = false;
  let failures = 0;
  return {
    tables: ['node'],
    filter: () => !isDone,
    observe: () => undefined,
    act: async () => {
      isDone ||= unconfirmed().length === 0;
      if (isDone || store.view(silentNodes).length > 0) return undefined;
      const nodes = store.view((tx) => tx.find('node', by.all())).filter(runsSwarmd);
      const answers = await askNodes(
        nodes.map(({ id }) => id),
        deps,
        signal,
      );
      if (answers.failures.size > 0) return clock.monotonicMs() + backOffMs(++failures, BACK_OFF);
      await store.batch((batch) => {
        for (const { volume } of unconfirmed()) {
          batch.update((tx) => {
            const record = dataRecord(tx, volume);
            if (record?.isUnconfirmed !== true) return;
            const rival = rivalAmong(record, answers.byName.get(baseName({ name: volume })) ?? []);
            const node = nodes.find(({ id }) => id === rival?.nodeId);
            const rivalHostname = node === undefined ? '' : nodeName(node);
            putDataRecord(tx, random, { ...record, isUnconfirmed: false, rivalHostname });
          });
        }
      });
      return undefined;
    },
  };
}
