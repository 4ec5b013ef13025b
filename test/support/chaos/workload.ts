import { setTimeout as delay } from 'node:timers/promises';

import { randomInt, type Random } from '../../../src/base/index.js';
import {
  HistoryRecorder,
  type ObjectInput,
  type ObjectOutput,
  type Operation,
} from '../../scenarios/linearizability/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import type { EngineClient } from '../engines/engine-client.js';

/** Timeout of a request. */
const ANSWER_MS = 4_000;
/** Wait of a client between two operations. */
const PAUSE_MS = 15;
/** Wait of a client after a missing or unexpected answer. */
const UNANSWERED_PAUSE_MS = 150;
/** Each client makes every n-th operation the creation of its own object, which no client removes. */
const LEDGER_EVERY = 8;

/** Number of objects that {@link removeObjects} removes at a time. */
const REMOVERS = 8;

/** The operations of one episode. */
export type ObjectHistory = readonly Operation<ObjectInput, ObjectOutput>[];

export interface WorkloadOptions {
  /** Prefix of all names, different for each episode. */
  readonly prefix: string;
  /** Number of objects that all clients share. */
  readonly keys: number;
  readonly clientsPerManager: number;
  /** Minimum size in bytes of the clients' own objects. */
  readonly ownBytes: number;
  readonly seed: number;
}

/** Clients that create, update, read and remove configs through the Engine API of every manager. */
export class Workload {
  readonly #options: WorkloadOptions;
  readonly #engines: readonly EngineClient[];
  readonly #recorder = new HistoryRecorder<ObjectInput, ObjectOutput>();
  readonly #stop = new AbortController();
  /** The last known version, by client and key. */
  readonly #seen = new Map<string, number>();
  /** Acknowledged objects that nothing has changed since their creation, with their contents. */
  readonly acknowledged = new Map<string, string>();
  #clients: Promise<unknown> = Promise.resolve();
  #values = 0;

  constructor(options: WorkloadOptions, engines: readonly EngineClient[]) {
    this.#options = options;
    this.#engines = engines;
  }

  get history(): ObjectHistory {
    return this.#recorder.history;
  }

  /** Number of operations with a known result, and of all operations. */
  get counts(): { readonly answered: number; readonly all: number } {
    const { history } = this;
    return { answered: history.filter(({ output }) => output !== undefined).length, all: history.length };
  }

  start(): void {
    const random = new SeededRandom(this.#options.seed);
    const { clientsPerManager } = this.#options;
    this.#clients = Promise.all(
      this.#engines.flatMap((engine, at) =>
        Array.from({ length: clientsPerManager }, (_, client) =>
          this.#run(at * clientsPerManager + client, engine, random.fork()),
        ),
      ),
    );
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#clients;
  }

  /** Reads every shared object through every manager. Call it at the end. */
  async readAll(): Promise<void> {
    for (const [at, engine] of this.#engines.entries()) {
      for (let key = 0; key < this.#options.keys; key++) {
        await this.#do(1_000 + at, engine, this.#key(key), { kind: 'read' });
      }
    }
  }

  #key(number: number): string {
    return `${this.#options.prefix}-k${number}`;
  }

  async #run(client: number, engine: EngineClient, random: Random): Promise<void> {
    for (let count = 1; !this.#stop.signal.aborted; count++) {
      if (count % LEDGER_EVERY === 0) await this.#createOwn(client, engine, count);
      else await this.#work(client, engine, random);
      await delay(PAUSE_MS * (0.5 + random.float()));
    }
  }

  async #work(client: number, engine: EngineClient, random: Random): Promise<void> {
    const key = this.#key(randomInt(random, this.#options.keys));
    const draw = random.float();
    const value = `v${++this.#values}`;
    if (draw < 0.4) await this.#do(client, engine, key, { kind: 'read' });
    else if (draw < 0.55) await this.#do(client, engine, key, { kind: 'create', value });
    else if (draw < 0.6) await this.#do(client, engine, key, { kind: 'remove' });
    else {
      // Sometimes use an old version, so that the update must be refused.
      if (draw < 0.95) await this.#do(client, engine, key, { kind: 'read' });
      const version = this.#seen.get(`${client}/${key}`);
      if (version !== undefined) await this.#do(client, engine, key, { kind: 'update', version, value });
    }
  }

  async #createOwn(client: number, engine: EngineClient, count: number): Promise<void> {
    const name = `${this.#options.prefix}-c${client}-${count}`;
    const output = await perform(engine, name, { kind: 'create', value: name }, this.#options.ownBytes);
    if (output !== 'not sent' && output?.kind === 'done') this.acknowledged.set(name, name);
  }

  async #do(client: number, engine: EngineClient, key: string, input: ObjectInput): Promise<void> {
    const pending = this.#recorder.begin(client, key, input);
    const output = await perform(engine, key, input);
    if (output === 'not sent' || (output === undefined && input.kind === 'read')) pending.forget();
    else pending.end(output);
    if (output === undefined || output === 'not sent') await delay(UNANSWERED_PAUSE_MS);
    else if (output.kind === 'found') this.#seen.set(`${client}/${key}`, output.version);
  }
}

