import { nameOf, stackOf, type Service } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isPerSlot, mountsVolume, volumePatterns } from './local-volumes.js';

interface Indexes {
  readonly byVolume: Map<string, Service[]>;
  /** The services with a volume for each slot, by the part of the volume's name that comes before the slot. */
  readonly byStem: Map<string, Service[]>;
  readonly byName: Map<string, Service>;
  readonly stacks: Set<string | undefined>;
}

/** An index of the services that mount each local volume. Build it once to look up many volumes. */
export class VolumeUsers {
  #known: Indexes | undefined;

  /** @param onlyVolume the one volume that will be looked up, if that is known. */
  constructor(
    private readonly services: readonly Service[],
    private readonly onlyVolume?: string,
  ) {}

  /** Built at the first question, because many callers have none. */
  get #indexes(): Indexes {
    return (this.#known ??= indexesOf(this.services, this.onlyVolume));
  }

  /** The services that mount the volume. */
  of(volume: string): readonly Service[] {
    const ofSlots = [...volume.matchAll(/[1-9]/g)]
      .flatMap(({ index }) => this.#indexes.byStem.get(volume.slice(0, index)) ?? [])
      .filter((service) => mountsVolume(service, volume));
    return [...new Set([...(this.#indexes.byVolume.get(volume) ?? []), ...ofSlots])];
  }

  /** The services that mount the volume, except runs of cron jobs and one-off commands. */
  declaring(volume: string): readonly Service[] {
    return this.of(volume).filter(isDeclared);
  }

  /** Finds a service by name, even one without volumes. */
  named(name: string): Service | undefined {
    return this.#indexes.byName.get(name);
  }

  hasStack(stack: string): boolean {
    return this.#indexes.stacks.has(stack);
  }
}

/** Builds the index of volumes from all services in the store. */
export function volumeUsers(tx: ReadTransaction): VolumeUsers {
  return new VolumeUsers(tx.find('service', by.all()));
}

/**
 * Builds a {@link VolumeUsers} that is cheaper than a full one, and can answer only two questions: which services mount
 * this volume, and whether `stack` exists.
 */
export function usersOfVolume(tx: ReadTransaction, volume: string, stack = ''): VolumeUsers {
  const ofStack = stack === '' ? [] : [by.stack(stack)];
  return new VolumeUsers(tx.find('service', by.or(by.mountSource(volume), by.mountSource('{{'), ...ofStack)), volume);
}

function indexesOf(services: readonly Service[], onlyVolume: string | undefined): Indexes {
  const indexes: Indexes = { byVolume: new Map(), byStem: new Map(), byName: new Map(), stacks: new Set() };
  for (const service of services) {
    indexes.byName.set(nameOf(service), service);
    if (isDeclared(service)) indexes.stacks.add(stackOf(service.spec));
    const asked = onlyVolume === undefined ? undefined : [onlyVolume].filter((one) => mountsVolume(service, one));
    for (const pattern of asked ?? volumePatterns(service)) {
      if (isPerSlot(pattern)) add(indexes.byStem, pattern.slice(0, pattern.indexOf('{{')), service);
      else add(indexes.byVolume, pattern, service);
    }
  }
  return indexes;
}

function add(lists: Map<string, Service[]>, key: string, service: Service): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [service]);
  else list.push(service);
}
