import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';

import type { Invitation } from '../../src/embed/index.js';
import { Child } from '../harness/child.js';
import { NetworkNamespace } from '../harness/network-namespace.js';
import type { Command } from './sharer.js';

const SHARER = fileURLToPath(new URL('sharer.js', import.meta.url));

export const NAMES = ['a', 'b', 'c'];

export function ask<T>(sharer: Child, command: Command): Promise<T> {
  return sharer.ask<T>(command);
}

/** Processes with a directory and a network of their own, which end together. */
export class Processes implements AsyncDisposable {
  readonly directory = mkdtempSync(`${tmpdir()}/sharers-`);
  readonly all: Child[] = [];

  private constructor(private readonly namespace: NetworkNamespace) {}

  static async create(): Promise<Processes> {
    return new Processes(await NetworkNamespace.create());
  }

  async start(name: string, command: readonly [string, ...string[]] = [process.execPath, SHARER]): Promise<Child> {
    const child = await Child.start(name, command, {
      namespace: this.namespace,
      logPath: `${this.directory}/${name}.log`,
      isSilent: command[1] !== SHARER,
    });
    this.all.push(child);
    return child;
  }

  /** Three programs, each with a manager. The first one leads the others. */
  async startManagers(): Promise<Child[]> {
    const sharers = await Promise.all(NAMES.map((name) => this.start(name)));
    let join: Invitation | undefined;
    for (const sharer of sharers) {
      const invitation = await ask<Invitation>(sharer, {
        kind: 'start',
        stateDir: `${this.directory}/${sharer.name}`,
        join,
      });
      join ??= invitation;
    }
    return sharers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((child) => child.kill()));
    await this.namespace[Symbol.asyncDispose]();
    rmSync(this.directory, { recursive: true });
  }
}
