// A replica whose volume has no record would start empty on any node. So before a service gets further slots, the leader
// asks the nodes whether they have the volumes of those slots, and records the ones that it finds.
import { CopyStanding, create, DataRecordSchema, type Service } from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { isScaledToZero, memberCount } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  asksForRecord,
  dataRecord,
  holdsLatestFiles,
  isPerSlot,
  putDataRecord,
  volumePatterns,
  volumesOfService,
  type KnownCopy,
} from '../model/index.js';
import { QUICK_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps } from './deps.js';

/** A service before and after a requested change. */
interface Growth {
  /** Undefined for a new service. */
  readonly before: Service | undefined;
  readonly after: Service;
}

export class SlotVolumes {
  constructor(
    private readonly deps: Pick<DataDeps, 'store' | 'random'>,
    private readonly copies: CopyFinder,
  ) {}

  /** Warns of each volume that several nodes have, so that none can be chosen. */
  async warnings(growth: Growth, signal: AbortSignal): Promise<readonly string[]> {
    return [...(await this.#find(growth, signal))].flatMap(([volume, copies]) => {
      if (copies.length < 2) return [];
      const nodes = listOf(copies.map(({ hostname }) => hostname));
      const assign = commandLine(argv`swarmctl data assign ${volume} --node NODE`);
      return `${nodes} each have a volume ${volume}, and its replica may get any or none: choose with ${assign}`;
    });
  }

  /** Records the volumes that exactly one node has. Call it before the change is stored. */
  async record(growth: Growth, signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const found = [...(await this.#find(growth, signal)).values()].filter(({ length }) => length === 1).flat();
    if (found.length === 0) return;
    await store.batch((batch) => {
      for (const { volume, nodeId } of found) {
        batch.update((tx) => {
          if (dataRecord(tx, volume) !== undefined) return;
          putDataRecord(tx, random, create(DataRecordSchema, { volume, nodeId, isNew: true }));
        });
      }
    });
  }

  /** The copies with files that no other copy has, by volume. No node is asked unless there is a new slot. */
  async #find(growth: Growth, signal: AbortSignal): Promise<ReadonlyMap<string, readonly KnownCopy[]>> {
    const volumes = this.deps.store.view((tx) => unrecordedVolumesOfNewSlots(tx, growth));
    if (volumes.length === 0) return new Map();
    const { copies } = await this.copies.find({ volumes }, QUICK_SEARCH, signal);
    // The tasks of another service decide the node of a volume that they use.
    const used = new Set(copies.flatMap(({ volume, standing }) => (standing === CopyStanding.CURRENT ? volume : [])));
    const unused = copies.filter((copy) => !used.has(copy.volume) && copy.isSeen && holdsLatestFiles(copy));
    return Map.groupBy(unused, ({ volume }) => volume);
  }
}

function unrecordedVolumesOfNewSlots(tx: ReadTransaction, { before, after }: Growth): readonly string[] {
  const patterns = volumePatterns(after);
  if (memberCount(after) === 0 || isScaledToZero(after) || !patterns.some(isPerSlot)) return [];
  const tasks = tx.find('task', by.service(after.id));
  const known = new Set([...(before === undefined ? [] : volumesOfService(before, tasks)), ...patterns]);
  return volumesOfService(after, tasks).filter(
    (volume) => !known.has(volume) && asksForRecord(after, volume) && dataRecord(tx, volume) === undefined,
  );
}
