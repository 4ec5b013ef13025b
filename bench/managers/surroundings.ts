import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import type { Protocol } from './agent-messages.js';
import { Fleet } from './fleet.js';
import { hasStock, Manager, type ManagerKind, type ManagerOptions } from './manager.js';
import { NetworkNamespace } from '../harness/network-namespace.js';

export const PROTOCOL: Protocol = process.env['BENCH_PROTOCOL'] === 'own' ? 'own' : 'stock';

/** A manager with its simulated agents. */
export interface Swarm {
  readonly kind: ManagerKind;
  readonly manager: Manager;
  readonly fleet: Fleet;
}

/** A result of each kind of manager that this machine can run. */
export interface OfEach<T> {
  readonly ours: T;
  readonly stock: T | undefined;
}

/** A directory for managers and agents and, if possible, a separate network. */
export class Surroundings implements AsyncDisposable {
  #count = 0;
  readonly #clearUp = (): void => {
    unmountBelow(this.directory);
    if (process.env['BENCH_KEEP'] === undefined) rmSync(this.directory, { recursive: true, force: true });
  };

  private constructor(
    readonly directory: string,
    readonly namespace: NetworkNamespace,
  ) {
    process.on('exit', this.#clearUp);
  }

  static async create(): Promise<Surroundings> {
    return new Surroundings(await mkdtemp(join(tmpdir(), 'swarm-bench-')), await NetworkNamespace.create());
  }

  /** The kinds of managers that this machine can run. */
  get kinds(): readonly ManagerKind[] {
    return hasStock(this.namespace) && process.env['BENCH_STOCK'] !== '0' ? ['stock', 'ours'] : ['ours'];
  }

  /** Starts a manager without a swarm. */
  start(kind: ManagerKind, name = `${kind}-${++this.#count}`, options: ManagerOptions = {}): Promise<Manager> {
    return Manager.start(kind, join(this.directory, name), this.namespace, options);
  }

  /** Starts simulated agents in a manager's swarm. */
  fleet(manager: Manager, agents: number, protocol = PROTOCOL): Promise<Fleet> {
    const logPath = join(this.directory, `agents-${++this.#count}.log`);
    return Fleet.join(manager, agents, protocol, logPath, this.namespace);
  }

  /** Creates a swarm with simulated agents. The manager is drained, so that only the agents run tasks. */
  async swarm<T>(
    kind: ManagerKind,
    agents: number,
    use: (manager: Manager, fleet: Fleet) => Promise<T>,
    options?: ManagerOptions,
  ): Promise<T> {
    await using manager = await this.start(kind, undefined, options);
    await manager.init();
    await manager.drain();
    await using fleet = await this.fleet(manager, agents);
    return await use(manager, fleet);
  }

  /** As {@link swarm}, for all kinds at once. They take turns then, so that other programs disturb them alike. */
  async swarms<T>(agents: number, use: (swarms: readonly Swarm[]) => Promise<T>): Promise<T> {
    await using stack = new AsyncDisposableStack();
    const swarms: Swarm[] = [];
    for (const [at, kind] of this.kinds.entries()) {
      const manager = stack.use(await this.start(kind, undefined, { addr: `127.0.0.1:${22_377 + at}` }));
      await manager.init();
      await manager.drain();
      swarms.push({ kind, manager, fleet: stack.use(await this.fleet(manager, agents)) });
    }
    return await use(swarms);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.#clearUp);
    await this.namespace[Symbol.asyncDispose]();
    this.#clearUp();
  }
}

/** Unmounts everything below the directory. Docker engines in a swarm always leave mounts behind. */
export function unmountBelow(directory: string): void {
  const mounts = readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .flatMap((line) => line.split(' ')[4] ?? []);
  for (const mount of mounts.filter((each) => each.startsWith(`${directory}/`)).reverse()) {
    execFileSync('umount', ['-l', mount]);
  }
}

/** Measures each kind of manager in turn, and prints the results. */
export async function ofEach<T>(
  surroundings: Surroundings,
  measure: (kind: ManagerKind) => Promise<T>,
): Promise<OfEach<T>> {
  const results = new Map<ManagerKind, T>();
  for (const kind of surroundings.kinds) {
    const result = await measure(kind);
    process.stderr.write(`${kind}: ${JSON.stringify(result)}\n`);
    results.set(kind, result);
  }
  return { ours: results.get('ours') as T, stock: results.get('stock') };
}

/** Measures the contenders in turn, several times. The order changes in each round. */
export async function inTurns<C extends { readonly kind: string }, T>(
  contenders: readonly C[],
  rounds: number,
  measure: (contender: C, round: number) => Promise<T>,
): Promise<Partial<Record<C['kind'], T[]>>> {
  const results: Partial<Record<C['kind'], T[]>> = {};
  for (let round = 0; round < rounds; round++) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      const result = await measure(contender, round);
      (results[contender.kind as C['kind']] ??= []).push(result);
    }
  }
  return results;
}

/** The medians of each kind, over all results of {@link inTurns}. */
export function mediansOf<T extends object>(...results: Partial<Record<ManagerKind, T[]>>[]): OfEach<T> {
  const of = (kind: ManagerKind): T[] => results.flatMap((result) => result[kind] ?? []);
  return { ours: medianOf(of('ours')), stock: of('stock').length === 0 ? undefined : medianOf(of('stock')) };
}

export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}

/** The median of each value. */
export function medianOf<T extends object>(rounds: readonly T[]): T {
  const names = Object.keys(rounds[0] ?? {}) as (keyof T)[];
  return Object.fromEntries(names.map((name) => [name, median(rounds.map((round) => Number(round[name])))])) as T;
}