interface ListedConfig {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string; readonly Labels: Readonly<Record<string, string>> };
}

/** The engine's list of configs with this prefix: values by name. */
export async function listObjects(engine: EngineClient, prefix: string): Promise<ReadonlyMap<string, string>> {
  const configs = await engine.json<readonly ListedConfig[]>('GET', '/configs');
  const rows = configs
    .filter(({ Spec }) => Spec.Name.startsWith(prefix))
    .map(({ Spec, Version }) => [Spec.Name, `${Spec.Labels['v'] ?? ''}@${Version.Index}`] as const);
  return new Map(rows.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Removes all configs with this prefix. */
export async function removeObjects(engine: EngineClient, prefix: string): Promise<void> {
  const names = [...(await listObjects(engine, prefix)).keys()];
  await Promise.all(
    Array.from({ length: REMOVERS }, async () => {
      for (let name = names.pop(); name !== undefined; name = names.pop()) {
        await engine.json('DELETE', `/configs/${name}`, { timeoutMs: 30_000 });
      }
    }),
  );
}

/** Undefined if the result is unknown. */
async function perform(
  engine: EngineClient,
  key: string,
  input: ObjectInput,
  bytes = 0,
): Promise<ObjectOutput | 'not sent' | undefined> {
  try {
    const { status, text } = await send(engine, key, input, bytes);
    if (input.kind === 'read' && status === 200) {
      const { Version, Spec } = JSON.parse(text) as ListedConfig;
      return { kind: 'found', value: Spec.Labels['v'] ?? '', version: Version.Index };
    }
    return outputOf(status, text);
  } catch (error) {
    // There was no server, so the request was not sent.
    return ['ECONNREFUSED', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '') ? 'not sent' : undefined;
  }
}

/** Only these responses show what happened. Others leave the result unknown. */
function outputOf(status: number, text: string): ObjectOutput | undefined {
  if (status >= 200 && status < 300) return { kind: 'done' };
  if (status === 404 && text.includes('not found')) return { kind: 'absent' };
  if (status === 409) return { kind: 'exists' };
  if (text.includes('update out of sequence')) return { kind: 'conflict' };
  return undefined;
}

function send(
  engine: EngineClient,
  key: string,
  input: ObjectInput,
  bytes: number,
): ReturnType<EngineClient['request']> {
  const timeoutMs = ANSWER_MS;
  const specOf = (value: string): object => ({
    Name: key,
    Labels: { v: value },
    Data: Buffer.from(key.padEnd(bytes)).toString('base64'),
  });
  switch (input.kind) {
    case 'create':
      return engine.request('POST', '/configs/create', { body: specOf(input.value), timeoutMs });
    case 'update':
      return engine.request('POST', `/configs/${key}/update?version=${input.version}`, {
        body: specOf(input.value),
        timeoutMs,
      });
    case 'read':
      return engine.request('GET', `/configs/${key}`, { timeoutMs });
    case 'remove':
      return engine.request('DELETE', `/configs/${key}`, { timeoutMs });
  }
}
