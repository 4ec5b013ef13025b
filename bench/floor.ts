import { mkdtemp } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

import { Child } from './child.js';
import { wallClock } from './clock.js';
import { EngineClient } from './engine-client.js';
import { pause } from './manager.js';
import type { Surroundings } from './surroundings.js';

const PROGRAM = fileURLToPath(new URL('empty-server.js', import.meta.url));

const POLL_MS = 2;

/** A `keeper` also decodes, keeps and encrypts configs. */
export type FloorKind = 'floor' | 'keeper';

/** An empty server in Node.js, beside which no manager in Node.js can be faster or smaller. */
export class Floor implements AsyncDisposable {
  private constructor(
    readonly kind: FloorKind,
    readonly child: Child,
    readonly api: EngineClient,
    /** Time from the start of the process to its first answer. */
    readonly pingMs: number,
  ) {}

  static async start(surroundings: Surroundings, kind: FloorKind = 'floor'): Promise<Floor> {
    const directory = await mkdtemp(`${surroundings.directory}/floor-`);
    const socketPath = `${directory}/socket`;
    const startedMs = wallClock.monotonicMs();
    const child = await Child.start('floor', [process.execPath, PROGRAM, socketPath, `${directory}/records`, kind], {
      namespace: surroundings.namespace,
      logPath: `${directory}/log`,
      isSilent: true,
    });
    const api = new EngineClient(socketPath);
    while ((await api.get('/_ping').catch(() => '')) !== 'OK') {
      if (!child.running) throw new Error('the empty server ended; see its log');
      await pause(POLL_MS);
    }
    return new Floor(kind, child, api, wallClock.monotonicMs() - startedMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.api[Symbol.dispose]();
    await this.child[Symbol.asyncDispose]();
  }
}
