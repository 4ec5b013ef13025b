import {
  containerOfSpec,
  create,
  createdMs,
  Mount_Type,
  nameOf,
  NAMESPACE_LABEL,
  stackOf,
  VolumeUseSchema,
  type DataRecord,
  type Mount,
  type Service,
  type VolumeUse,
} from '../../../api/index.js';
import { compareTexts, refusal } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataRecord } from './data-records.js';
import { databaseIn } from './database-mounts.js';
import { cleanPath, databaseOf } from './databases.js';
import { declinesToKeep } from './kept-volumes.js';
import { cachedForSpec, lookUpByVolume, volumeInSlot, volumePattern, volumePatterns } from './local-volumes.js';
import { sharesData } from './servers.js';
import { asksForRecord } from './staying-volumes.js';
import { usersOfVolume, type VolumeUsers } from './volume-users.js';

const RENAME_GUIDE = 'docs/deploy/volumes.md#rename-a-service-or-a-stack';

type Declared = Pick<Service, 'id' | 'spec'>;

/** A volume that belongs to one stack, and that a service of another stack declares as its own. */
export interface ForeignVolume {
  readonly volume: string;
  /** The stack that owns the volume. */
  readonly owner: string;
  /** The other stack, whose service declares the volume. */
  readonly stack: string;
  /**
   * Whether the other stack looks like a second deployment of the owner's project: the owner has or had a service of
   * the same name that mounts the volume at the same path.
   */
  readonly isCopy: boolean;
  readonly hasDatabase: boolean;
}

/**
 * Refuses a service that mounts a volume of another stack, if both stacks are deployments of the same project. A stack
 * that already mounts the volume is not refused.
 * @param before the services of the service's stack before the change. Pass them if the store already has the change.
 */
export function checkVolumeOwners(tx: ReadTransaction, service: Declared, before?: readonly Service[]): void {
  for (const [foreign, users] of foreignVolumes(tx, service)) {
    if (!foreign.isCopy) continue;
    const { volume, stack, owner } = foreign;
    const record = dataRecord(tx, volume);
    const isExistingCopy = (other: Service): boolean =>
      stackOf(other.spec) === stack && asForeign(other, volume, record, users)?.isCopy === true;
    if ((before ?? users.of(volume)).some(isExistingCopy)) continue;
    throw refusal(
      `volume ${volume} belongs to stack ${owner}, and ${stack} is a second copy of that project: ` +
        `${ownVolumeAdvice(foreign)}. A stack that is only renamed keeps its volumes: see ${RENAME_GUIDE}`,
    );
  }
}

/** A warning for each volume of the service that another stack owns and uses. */
export function ownerWarnings(tx: ReadTransaction, service: Declared): readonly string[] {
  return foreignVolumes(tx, service)
    .filter(([foreign, users]) => isUsedByOwner(foreign, users))
    .map(([one]) => `volume ${one.volume} belongs to stack ${one.owner}, which uses it too: ${ownVolumeAdvice(one)}`);
}

/**
 * The services that use the volume beside its owner, and whose stack is a second deployment of the owner's project.
 * They exist only if a leader with stock Docker has accepted them.
 */
export function copiesOn(record: DataRecord, users: VolumeUsers): readonly (readonly [Service, ForeignVolume])[] {
  const others = users.declaring(record.volume).filter(({ spec }) => stackOf(spec) !== record.stack);
  return others.flatMap((service) => {
    const foreign = asForeign(service, record.volume, record, users);
    return foreign?.isCopy === true && isUsedByOwner(foreign, users) ? [[service, foreign] as const] : [];
  });
}

/**
 * The advice to give the second stack its own volume. It asks for a separate Compose file, because both stacks are
 * often deployed from the same file. A new volume name in that file would give the owner an empty volume too.
 */
export function ownVolumeAdvice({ volume, owner, stack, hasDatabase }: ForeignVolume): string {
  const prefix = [`${owner}_`, `${stack}_`].find((one) => volume.startsWith(one)) ?? '';
  const usual = `${stack}_${volume.slice(prefix.length)}`;
  const name = usual === volume ? `${usual}-copy` : usual;
  const own = `give ${stack} its own volume, with "name: ${name}" in a Compose file that ${owner} does not use`;
  return hasDatabase ? own : `${own}; or, if both are meant to have the same files, declare it "external: true" there`;
}

/**
 * The stack that owns a volume. That is the stack in the volume's record, as long as that stack exists. Otherwise it is
 * one of the stacks that declare the volume: the stack after which the volume is named, or else the oldest.
 */
export function ownerOf(volume: string, record: DataRecord | undefined, users: VolumeUsers): string | undefined {
  if (record !== undefined && record.stack !== '' && users.hasStack(record.stack)) return record.stack;
  const services = users.declaring(volume);
  // A volume without a record has an owner only if it is about to get a record. Otherwise each node has its own volume
  // of this name.
  if (record === undefined && !services.some((service) => asksForRecord(service, volume))) return undefined;
  const [first] = services
    .filter((service) => ownPaths(service, volume).length > 0)
    .map((service) => ({ stack: stackOf(service.spec) ?? '', sinceMs: createdMs(service) }))
    .map((one) => ({ ...one, prefixLength: volume.startsWith(`${one.stack}_`) ? one.stack.length : 0 }))
    .sort((a, b) => b.prefixLength - a.prefixLength || a.sinceMs - b.sinceMs || compareTexts(a.stack, b.stack));
  return first?.stack;
}

