import { invalid, makeDurableDirectory, OneAtATime, type Disk } from '../../base/index.js';

/** Enough for a process id or a URL. All handles stay in memory. */
const HANDLE_LENGTH_MAX = 4_096;

/** Where an executor keeps a text for each task. */
export interface Handles {
  get(taskId: string): string | undefined;
  set(taskId: string, handle: string): Promise<unknown>;
}

/** @throws SwarmError InvalidArgument for what is no handle. JavaScript checks no types. */
export function checkHandle(handle: unknown): void {
  if (typeof handle === 'string' && handle.length <= HANDLE_LENGTH_MAX) return;
  throw invalid(`saveHandle: a handle must be a text of at most ${HANDLE_LENGTH_MAX} characters`);
}

/** One file for each task. A handle may be a key, so only the owner can read it. */
export class HandleFiles implements Handles {
  readonly #handles = new Map<string, string>();
  readonly #writes = new OneAtATime();
  #isLoaded = false;

  constructor(
    private readonly directory: string,
    private readonly disk: Disk,
  ) {}

  /** Reads what earlier runs have stored, once. */
  async load(): Promise<void> {
    if (this.#isLoaded) return;
    const files = (await this.disk.exists(this.directory)) ? await this.disk.list(this.directory) : [];
    for (const { name } of files) {
      const path = `${this.directory}/${name}`;
      if (name.endsWith('.tmp')) await this.disk.remove(path);
      else this.#handles.set(decodeURIComponent(name), new TextDecoder().decode(await this.disk.readFile(path)));
    }
    this.#isLoaded = true;
  }

  get(taskId: string): string | undefined {
    return this.#handles.get(taskId);
  }

  set(taskId: string, handle: string): Promise<void> {
    this.#handles.set(taskId, handle);
    return this.#writes.run(async () => {
      await makeDurableDirectory(this.disk, this.directory, 0o700);
      await this.disk.writeFileAtomic(this.#pathOf(taskId), new TextEncoder().encode(handle), 0o600);
    });
  }

  async delete(taskId: string): Promise<void> {
    if (this.#handles.delete(taskId)) await this.#writes.run(() => this.disk.remove(this.#pathOf(taskId)));
  }

  #pathOf(taskId: string): string {
    return `${this.directory}/${encodeURIComponent(taskId)}`;
  }
}
