import { create, OldCopiesSchema, type OldCopies, type PruneDataRequest } from '../../../api/index.js';
import {
  Code,
  compareTexts,
  invalid,
  isSwarmError,
  MINUTE_MS,
  refusal,
  SwarmError,
  within,
} from '../../../base/index.js';
import { by } from '../../../store/index.js';
import { dataRecords, isVolumeName } from '../model/index.js';
import type { VolumeClaims } from './claims.js';
import type { DataDeps } from './deps.js';
import { describeOldCopy, isOldCopy } from './old-copy-rules.js';
import { askForDetails, OldCopySurvey } from './old-copy-survey.js';
import { RemoteVolume } from './remote-volume.js';
import { nodeName } from './rules.js';
import { baseName, type VolumeInstance } from './stack-volume-rules.js';
import { askNodes } from './stack-volumes.js';

/** How long a listing waits for a node's volumes, and then for their sizes. */
interface ListingTimeouts {
  readonly listMs: number;
  readonly detailsMs: number;
  /** Whether the listing may reuse recent answers about a copy's size, its containers, and changes to its files. */
  readonly reusesDetails: boolean;
}

/**
 * The timeouts of `data ls`, which must stay quick, above all while a node is failing. A size that arrives too late is
 * kept for the next listing.
 */
export const QUICK_LISTING: ListingTimeouts = { listMs: 3_000, detailsMs: 2_000, reusesDetails: true };

/** The timeouts of the listing before a deletion. They are long, because the nodes have to look at every file. */
export const FULL_LISTING: ListingTimeouts = { listMs: 30_000, detailsMs: 30 * MINUTE_MS, reusesDetails: false };

/**
 * Finds the old copies on all nodes, and deletes them on request. An old copy is a volume with files that the swarm has
 * set aside, or that a move has left behind. The store has no list of them, so the nodes are asked.
 */
export class OldCopyService {
  readonly #survey: OldCopySurvey;

  constructor(
    private readonly deps: DataDeps,
    private readonly claims: VolumeClaims,
  ) {
    this.#survey = new OldCopySurvey(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#survey.run(signal);
  }

  /**
   * Lists the old copies.
   * @param onlyNodeId limits the list to one node, unless it is empty. The other nodes are still asked, to find out
   * whether the current volume exists on one of them.
   */
  async list(onlyNodeId: string, timeouts: ListingTimeouts, signal: AbortSignal): Promise<OldCopies> {
    const { store } = this.deps;
    const isWanted = ({ nodeId }: { readonly nodeId: string }): boolean => onlyNodeId === '' || nodeId === onlyNodeId;
    const { volumes, failures } = await this.#askAllNodes(timeouts.listMs, signal);
    const found = store.view((tx) => volumes.filter((volume) => isOldCopy(tx, volume)));
    this.#survey.keepOnly(found);
    const wanted = found.filter(isWanted);
    if (!timeouts.reusesDetails) this.#survey.expire(wanted);
    await this.#survey.refresh(wanted, timeouts.detailsMs, signal);
    return store.view((tx) => {
      const earlierNodeIds = new Set(dataRecords(tx).flatMap((record) => record.earlierNodeIds));
      return create(OldCopiesSchema, {
        copies: wanted
          .map((copy) => describeOldCopy(tx, copy, volumes, this.#survey.detailsOf(copy)))
          .sort((a, b) => compareTexts(a.name, b.name) || compareTexts(a.hostname, b.hostname)),
        failures: failures.filter(isWanted).map(({ nodeId, reason }) => ({
          hostname: nodeName(tx, nodeId),
          reason,
          isEarlierNode: earlierNodeIds.has(nodeId),
        })),
      });
    });
  }

  /** Deletes an old copy. All checks are repeated, because anything may have changed while the user read the list. */
  async delete({ volume, nodeId, acceptedWarning }: PruneDataRequest, signal: AbortSignal): Promise<void> {
    const { store, log } = this.deps;
    if (!isVolumeName(volume)) throw invalid('volume: must be a name, not a path');
    const { volumes, failures } = await this.#askAllNodes(FULL_LISTING.listMs, signal);
    const failure = failures.find((one) => one.nodeId === nodeId);
    if (failure !== undefined) throw refusal(failure.reason);
    const copy = volumes.find((one) => one.name === volume && one.nodeId === nodeId);
    if (copy === undefined) throw new SwarmError(Code.NOT_FOUND, 'its node has no such volume');
    // Locks the copy and the volume that it came from, so that no move or restore can begin to use the copy.
    using _ = this.claims.claim([...new Set([volume, baseName(copy)])]);
    const details = await askForDetails(copy, this.deps, signal);
    store.view((tx) => {
      if (!isOldCopy(tx, copy)) throw refusal('it is not an old copy');
      const { keepReason, warning } = describeOldCopy(tx, copy, volumes, details);
      if (keepReason !== '') throw refusal(keepReason);
      if (warning !== '' && warning !== acceptedWarning) throw refusal(warning);
    });
    await new RemoteVolume(volume, nodeId, this.deps, signal).ask({ case: 'remove', value: true });
    log.info({ volume, 'node.id': nodeId }, 'deleted an old copy');
  }

  async #askAllNodes(timeoutMs: number, signal: AbortSignal) {
    const { store, clock } = this.deps;
    const volumes: VolumeInstance[] = [];
    const failures: { readonly nodeId: string; readonly reason: string }[] = [];
    const ask = async (nodeId: string): Promise<void> => {
      try {
        const answer = await within(clock, timeoutMs, signal, (limited) => askNodes([nodeId], this.deps, limited));
        for (const named of answer.byName.values()) volumes.push(...named);
        for (const reason of answer.failures.values()) failures.push({ nodeId, reason });
      } catch (error) {
        if (signal.aborted || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
        failures.push({ nodeId, reason: 'it has not answered' });
      }
    };
    await Promise.all(store.view((tx) => tx.find('node', by.all())).map(({ id }) => ask(id)));
    return { volumes, failures: failures.sort((a, b) => compareTexts(a.nodeId, b.nodeId)) };
  }
}
