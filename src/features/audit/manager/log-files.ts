import type { Disk, DiskFile } from '../../../base/index.js';

const FILES = 10;
const FILE_BYTES_MAX = 10 * 2 ** 20;
const NEWLINE = 0x0a;

/** Newest first. */
export function logPaths(stateDir: string): readonly string[] {
  return Array.from({ length: FILES }, (_, age) => pathOf(stateDir, age));
}

function pathOf(stateDir: string, age: number): string {
  return `${stateDir}/audit.log${age === 0 ? '' : `.${age}`}`;
}

/** Appends to the newest file, and drops the oldest when that is full. One call at a time. */
export class LogFiles {
  readonly #stateDir: string;
  readonly #disk: Disk;
  #file: DiskFile | undefined;
  #size = 0;
  #isNew = false;

  constructor(stateDir: string, disk: Disk) {
    this.#stateDir = stateDir;
    this.#disk = disk;
  }

  async append(lines: string): Promise<void> {
    const bytes = Buffer.from(lines);
    try {
      let file = this.#file ?? (await this.#open());
      if (this.#size + bytes.length > FILE_BYTES_MAX) file = await this.#rotate();
      await file.write(this.#size, [bytes]);
      this.#size += bytes.length;
    } catch (error) {
      await this.close().catch(() => undefined);
      throw error;
    }
  }

  /** Makes the lines durable. The next line opens the file again, so an operator may move it away. */
  async close(): Promise<void> {
    const file = this.#file;
    if (file === undefined) return;
    this.#file = undefined;
    try {
      await file.sync();
    } finally {
      await file.close();
    }
    if (this.#isNew) await this.#disk.syncDirectory(this.#stateDir);
  }

  async #open(): Promise<DiskFile> {
    const file = await this.#disk.open(pathOf(this.#stateDir, 0), { create: true, mode: 0o600 });
    this.#file = file;
    this.#size = await file.size();
    this.#isNew = this.#size === 0;
    const isTorn = !this.#isNew && (await file.read(this.#size - 1, 1))[0] !== NEWLINE;
    if (isTorn) await file.write(this.#size++, [Uint8Array.of(NEWLINE)]);
    return file;
  }

  async #rotate(): Promise<DiskFile> {
    await this.close();
    for (let age = FILES - 1; age > 0; age--) {
      const newer = pathOf(this.#stateDir, age - 1);
      if (await this.#disk.exists(newer)) await this.#disk.rename(newer, pathOf(this.#stateDir, age));
    }
    return this.#open();
  }
}