/**
 * The stacks that declare the volume as external. A stack that no longer mounts the volume stays in the result if the
 * record lists it.
 * @param services the services that mount the volume.
 */
export function externalStacks({ volume, externalIn }: DataRecord, services: readonly Service[]): string[] {
  const gone = externalIn.filter((stack) => !services.some(({ spec }) => stackOf(spec) === stack));
  const current = services.flatMap((service) =>
    mountsOf(service, volume).some(isExternal) ? (stackOf(service.spec) ?? []) : [],
  );
  return [...new Set([...gone, ...current])];
}

/** Describes how the service mounts the volume, for the record's field `uses`. There is one entry for each path. */
export function usesOf(service: Declared, volume: string): readonly VolumeUse[] {
  return mountsOf(service, volume).map(({ target }) =>
    create(VolumeUseSchema, { ...userOf(service), target: cleanPath(target) }),
  );
}

/** The fields that identify the service in an entry of a record's `uses`. */
export function userOf(service: Declared): Pick<VolumeUse, 'service' | 'stack' | 'image'> {
  const image = withoutTag(containerOfSpec(service.spec?.task)?.image ?? '');
  return { service: nameOf(service), stack: stackOf(service.spec) ?? '', image };
}

export function withoutTag(image: string): string {
  return image.replace(/(:[^/@]*)?(@.*)?$/, '');
}

/**
 * The service's volumes that belong to other stacks. To save time, it looks at other services only for a volume whose
 * record does not name the service's own stack.
 */
function foreignVolumes(tx: ReadTransaction, service: Declared): readonly (readonly [ForeignVolume, VolumeUsers])[] {
  const stack = stackOf(service.spec);
  if (stack === undefined || !isDeclared(service)) return [];
  return [...new Set(volumePatterns(service))].flatMap((pattern) => {
    const volume = volumeInSlot(pattern, 1n);
    const record = dataRecord(tx, volume);
    if (record?.stack === stack) return [];
    const users = usersOfVolume(tx, volume, record?.stack);
    const foreign = asForeign(service, volume, record, users);
    return foreign === undefined ? [] : [[foreign, users] as const];
  });
}

function asForeign(
  service: Declared,
  volume: string,
  record: DataRecord | undefined,
  users: VolumeUsers,
): ForeignVolume | undefined {
  const stack = stackOf(service.spec);
  const paths = ownPaths(service, volume);
  if (stack === undefined || paths.length === 0 || sharesData(service.spec?.annotations)) return undefined;
  const owner = ownerOf(volume, record, users);
  if (owner === undefined || owner === stack) return undefined;
  const ofOwner = users.declaring(volume).filter(({ spec }) => stackOf(spec) === owner);
  const name = nameOf(service);
  const shortName = name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
  const nameInOwner = `${owner}_${shortName}`;
  if (ofOwner.some((one) => nameOf(one) === nameInOwner && sharesData(one.spec?.annotations))) return undefined;
  const uses = [...(record?.uses ?? []), ...ofOwner.flatMap((one) => usesOf(one, volume))];
  const database = (record && databaseOf(record)) ?? databaseIn(service, volume);
  return {
    volume,
    owner,
    stack,
    isCopy: uses.some((use) => use.stack === owner && use.service === nameInOwner && paths.includes(use.target)),
    hasDatabase: database !== undefined || uses.some(({ serverDirectory }) => serverDirectory !== ''),
  };
}

function isUsedByOwner({ volume, owner }: ForeignVolume, users: VolumeUsers): boolean {
  return users.declaring(volume).some(({ spec }) => stackOf(spec) === owner);
}

/** The paths at which a service of a stack mounts the volume as its stack's own. External mounts are left out. */
function ownPaths(service: Declared, volume: string): readonly string[] {
  if (stackOf(service.spec) === undefined) return [];
  return mountsOf(service, volume).flatMap((mount) => (isExternal(mount) ? [] : cleanPath(mount.target)));
}

/**
 * Whether a stack declares the mount's volume as external. `docker stack deploy` gives the mount of every named volume
 * `volumeOptions`, and puts the stack's label there unless the volume is external. A mount from the flags of
 * `docker service update` has no `volumeOptions`, and does not count as external.
 */
export function isExternal({ volumeOptions }: Mount): boolean {
  return volumeOptions !== undefined && volumeOptions.labels[NAMESPACE_LABEL] === undefined;
}

/** Whether replicas of a stack need the volume to exist, because their file says `external: true`. */
export function needsExisting(service: Declared, volume: string): boolean {
  const { spec } = service;
  if (stackOf(spec) === undefined || spec?.mode.case !== 'replicated') return false;
  return !declinesToKeep(spec.annotations?.labels) && mountsOf(service, volume).some(isExternal);
}

function mountsOf(service: Declared, volume: string): readonly Mount[] {
  return mountsIn(service)(volume);
}

const mountsIn = cachedForSpec(({ id, spec }) => {
  const volumes = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.VOLUME);
  return lookUpByVolume(volumes.map((mount) => [volumePattern(mount.source, id, spec?.annotations), mount] as const));
});
