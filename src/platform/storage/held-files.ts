import { fstatSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';

import { refusal } from '../../base/index.js';

/** A directory that has the files until it is disposed of. */
export interface LentFiles extends AsyncDisposable {
  readonly directory: string;
}

/**
 * Files of this program that it needs later. An installation replaces them while the program runs, so they stay open
 * until the process ends.
 */
export class HeldFiles {
  readonly #opened: ReadonlyMap<string, number>;

  constructor(
    private readonly directory: string,
    isHeld: (name: string) => boolean = () => true,
  ) {
    const names = readdirSync(directory).filter(isHeld);
    this.#opened = new Map(names.map((name) => [name, openSync(`${directory}/${name}`, 'r')]));
  }

  read(name: string): Buffer {
    const file = this.#opened.get(name);
    if (file === undefined) throw refusal(`${this.directory} had no file ${name}: install the program again`);
    const content = Buffer.alloc(fstatSync(file).size);
    return content.subarray(0, readSync(file, content, { position: 0 }));
  }

  /** For another process: their own directory, or copies in `spare` if they have been replaced. */
  async lend(spare: string): Promise<LentFiles> {
    const remove = (): Promise<void> => rm(spare, { recursive: true, force: true });
    if (this.#areInPlace()) return { directory: this.directory, [Symbol.asyncDispose]: remove };
    await mkdir(spare, { recursive: true, mode: 0o700 });
    for (const name of this.#opened.keys()) await writeFile(`${spare}/${name}`, this.read(name));
    return { directory: spare, [Symbol.asyncDispose]: remove };
  }

  #areInPlace(): boolean {
    return [...this.#opened].every(
      ([name, file]) => statSync(`${this.directory}/${name}`, { throwIfNoEntry: false })?.ino === fstatSync(file).ino,
    );
  }
}
