import { existsSync, mkdirSync } from 'node:fs';

import { Code, OneAtATime, SwarmError } from '../../../src/base/index.js';
import type { Engine } from '../../../src/executors/docker/engine/engine.js';

/** As much of an engine as the preparation of folders needs. Its volumes are real directories, and all images run as root. */
export class DiskNode {
  readonly #labels = new Map<string, object>();

  readonly engine = {
    clock: { nowMs: () => Date.now() },
    folderTurns: new OneAtATime(),
    info: async () => ({}),
    localPath: async (path: string) => path,
    find: async (path: string) => (path.startsWith('/images/') ? {} : this.#inspect(path.slice('/volumes/'.length))),
    call: async ({ path, body }: { readonly path: string; readonly body: { Name: string; Labels: object } }) => {
      if (path === '/containers/json') return [];
      if (path !== '/volumes/create') throw new SwarmError(Code.UNIMPLEMENTED, path);
      this.create(body.Name, body.Labels);
      return this.#inspect(body.Name);
    },
  } as unknown as Engine;

  constructor(
    readonly id: string,
    private readonly directory: string,
  ) {}

  pathOf(volume: string): string {
    return `${this.directory}/${this.id}/${volume}/_data`;
  }

  create(volume: string, labels: object): void {
    mkdirSync(this.pathOf(volume), { recursive: true });
    this.#labels.set(volume, labels);
  }

  #inspect(volume: string): object | undefined {
    const Mountpoint = this.pathOf(volume);
    return existsSync(Mountpoint) ? { Driver: 'local', Mountpoint, Labels: this.#labels.get(volume) } : undefined;
  }
}
