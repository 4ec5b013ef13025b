import { makeDurableDirectory, type Disk } from '../base/index.js';

type MarkName =
  /** From a peer's entry into a swarm until its program is given the node. */
  | 'forming'
  /** From a start with `forceNewCluster` until one without: see `forced-start.ts`. */
  | 'forced';

/** An empty file in the node's directory. */
export class Mark {
  readonly path: string;
  readonly #disk: Disk;

  constructor(
    private readonly directory: string,
    name: MarkName,
    deps: { readonly disk: Disk },
  ) {
    this.path = `${directory}/${name}`;
    this.#disk = deps.disk;
  }

  isSet(): Promise<boolean> {
    return this.#disk.exists(this.path);
  }

  async set(): Promise<void> {
    await makeDurableDirectory(this.#disk, this.directory, 0o700);
    await this.#disk.writeFileAtomic(this.path, new Uint8Array(), 0o600);
  }

  async clear(): Promise<void> {
    if (!(await this.isSet())) return;
    await this.#disk.remove(this.path);
    await this.#disk.syncDirectory(this.directory);
  }
}
