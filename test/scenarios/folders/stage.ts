import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** Contents by path in the project. */
export type Files = ReadonlyMap<string, string>;

/** A checkout. A service mounts `./PATH` at `/p/PATH`. The one that is named `tool` has the profile `tools`. */
export interface Project {
  readonly mounts: Readonly<Record<string, readonly string[]>>;
  readonly files: Files;
  readonly tracked: ReadonlySet<string>;
  readonly ignored?: ReadonlySet<string>;
  readonly modes?: ReadonlyMap<string, number>;
  /** Those of `x-swarmkit-folders`. */
  readonly settings?: object;
}

/** A swarm with one stack. Each step waits for its tasks, and throws if it fails. */
export interface Stage {
  readonly stack: string;
  /** Through a context, from a fresh directory. These three return all that was printed. */
  deploy(project: Project, flags?: readonly string[]): Promise<string>;
  rollBack(revision: number, flags?: readonly string[]): Promise<string>;
  swarmctl(args: readonly string[]): Promise<string>;
  revision(): Promise<number>;
  /** Kills the task of a service. */
  restart(service: string): Promise<void>;
  /** Moves all volumes to the other node. */
  move(): Promise<void>;
  /** What the service `web` sees, and writes. */
  read(): Promise<Files>;
  write(path: string, content: string): Promise<void>;
  /** With `swarmctl task cp`. */
  fetch(path: string): Promise<string>;
}

export function writeCheckout(directory: string, { files, modes }: Project): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(`${directory}/${path}`), { recursive: true });
    writeFileSync(`${directory}/${path}`, content);
    chmodSync(`${directory}/${path}`, modes?.get(path) ?? 0o644);
  }
}

/** As Compose prints it. */
export function composeFile(directory: string, { mounts, settings }: Project, keys: object) {
  const services = Object.entries(mounts).map(([name, own]) => {
    const volumes = own.map((mount) => {
      const [path, mode] = mount.split(':');
      const bind = { create_host_path: true };
      return { type: 'bind', source: `${directory}/${path}`, target: `/p/${path}`, read_only: mode === 'ro', bind };
    });
    return [name, { ...keys, volumes, ...(name === 'tool' && { profiles: ['tools'] }) }] as const;
  });
  return { services: Object.fromEntries(services), 'x-swarmkit-folders': settings };
}
