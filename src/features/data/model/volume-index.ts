// Indexes of the store by volume. A name is that of a volume, or a pattern with a volume for each slot.
import type { DataRecord, Resource } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { by, type By, type Index, type ReadTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn } from './data-record.js';
import { isPerSlot, slotOfVolume } from './local-volumes.js';

const RECORDS: Index<Resource> = {
  keys: (resource) => (resource.kind === DATA_KIND ? keysOfVolume(dataRecordIn(resource).volume) : undefined),
  same: (a, b) => a.annotations?.name === b.annotations?.name,
};

const KEPT_FOR: Index<Resource> = {
  keys: (resource) => (resource.kind === DATA_KIND ? dataRecordIn(resource).keptFor?.service : undefined),
  same: (a, b) => a.payload === b.payload,
};

const USED_BY: Index<Resource> = {
  keys: (resource) =>
    resource.kind === DATA_KIND
      ? [...new Set(dataRecordIn(resource).uses.flatMap(({ service, stack, image }) => [service, `${stack} ${image}`]))]
      : undefined,
  same: (a, b) => a.payload === b.payload,
};

/** The keys under which an index lists an object that has to do with this name. */
export function keysOfVolume(name: string): readonly string[] {
  return [`is ${ownKey(name)}`, ...widerKeys(name).map((key) => `in ${key}`)];
}

/** Searches an index of {@link keysOfVolume} for all names that may stand for the same volume as one of these. */
export function byVolumes(index: Index<never>, names: readonly string[]): By {
  const keys = names.flatMap((name) => [
    `in ${ownKey(name)}`,
    ...[ownKey(name), ...widerKeys(name)].map((key) => `is ${key}`),
  ]);
  return { kind: 'or', any: keys.map((key) => by.key(index, key)) };
}

/** The stored records of the volumes with these names. */
export function dataResourcesOf(tx: ReadTransaction, names: readonly string[]): readonly Resource[] {
  const [patterns, volumes] = [names.filter(isPerSlot), new Set(names)];
  const isMeant = ({ volume }: DataRecord): boolean =>
    volumes.has(volume) || patterns.some((pattern) => slotOfVolume(pattern, volume) !== undefined);
  return tx.find('resource', byVolumes(RECORDS, names)).filter((resource) => isMeant(dataRecordIn(resource)));
}

/** The records of the image's volumes that are kept for the service of this name, sorted by volume. */
export function recordsKeptFor(tx: ReadTransaction, service: string): readonly DataRecord[] {
  const records = tx.find('resource', by.key(KEPT_FOR, service)).map(dataRecordIn);
  return records.sort((a, b) => compareTexts(a.volume, b.volume));
}

/** The records whose uses list the service of this name, or one of its stack with this image. It may have been removed. */
export function recordsUsedBy(tx: ReadTransaction, service: string, stack = '', image?: string): readonly DataRecord[] {
  const keys = image === undefined ? [service] : [service, `${stack} ${image}`];
  const records = tx.find('resource', { kind: 'or', any: keys.map((key) => by.key(USED_BY, key)) }).map(dataRecordIn);
  return records.sort((a, b) => compareTexts(a.volume, b.volume));
}

/** A pattern counts up to its slot. */
function ownKey(name: string): string {
  return isPerSlot(name) ? `${name.slice(0, name.indexOf('{{'))}*` : name;
}

/** The keys of the patterns that may include this name: each digit may be the first of a slot. */
function widerKeys(name: string): readonly string[] {
  return [...ownKey(name).matchAll(/[1-9]/g)].map(({ index }) => `${name.slice(0, index)}*`);
}
