import {
  containerOfSpec,
  Mount_Type,
  nameOf,
  NAMESPACE_LABEL,
  stackOf,
  type DataRecord,
  type Mount,
  type Service,
} from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  COPY_LABEL,
  dataRecord,
  DIRECTORY_LABEL,
  earlierNodesOf,
  homeCopy,
  isExternal,
  slotOfVolume,
  volumePattern,
  volumeStorage,
  withServiceValues,
  type VolumeInstance,
} from '../model/index.js';

/**
 * A volume, with its instances on the nodes. They include the leftovers that restores and moves have created beside it.
 */
export interface FoundVolume {
  readonly name: string;
  readonly instances: readonly VolumeInstance[];
}

/**
 * Why a volume must stay when the stack is removed together with its volumes. The result is empty if the volume may be
 * deleted, and undefined if it has nothing to do with the stack.
 */
export function keepReason(
  tx: ReadTransaction,
  stack: string,
  services: readonly Service[],
  found: FoundVolume,
): string | undefined {
  const { name, instances } = found;
  const isCreator = creatorsOf(found).includes(stack);
  const mounts = services.flatMap((service) => mountsOf(service, name, isCreator));
  const isKnown = mounts.length > 0 || dataRecord(tx, name)?.stack === stack;
  if (!isKnown && !isCreator) return undefined;
  if (mounts.some(isExternal)) return 'it is external';
  const obstacle = obstacleTo(tx, stack, found);
  if (obstacle !== undefined) return obstacle;
  const drivers = mounts.map(({ volumeOptions }) => volumeOptions?.driverConfig);
  const hasOptions = drivers.some((driver) => volumeStorage(driver?.name, driver?.options) !== 'plain');
  if (hasOptions) return 'it has a driver or driver options';
  if (isKnown || instances.every(({ labels }) => COPY_LABEL in labels)) return '';
  return 'no service of the stack mounts it, so it may have been external; to delete it, run docker volume rm there';
}

/**
 * Why the volume must not be deleted with the stack; undefined if there is no reason. Unlike {@link keepReason}, it
 * does not need the stack's services, so it can be called again after they are removed.
 */
export function obstacleTo(tx: ReadTransaction, stack: string, found: FoundVolume): string | undefined {
  const { name, instances } = found;
  const record = dataRecord(tx, name);
  const names = [...new Set([name, ...instances.map((one) => one.name)])];
  const others = tx
    .find('service', by.all())
    .filter((service) => isDeclared(service) && stackOf(service.spec) !== stack);
  const userBy = (key: 'spec' | 'previousSpec') =>
    others.find((service) =>
      names.some((one) => mountsOf({ id: service.id, spec: service[key] }, one, true).length > 0),
    );
  const user = userBy('spec');
  const formerUser = userBy('previousSpec');
  if (user !== undefined) return `service ${nameOf(user)} uses it`;
  if (formerUser !== undefined) return `service ${nameOf(formerUser)} needs it for a rollback`;
  if (record?.externalIn.includes(stack) === true) return 'it is external';
  const owner = [record?.stack, ...creatorsOf(found)].find((other) => other && other !== stack);
  if (owner !== undefined) return `it belongs to stack ${owner}`;
  const [borrower] = record?.externalIn ?? [];
  if (borrower !== undefined) return `stack ${borrower} has used it as an external volume`;
  // The folder has the current files even if its volume was removed, and only the record still knows that.
  if (record !== undefined && homeCopy(record)?.directory) return 'it is a folder of the host';
  const withDriver = instances.find((one) => one.hasDriver && !isFormerFolder(one, record));
  if (withDriver === undefined) return undefined;
  return DIRECTORY_LABEL in withDriver.labels ? 'it is a folder of the host' : 'it has a driver or driver options';
}

/** Whether the volume is bound to a host's folder whose data have moved on. Removing it deletes no files. */
export function isFormerFolder(
  { hasDriver, directory, nodeId }: VolumeInstance,
  record: DataRecord | undefined,
): boolean {
  return hasDriver && directory !== '' && record !== undefined && earlierNodesOf(record).includes(nodeId);
}

/**
 * The stacks whose tasks have created the volume on some node. The volume's stack label tells that, because an engine
 * gives a volume the labels of the mount that creates it.
 */
function creatorsOf({ name, instances }: FoundVolume): readonly (string | undefined)[] {
  return instances.filter((one) => one.name === name).map(({ labels }) => labels[NAMESPACE_LABEL]);
}

/**
 * The mounts by which the service may use the volume.
 * @param matchesAnyTemplate whether a template such as `{{.Node.ID}}` matches any text in the volume's name.
 */
function mountsOf(
  { id, spec }: Pick<Service, 'id' | 'spec'>,
  volume: string,
  matchesAnyTemplate: boolean,
): readonly Mount[] {
  return (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type, source }) => {
    if (type !== Mount_Type.VOLUME) return false;
    if (!source.includes('{{')) return source === volume;
    // The slot of a global task expands to its node's id.
    const pattern = spec?.mode.case?.startsWith('global') ? undefined : volumePattern(source, id, spec?.annotations);
    if (pattern !== undefined) return slotOfVolume(pattern, volume) !== undefined;
    const [start = '', end] = withServiceValues(source, id, spec?.annotations).split(/\{\{.*\}\}/s);
    if (end === undefined) return start === volume;
    return matchesAnyTemplate && volume.startsWith(start) && volume.endsWith(end);
  });
}
