import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';

import { fromBinary, raftpb } from '../../api/index.js';
import { Code, isSwarmError, type Clock, type Disk, type Logger } from '../../base/index.js';
import { fromWireConfState } from '../../consensus/group/index.js';
import { crc32c, damaged, listSnapshots, type SnapshotContents } from '../../consensus/log/index.js';
import { decodeSnapshot } from '../../consensus/member/index.js';

/** Decrypts an envelope. @param where the file and position, for the error if no key fits. */
export type OpenEnvelope = (envelope: Uint8Array, where: string) => Promise<Uint8Array>;

/**
 * Reads the newest intact snapshot of a Docker manager in this directory.
 * @returns undefined if there is none: then the log starts at its first entry.
 * @throws SwarmError DataLoss if all snapshots are damaged.
 */
export async function readSnapshotFiles(
  directory: string,
  open: OpenEnvelope,
  deps: { readonly disk: Disk; readonly clock: Clock; readonly log: Logger },
  signal: AbortSignal,
): Promise<SnapshotContents | undefined> {
  if (!(await deps.disk.exists(directory))) return undefined;
  let firstError: unknown;
  for (const { path } of await listSnapshots(deps.disk, directory)) {
    try {
      const { data, metadata } = parseFile(await deps.disk.readFile(path), path);
      const { index = 0n, term = 0n, confState } = metadata ?? {};
      const known = { index, term, confState: fromWireConfState(confState) };
      return await decodeSnapshot(await open(data, path), known, deps.clock, signal);
    } catch (error) {
      if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
      firstError ??= error;
      deps.log.warn({ error: error.message }, 'a snapshot is damaged; trying an older one');
    }
  }
  if (firstError !== undefined) throw firstError;
  return undefined;
}

/** Parses a snapshot file: a checksum and a `raftpb.Snapshot`. Source: etcd. */
function parseFile(bytes: Uint8Array, path: string): raftpb.Snapshot {
  try {
    let checksum = 0;
    let snapshot = new Uint8Array(0);
    const reader = new BinaryReader(bytes);
    while (reader.pos < reader.len) {
      const [number, wireType] = reader.tag();
      if (number === 1 && wireType === WireType.Varint) checksum = reader.uint32();
      else if (number === 2 && wireType === WireType.LengthDelimited) snapshot = Uint8Array.from(reader.bytes());
      else reader.skip(wireType, number);
    }
    if (snapshot.length > 0 && crc32c(snapshot) === checksum) return fromBinary(raftpb.SnapshotSchema, snapshot);
  } catch {
    // Malformed data counts as damaged, like a wrong checksum.
  }
  throw damaged(path, 0, 'its checksum does not match');
}
