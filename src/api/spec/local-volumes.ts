import { DATA_LABEL } from '../labels.js';
import { Mount_Type, type Annotations, type Service, type ServiceSpec, type Task, type TaskSpec } from '../messages.js';

/** Stands for the slot in a volume pattern. */
const SLOT = '{{.Task.Slot}}';

const ACTION = /\{\{-?\s*(.*?)\s*-?\}\}/g;
const SERVICE_LABEL = /^(?:index\s+\.Service\.Labels\s+"([^"\\]*)"|\.Service\.Labels\.(\w+))$/;
const NONE: readonly string[] = [];

/** Whether the service asks that its tasks stay with their local volumes. */
export function staysWithData(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[DATA_LABEL]?.trim().toLowerCase() === 'stay';
}

/** Source: the local driver of Docker Engine. */
export function isVolumeName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.-]*$/.test(name);
}

/** The names, as written, of the mounted volumes whose files lie on the node: local ones without driver options. */
export function localVolumeSources(spec: TaskSpec | undefined): readonly string[] {
  if (spec?.runtime.case !== 'container' || spec.runtime.value.mounts.length === 0) return NONE;
  return spec.runtime.value.mounts.flatMap(({ type, source, volumeOptions }) => {
    const { name = '', options = {} } = volumeOptions?.driverConfig ?? {};
    const isLocal = (name === '' || name === 'local') && Object.keys(options).length === 0;
    return type === Mount_Type.VOLUME && source !== '' && isLocal ? [source] : [];
  });
}

/** A source with every template expanded but the slot. Undefined if it depends on more than service and slot. */
export function volumePattern(source: string, serviceId: string, service: Annotations | undefined): string | undefined {
  const pattern = source.replace(ACTION, (whole, action: string) => {
    if (action === '.Task.Slot') return SLOT;
    if (action === '.Service.ID') return serviceId;
    if (action === '.Service.Name') return service?.name ?? '';
    const label = SERVICE_LABEL.exec(action);
    return (label && service?.labels[label[1] ?? label[2] ?? '']) ?? whole;
  });
  return isVolumeName(volumeInSlot(pattern, 1n)) ? pattern : undefined;
}

export function volumePatterns({ id, spec }: Pick<Service, 'id' | 'spec'>): readonly string[] {
  return localVolumeSources(spec?.task).flatMap((source) => volumePattern(source, id, spec?.annotations) ?? []);
}

export function isPerSlot(sourceOrPattern: string): boolean {
  return sourceOrPattern.includes('.Task.Slot');
}

export function volumeInSlot(pattern: string, slot: bigint): string {
  return pattern.replaceAll(SLOT, `${slot}`);
}

/** The slot that mounts the volume by this pattern; undefined if none does. */
export function slotOfVolume(pattern: string, volume: string): bigint | 'all' | undefined {
  if (!isPerSlot(pattern)) return pattern === volume ? 'all' : undefined;
  const [start = '', ...rest] = pattern.split(SLOT);
  const digits = (volume.length - start.length - rest.join('').length) / rest.length;
  const slot = volume.slice(start.length, start.length + digits);
  return /^[1-9]\d*$/.test(slot) && volumeInSlot(pattern, BigInt(slot)) === volume ? BigInt(slot) : undefined;
}

export function mountsVolume(service: Pick<Service, 'id' | 'spec'>, volume: string): boolean {
  return volumePatterns(service).some((pattern) => slotOfVolume(pattern, volume) !== undefined);
}

/** The task's local volumes whose names are the same on every node. */
export function localVolumesOf({ spec, serviceId, serviceAnnotations, slot }: Task): readonly string[] {
  const sources = localVolumeSources(spec);
  if (sources.length === 0) return NONE;
  const names = sources.flatMap((source) => {
    const pattern = volumePattern(source, serviceId, serviceAnnotations);
    // Agents expand slot 0 to the node's id.
    return pattern === undefined || (slot === 0n && isPerSlot(pattern)) ? [] : volumeInSlot(pattern, slot);
  });
  return [...new Set(names)];
}
