// A task whose volume has no record would start empty on any node. So before a service gets a volume that the swarm does
// not know, the leader asks the nodes whether they have it.
import { CopyStanding, create, DataRecordSchema, type DataRecord, type Service } from '../../../api/index.js';
import { argv, commandLine, refusal } from '../../../base/index.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { isScaledToZero, memberCount } from '../../../specs/members.js';
import { by, removeResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  allowsNode,
  asksForRecord,
  byLastUse,
  checkOf,
  dataRecord,
  dataResourceName,
  externalRecord,
  firstRecord,
  hasHistory,
  holdsLatestFiles,
  isAtRest,
  isLasting,
  isPlainService,
  putDataRecord,
  putSpreadRecord,
  servicesOf,
  staysWithData,
  staysWithVolume,
  storedRecord,
  tasksOfVolume,
  volumesOfService,
  withOtherFiles,
  withReplicasOn,
  type KnownCopy,
  type VolumeInstance,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import { QUICK_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import type { ExternalVolumes } from './external-volumes.js';

/** A service before and after a requested change. */
interface Growth {
  /** Undefined for a new service. */
  readonly before: Service | undefined;
  readonly after: Service;
}

export class ExistingVolumes {
  constructor(
    private readonly deps: Pick<DataDeps, 'store' | 'random' | 'clock' | 'tunnels'>,
    private readonly copies: CopyFinder,
    private readonly external: ExternalVolumes,
  ) {}

  /**
   * Records which nodes have the volumes that the service is about to get. Call it before the change is stored.
   * @throws if several nodes have files in a volume of which the service needs one.
   */
  async record(growth: Growth, signal: AbortSignal): Promise<void> {
    const { store } = this.deps;
    await this.external.survey([growth.after], signal);
    const added = store.view((tx) => addedVolumes(tx, growth));
    await this.#forgetRemoved(growth.after, added, signal);
    const volumes = store.view((tx) => added.filter((volume) => isUnknown(tx, volume)));
    if (volumes.length === 0) return;
    const { copies } = await this.copies.find({ volumes }, QUICK_SEARCH, signal);
    // The tasks of another service decide the node of a volume that they use.
    const used = new Set(copies.flatMap(({ volume, standing }) => (standing === CopyStanding.CURRENT ? volume : [])));
    const unused = copies.filter((copy) => !used.has(copy.volume) && isOwnFiles(copy));
    const found = [...Map.groupBy(unused, ({ volume }) => volume)].map(
      ([volume, own]) => [volume, store.view((tx) => nodesToUse(tx, growth.after, volume, own))] as const,
    );
    if (found.length === 0) return;
    await store.batch((batch) => {
      for (const [volume, nodeIds] of found) batch.update((tx) => this.#note(tx, growth.after, volume, nodeIds));
    });
  }

  #note(tx: WriteTransaction, service: Service, volume: string, nodeIds: readonly string[]): void {
    const { random } = this.deps;
    const [nodeId = '', ...others] = nodeIds;
    if (storedRecord(tx, volume) !== undefined) return;
    if (others.length > 0) return putSpreadRecord(tx, random, withReplicasOn(firstRecord(tx, volume), nodeIds));
    const isUnlabelled = !staysWithData(service.spec);
    putDataRecord(tx, random, create(DataRecordSchema, { volume, nodeId, isUnlabelled }));
  }

  /**
   * Users of the `docker` command start afresh by removing the service and then its volume. They have never asked for a
   * record, so the new service does not wait for the files that they have deleted.
   */
  async #forgetRemoved(service: Service, volumes: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const unusedIn = (tx: ReadTransaction) => volumes.flatMap((volume) => unusedRecord(tx, volume) ?? []);
    const records = isPlainService(service.spec) ? store.view(unusedIn) : [];
    if (records.length === 0) return;
    const nodeIds = [...new Set(records.map(({ nodeId }) => nodeId))];
    const options = { timeoutMs: QUICK_SEARCH.listMs, names: volumes };
    const { byName, answeredNodeIds } = await askNodes(nodeIds, this.deps, signal, options);
    await store.batch((batch) => {
      for (const { volume, nodeId } of records.filter((one) => answeredNodeIds.has(one.nodeId))) {
        const instance = byName.get(volume)?.find((one) => one.nodeId === nodeId && one.name === volume);
        batch.update((tx) => {
          const record = unusedRecord(tx, volume);
          if (record?.nodeId !== nodeId || isRecordedVolume(record, instance)) return;
          // The new service mounts a kept volume only for as long as that has its record.
          const isNeeded = hasHistory(record) || record.keptFor !== undefined;
          if (instance === undefined && !isNeeded) removeResource(tx, dataResourceName(volume));
          else putDataRecord(tx, random, { ...withOtherFiles(record), isNew: true, check: undefined });
        });
      }
    });
  }
}

/** The volumes that the service stays with, and that its replicas have not mounted before the change. */
function addedVolumes(tx: ReadTransaction, { before, after }: Growth): readonly string[] {
  const volumesOf = (service: Service | undefined): readonly string[] =>
    service === undefined || memberCount(service) === 0 || isScaledToZero(service)
      ? []
      : volumesOfService(service, tx.find('task', by.service(service.id)));
  const known = new Set(volumesOf(before));
  return [...new Set(volumesOf(after))].filter((volume) => !known.has(volume) && staysWithVolume(after, volume));
}

/** Whether neither a record nor a task tells where the volume is. */
function isUnknown(tx: ReadTransaction, volume: string): boolean {
  const record = storedRecord(tx, volume);
  if (externalRecord(tx, volume)?.isShared === true) return false;
  return record === undefined && byLastUse(tasksOfVolume(tx, volume)).length === 0;
}

/** A volume with a driver or options may have the same files on every node. */
function isOwnFiles(copy: KnownCopy): boolean {
  const { hasDriver = false, directory = '' } = copy.instance ?? {};
  return copy.isSeen && holdsLatestFiles(copy) && (!hasDriver || directory !== '');
}

/** The nodes of those copies that the service is to use. Its constraints choose among several. */
function nodesToUse(tx: ReadTransaction, service: Service, volume: string, copies: readonly KnownCopy[]): string[] {
  const allowed = copies.filter(({ nodeId }) => {
    const node = tx.get('node', nodeId);
    return node !== undefined && allowsNode(service, node);
  });
  const candidates = allowed.length > 0 ? allowed : copies;
  if (candidates.length === 1 || !asksForRecord(service, volume)) return candidates.map(({ nodeId }) => nodeId);
  const assign = commandLine(argv`swarmctl data assign ${volume} --node NODE`);
  const cache = staysWithData(service.spec) ? '' : `. If it is a cache, add the label ${DATA_KEEP_LABEL}=false`;
  throw refusal(
    `${candidates.map(({ hostname }) => hostname).join(' and ')} each have a volume ${volume}, with their own files: ` +
      `choose the one with your data, with ${assign}${cache}`,
  );
}

/** The record that the swarm has made by itself for services that are gone. */
function unusedRecord(tx: ReadTransaction, volume: string): DataRecord | undefined {
  const record = dataRecord(tx, volume);
  const isUnasked = record?.isUnlabelled === true || record?.keptFor !== undefined;
  return isUnasked && isAtRest(record) && !servicesOf(tx, [volume]).some(isLasting) ? record : undefined;
}

function isRecordedVolume(record: DataRecord, instance: VolumeInstance | undefined): boolean {
  const stampId = checkOf(record)?.stampId ?? '';
  return instance !== undefined && (stampId === '' || (instance.stampId ?? stampId) === stampId);
}
