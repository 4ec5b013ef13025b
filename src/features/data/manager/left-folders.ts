// A program of the host, such as a cron job, may go on writing to a project's folder after its volume has moved away.
import {
  CopyCause,
  msFromTimestamp,
  timestampFromMs,
  type Copy,
  type DataRecord,
  type Finding,
} from '../../../api/index.js';
import { argv, errorText, MINUTE_MS, remedy, reportBug, runPeriodically, within } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  departedMs,
  homeName,
  leftCopies,
  nodeTrouble,
  putDataRecord,
  withCopy,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { askForOtherWrites } from './other-writes.js';
import { RemoteVolume } from './remote-volume.js';
import { nodeName } from './rules.js';
import { MEASURE_TIMEOUT_MS } from './survey-queues.js';

const PERIOD_MS = 5 * MINUTE_MS;

/** A look reads the attributes of all files. So the next one waits for this share of the time since the move. */
const REST_SHARE = 0.25;

/** Has the nodes look at the folders that moves have left, and notes in their records if something has written there. */
export function watchLeftFolders(deps: DataDeps, signal: AbortSignal): Promise<never> {
  const { store, clock } = deps;
  let lookedMs = new Map<string, number>();
  const work = async (): Promise<void> => {
    const before = lookedMs;
    lookedMs = new Map();
    for (const record of store.view(dataRecords)) {
      for (const copy of leftFolders(record).filter(({ writesNoticedAt }) => writesNoticedAt === undefined)) {
        const [key, nowMs] = [`${record.volume} ${copy.id}`, clock.nowMs()];
        const lastMs = before.get(key) ?? -Infinity;
        const isDue = Math.abs(nowMs - lastMs) >= REST_SHARE * (nowMs - (departedMs(copy) ?? 0));
        const isReady = store.view((tx) => nodeTrouble(tx.get('node', copy.nodeId))) === undefined;
        lookedMs.set(key, isDue && isReady ? nowMs : lastMs);
        if (isDue && isReady && (await isWritten(copy, deps, signal))) await noteWrites(copy, deps);
      }
    }
  };
  return runPeriodically(
    { periodMs: PERIOD_MS, failure: 'cannot check moved folders, will retry', work },
    deps,
    signal,
  );
}

export function leftFolderFindings(tx: ReadTransaction, record: DataRecord): readonly Finding[] {
  const { volume } = record;
  return leftFolders(record).flatMap(({ id, nodeId, directory, writesNoticedAt }) => {
    if (writesNoticedAt === undefined || tx.get('node', nodeId) === undefined) return [];
    const [hostname, home] = [nodeName(tx, nodeId), homeName(record, tx.get('node', record.nodeId))];
    return {
      id: `data-folder:${volume}:${nodeId}`,
      severity: 'warning',
      code: 'data-left-folder-written',
      subject: volume,
      what: `something has written to ${directory} on ${hostname} since its files moved to ${home}`,
      why: `the tasks use volume ${volume} on ${home}, which gets only the files that a deployment sends`,
      ...remedy(
        'if a program of that host writes there, as a cron job may, make it a service of the stack, and copy what it has written:',
        argv`swarmctl stack cp STACK ${`${directory}/FILE`} SERVICE:PATH`,
      ),
      sinceMs: msFromTimestamp(writesNoticedAt),
      nodeId,
      event: id,
    };
  });
}

function leftFolders(record: DataRecord): readonly Copy[] {
  return leftCopies(record).filter(
    ({ name, directory, departure }) =>
      name === record.volume && directory !== '' && departure?.cause === CopyCause.MOVE,
  );
}

async function isWritten({ name, nodeId }: Copy, deps: DataDeps, signal: AbortSignal): Promise<boolean> {
  const ask = (limited: AbortSignal) => askForOtherWrites(new RemoteVolume(name, nodeId, deps, limited));
  try {
    return (await within(deps.clock, MEASURE_TIMEOUT_MS, signal, ask)) === 'some';
  } catch (error) {
    signal.throwIfAborted();
    reportBug(deps.log, error);
    deps.log.debug({ volume: name, 'node.id': nodeId, error: errorText(error) }, 'cannot look at a moved folder');
    return false;
  }
}

async function noteWrites({ id, name }: Copy, { store, clock, random }: DataDeps): Promise<void> {
  await store.update((tx) => {
    const record = dataRecord(tx, name);
    const copy = record && leftFolders(record).find((one) => one.id === id);
    if (record === undefined || copy === undefined) return;
    putDataRecord(tx, random, withCopy(record, copy, { writesNoticedAt: timestampFromMs(clock.nowMs()) }));
  });
}
