import {
  containerLabelsOf,
  containerOfSpec,
  create,
  Mount_Type,
  Mount_VolumeOptionsSchema,
  nameOf,
  NAMESPACE_LABEL,
  serviceNetworks,
  stackOf,
  type Mount,
  type Preview,
  type ServiceSpec,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { networkModeOf } from '../../../specs/groups.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { isTimeZoneFile } from '../../../specs/time-zone-files.js';
import { rightsNeeds } from '../../../specs/needs.js';
import type { ReadTransaction } from '../../../store/index.js';
import { withContainer } from '../../backups/model/restic-task.js';
import { dataRecord, volumeStorage } from '../../data/model/index.js';
import { hostsOf, isProxyNetwork, storedSettings } from '../../proxy/model/index.js';
import { isLeftOutLabel, previewHost } from './limits.js';
import { isPreview, prefixOf, previewNamed } from './records.js';

/** Docker's default capabilities. Projects often drop all, and add some of these back. Source: Docker Engine. */
const DEFAULT_CAPABILITY =
  /^(CAP_)?(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|NET_RAW|SETFCAP|SETGID|SETPCAP|SETUID|SYS_CHROOT)$/i;

/** An object that a service uses, with the stack that it belongs to. */
interface Use {
  readonly what: string;
  readonly stack: string | undefined;
}

/**
 * Labels the containers of a preview, and the volumes that they create. An engine does not label an existing volume.
 */
export function withPreviewMarks(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  const preview = previewOf(tx, spec);
  const container = containerOfSpec(spec.task);
  if (preview === undefined || container === undefined || spec.task === undefined) return spec;
  const mark = { [PREVIEW_LABEL]: 'true' };
  const mounts = container.mounts.map((mount) => {
    if (mount.type !== Mount_Type.VOLUME || prefixOf(mount.source) === undefined) return mount;
    const options = mount.volumeOptions ?? create(Mount_VolumeOptionsSchema);
    const labels = { ...options.labels, [NAMESPACE_LABEL]: preview.stack, ...mark };
    return { ...mount, volumeOptions: { ...options, labels } };
  });
  return { ...spec, task: withContainer(spec.task, { labels: { ...container.labels, ...mark }, mounts }) };
}

/**
 * Refuses a preview's service that uses anything outside the preview, and any other service that depends on a preview.
 */
export function checkPreviews(tx: ReadTransaction, spec: ServiceSpec): void {
  const preview = previewOf(tx, spec);
  if (preview === undefined) {
    const used = usesOf(tx, spec).find(({ stack }) => isPreview(tx, stack));
    if (used === undefined) return;
    throw refusal(`${used.what} is deleted when the preview ${used.stack} expires: use another`);
  }
  const { stack, isRemoving } = preview;
  if (isRemoving) throw refusal(`the preview ${stack} is being removed: deploy it again with --preview`);
  const owner = stackOf(spec) ?? prefixOf(oneOffOf(spec.annotations) ?? '');
  if (owner !== stack || prefixOf(nameOf({ spec })) !== stack)
    throw refusal(`the services of the preview ${stack}, and no others, have names that begin with ${stack}_`);
  const [excess] = excessesOf(tx, spec, stack);
  if (excess !== undefined) throw refusal(`a preview cannot have ${excess}: leave that out of ${stack}`);
}

function previewOf(tx: ReadTransaction, spec: ServiceSpec): Preview | undefined {
  return previewNamed(tx, prefixOf(nameOf({ spec }))) ?? previewNamed(tx, stackOf(spec));
}

function* excessesOf(tx: ReadTransaction, spec: ServiceSpec, stack: string): Generator<string> {
  const container = containerOfSpec(spec.task);
  if (container === undefined) return yield 'a service without containers';
  if (spec.endpoint?.ports.length) yield 'published ports';
  if (serviceNetworks(spec).length === 0 && networkModeOf(spec.task) === undefined)
    yield "a service without a network, which would join the engine's bridge";
  if (rightsNeeds(spec.task).length > 0) yield 'devices, GPUs or privileges';
  for (const name of container.capabilityAdd) if (!DEFAULT_CAPABILITY.test(name)) yield `the capability ${name}`;
  for (const label of Object.keys({ ...spec.annotations?.labels, ...containerLabelsOf(spec.task) }))
    if (isLeftOutLabel(label)) yield `the label ${label}`;
  for (const mount of container.mounts)
    if (isOutside(mount)) yield `a host path or a volume with a driver, as at ${mount.target}`;
  for (const use of usesOf(tx, spec)) if (use.stack !== stack) yield `${use.what}, which is not its own`;
  for (const { name } of hostsOf(spec))
    if (previewHost(name, stack) !== name) yield `the host name ${name}, but only one like ${previewHost(name, stack)}`;
}

function isOutside({ type, source, readonly, volumeOptions }: Mount): boolean {
  if (type === Mount_Type.BIND) return !readonly || !isTimeZoneFile(source);
  if (type !== Mount_Type.VOLUME) return type !== Mount_Type.TMPFS;
  return volumeStorage(volumeOptions?.driverConfig?.name, volumeOptions?.driverConfig?.options) !== 'plain';
}

function usesOf(tx: ReadTransaction, spec: ServiceSpec): readonly Use[] {
  const { mounts = [], secrets = [], configs = [] } = containerOfSpec(spec.task) ?? {};
  const stored = (table: 'network' | 'secret' | 'config', id: string): readonly Use[] => {
    const object = tx.get(table, id);
    return object === undefined ? [] : [{ what: `the ${table} ${nameOf(object)}`, stack: stackOf(object.spec) }];
  };
  const volumes = mounts.flatMap(({ type, source }) => (type === Mount_Type.VOLUME && source !== '' ? source : []));
  const mode = networkModeOf(spec.task);
  return [
    ...volumes.map((name) => ({
      what: `the volume ${name}`,
      stack: isAnonymousName(name) ? dataRecord(tx, name)?.keptFor?.stack : prefixOf(name),
    })),
    ...serviceNetworks(spec).flatMap(({ target }) =>
      isProxyNetwork(storedSettings(tx), target) ? [] : stored('network', target),
    ),
    ...secrets.flatMap(({ secretId }) => stored('secret', secretId)),
    ...configs.flatMap(({ configId }) => stored('config', configId)),
    ...(mode?.kind === 'sidecar' ? [{ what: `the network of ${mode.owner}`, stack: prefixOf(mode.owner) }] : []),
  ];
}
