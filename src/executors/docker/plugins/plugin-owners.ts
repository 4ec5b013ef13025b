import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SetMap } from '../../../base/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';

/**
 * Records which plugins of the engine belong to which service. The engine cannot store that, so there is an empty file
 * for each: plugins outlive this process. All tasks of a service share one plugin.
 */
export class PluginOwners {
  readonly #dir: string;
  readonly #tasks = new SetMap<string, string>();

  /** @param dir for this object only; created when needed. */
  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Whether the plugin with this name belongs to the service. */
  has(serviceId: string, name: string): boolean {
    return existsSync(this.#path(serviceId, name));
  }

  async add(serviceId: string, name: string): Promise<void> {
    await makeDirectories(this.#dir, 0o700);
    await writeFile(this.#path(serviceId, name), '');
  }

  async delete(serviceId: string, name: string): Promise<void> {
    await rm(this.#path(serviceId, name), { force: true });
  }

  /** Adds a task to the users of the plugin. */
  join(serviceId: string, name: string, taskId: string): void {
    this.#tasks.add(this.#path(serviceId, name), taskId);
  }

  /** Removes a task from the users of the plugin. Returns whether it was the last one. */
  leave(serviceId: string, name: string, taskId: string): boolean {
    const path = this.#path(serviceId, name);
    this.#tasks.delete(path, taskId);
    return !this.#tasks.has(path);
  }

  #path(serviceId: string, name: string): string {
    return join(this.#dir, createHash('sha256').update(`${serviceId} ${name}`).digest('hex'));
  }
}
