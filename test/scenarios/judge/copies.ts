import type { SimExecutor } from '../../../src/sim/index.js';

/** A place that holds files: a volume, a directory of a host, or a container. */
export interface Copy {
  /** As a `DataLoss` names it. */
  readonly name: string;
  readonly node: string;
  /** A volume and the directory to which it is bound have the same list. */
  readonly files: readonly string[];
}

/** All places on a simulated host, whether it is up, down or out of the swarm. */
export function copiesOn(node: string, { localVolumes, compose }: SimExecutor): readonly Copy[] {
  const containers = [...(compose?.containers.values() ?? [])];
  return [
    ...[...localVolumes.volumes].map(([name, { files }]) => ({ name, node, files })),
    ...[...localVolumes.directories].map(([name, files]) => ({ name, node, files })),
    ...containers.map(({ name, files, log }) => ({ name, node, files: [...files, ...log] })),
  ];
}

export function placeOf({ name, node }: Pick<Copy, 'name' | 'node'>): string {
  return `${name} on ${node}`;
}
