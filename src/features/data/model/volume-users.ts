import { nameOf, stackOf, type Service } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isPerSlot, mountsVolume, volumePatterns } from './local-volumes.js';

/** An index of the services that mount each local volume. Build it once to look up many volumes. */
export class VolumeUsers {
  readonly #byVolume = new Map<string, Service[]>();
  /** The services with a volume for each slot, by the part of the volume's name that comes before the slot. */
  readonly #byStem = new Map<string, Service[]>();
  readonly #byName = new Map<string, Service>();
  readonly #stacks = new Set<string | undefined>();

  constructor(services: readonly Service[]) {
    for (const service of services) {
      this.#byName.set(nameOf(service), service);
      if (isDeclared(service)) this.#stacks.add(stackOf(service.spec));
      for (const pattern of volumePatterns(service)) {
        if (isPerSlot(pattern)) add(this.#byStem, pattern.slice(0, pattern.indexOf('{{')), service);
        else add(this.#byVolume, pattern, service);
      }
    }
  }

  /** The services that mount the volume. */
  of(volume: string): readonly Service[] {
    const ofSlots = [...volume.matchAll(/[1-9]/g)]
      .flatMap(({ index }) => this.#byStem.get(volume.slice(0, index)) ?? [])
      .filter((service) => mountsVolume(service, volume));
    return [...new Set([...(this.#byVolume.get(volume) ?? []), ...ofSlots])];
  }

  /** The services that mount the volume, except runs of cron jobs and one-off commands. */
  declaring(volume: string): readonly Service[] {
    return this.of(volume).filter(isDeclared);
  }

  /** Finds a service by name, even one without volumes. */
  named(name: string): Service | undefined {
    return this.#byName.get(name);
  }

  hasStack(stack: string): boolean {
    return this.#stacks.has(stack);
  }
}

/** Builds the index of volumes from all services in the store. */
export function volumeUsers(tx: ReadTransaction): VolumeUsers {
  return new VolumeUsers(tx.find('service', by.all()));
}

/**
 * Builds a {@link VolumeUsers} that is cheaper than a full one, and can answer only two questions: which services mount
 * this volume, and whether `stack` exists. It reads all services only if `stack` no longer mounts the volume.
 */
export function usersOfVolume(tx: ReadTransaction, volume: string, stack = ''): VolumeUsers {
  const users = new VolumeUsers(tx.find('service', by.or(by.mountSource(volume), by.mountSource('{{'))));
  return stack === '' || users.hasStack(stack) ? users : volumeUsers(tx);
}

function add(lists: Map<string, Service[]>, key: string, service: Service): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [service]);
  else list.push(service);
}
