import { StoreActionKind } from '../../api/index.js';
import { errorText } from '../../base/index.js';
import { EntryType } from '../../raft/index.js';
import { outlineRequest } from '../../store/index.js';
import { type EntryCipher, listSegments, listSnapshots, SegmentLog, snapshotBytes } from '../log/index.js';
import { type LogDeps, logOptions, stateDirectories } from './load-state.js';

/** What a start needs besides a snapshot, in bytes: the agent's database, and a new segment with its zeros. */
const START_BYTES = 2 * 2 ** 20;

/** Freed beyond that if the log has it, in bytes, because other programs write to the disk too. */
const SPARE_BYTES = 8 * 2 ** 20;

interface RoomDeps extends Pick<LogDeps, 'disk' | 'random' | 'log'> {
  readonly openCipher: () => Promise<EntryCipher>;
}

/**
 * If the disk is full, frees enough of the log for the snapshot that will replace it. Call this before the node opens
 * any other file. An error is only logged: the member opens the log next, and reports what is still wrong.
 */
export async function makeRoomForStart(stateDir: string, deps: RoomDeps): Promise<void> {
  const { disk, log } = deps;
  const { wal, snapshots } = stateDirectories(stateDir);
  try {
    if ((await disk.freeBytes(stateDir)) >= START_BYTES) return;
    if (!(await disk.exists(wal)) || (await listSegments(disk, wal)).length === 0) return;
    const segments = await SegmentLog.open(logOptions({ stateDir }), { ...deps, cipher: await deps.openCipher() });
    try {
      await segments?.trim();
      if (segments !== undefined) await hollowSuperseded(segments, snapshots, deps);
    } finally {
      await segments?.close();
    }
  } catch (error) {
    log.warn({ error: errorText(error) }, 'the disk is full, and no space can be freed in the log');
  }
}

async function hollowSuperseded(segments: SegmentLog, directory: string, { disk, log }: RoomDeps): Promise<void> {
  const [snapshot] = await listSnapshots(disk, directory);
  const { superseded, addedBytes } = await survey(segments, snapshot?.index ?? 0n);
  const stateBytes = addedBytes + (snapshot === undefined ? 0 : await snapshotBytes(disk, snapshot));
  const holes = superseded
    .map((index) => ({ index, bytes: segments.hollowBytes(index) }))
    .filter(({ bytes }) => bytes > 0)
    .sort((a, b) => b.bytes - a.bytes);
  let freeBytes = Number(await disk.freeBytes(directory));
  const possibleBytes = holes.reduce((total, { bytes }) => total + bytes, freeBytes);
  // A member with hollow entries cannot start without a snapshot, while one with a whole log needs very little.
  if (possibleBytes < stateBytes + START_BYTES) return;
  log.warn({}, 'the disk is full: freeing superseded entries of the log, to make room for a snapshot');
  for (const { index, bytes } of holes) {
    if (freeBytes >= stateBytes + START_BYTES + SPARE_BYTES) return;
    await segments.hollow(index);
    freeBytes += bytes;
  }
}

interface Survey {
  /** Committed entries whose objects were all written or removed again by later committed entries. */
  readonly superseded: readonly bigint[];
  /** The size of the objects that exist now and were written after the snapshot. */
  readonly addedBytes: number;
}

async function survey(segments: SegmentLog, snapshotIndex: bigint): Promise<Survey> {
  const candidates = new Set<bigint>();
  const lastActions = new Map<string, { readonly index: bigint; readonly addedBytes: number }>();
  for await (const run of segments.runs(segments.firstIndex, segments.hardState.commit + 1n)) {
    for (const { Type, Data, Index: index } of run) {
      if (Type !== EntryType.EntryNormal || Data.length === 0) continue;
      // An entry in an unusual form stays, and supersedes nothing.
      for (const { kind, table, id, bytes } of outlineRequest(Data) ?? []) {
        const adds = index > snapshotIndex && kind !== StoreActionKind.STORE_ACTION_REMOVE;
        lastActions.set(`${table} ${id}`, { index, addedBytes: adds ? bytes.length : 0 });
        candidates.add(index);
      }
    }
  }
  let addedBytes = 0;
  for (const last of lastActions.values()) {
    candidates.delete(last.index);
    addedBytes += last.addedBytes;
  }
  return { superseded: [...candidates], addedBytes };
}
