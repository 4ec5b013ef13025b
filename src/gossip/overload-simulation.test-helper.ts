import { NEVER, randomInt, sleep, within } from '../base/index.js';
import { SimProcessors, SimThread } from '../sim/processors.js';
import { runSeed, type Note, type SeedOptions } from '../../test/scenarios/harness/seed-run.test-helper.js';
import type { Gossip } from './gossip.js';
import { end, hostOf, startMember, TestHosts, type TestMember } from './world.test-helper.js';

/** Large swarms take up to minutes, so only every fiftieth seed has one. */
const [NODES_MIN, LARGE_MIN, NODES_MAX] = [3, 24, 300];
const LARGE_EVERY = 50;
/** The first nodes run the tasks. Each pair of them exchanges entries, which takes long to simulate. */
const TASKS_MAX = 48;
const NETWORKS = ['ingress', 'blue'];
const TABLE = 'endpoints';
const ENTRY_BYTES = 150;

/** As when 24 hosts share two processors. */
const NODES_PER_PROCESSOR = 12;
/** Processor time of the commands that bring a node's kernel up to date. */
const COMMANDS_MS = 15;
/** During the overload, work takes between so many times as long. */
const [STRETCH_MIN, STRETCH_MAX] = [30, 3_000];
const OVERLOAD_MS_MAX = 40_000;
/** The tasks start within this time, and the overload lasts at least as long. */
const START_MS = 3_000;

/** Time from the end of the overload until the rules hold: a fixed part, and one for each task's entries to spread. */
const RECOVER_MS = 15_000;
const RECOVER_MS_PER_TASK = 200;
/** Nodes without a task must learn again who is alive, on the same shared processors. Only large swarms have any. */
const RECOVER_MS_PER_BYSTANDER = 100;
/** Traffic is counted for this long. A connection counts as several datagrams. */
const COUNTED_MS = 5_000;
const DATAGRAMS_PER_CONNECTION = 4;
/** Traffic counts as idle up to so many packets a second above that before the overload, for the random exchanges. */
const IDLE_SLACK = 6;
/** A keep-alive fails within 1,540 ms. The request to check follows 50 ms later, and the others wait up to four ticks. */
const SILENT_MS_MAX = 2_750;

/**
 * Starts a global service while other programs take the processors that the nodes share. Soon after that has ended,
 * traffic must be back at its idle level, every node must reach all tasks, and a dead host must be noticed in time.
 * @throws an Error with the seed.
 */
export function runOverload(
  options: SeedOptions & { readonly nodes?: number },
): Promise<{ readonly trace: readonly string[] }> {
  return runSeed(options, (note) => new OverloadRun(options.seed, note).run(options.nodes));
}

class OverloadRun {
  readonly #hosts: TestHosts;
  readonly #processors: SimProcessors;
  readonly #all: TestMember[] = [];

  constructor(
    private readonly seed: number,
    private readonly note: Note | undefined,
  ) {
    this.#hosts = new TestHosts(seed);
    this.#processors = new SimProcessors(this.#hosts.clock);
    this.#hosts.processors = this.#processors;
  }

  get #workers(): readonly Gossip[] {
    return this.#all.slice(0, TASKS_MAX).map(({ gossip }) => gossip);
  }

  async run(given: number | undefined): Promise<void> {
    const [{ clock, random }, processors] = [this.#hosts, this.#processors];
    const [least, most] = this.seed % LARGE_EVERY === 0 ? [LARGE_MIN, NODES_MAX] : [NODES_MIN, LARGE_MIN];
    const nodes = given ?? Math.round(least * (most / least) ** (random.float() ** 2));
    await this.#form(nodes);
    processors.count = nodes / NODES_PER_PROCESSOR;
    const idle = await this.#traffic();
    const stretch = STRETCH_MIN * (STRETCH_MAX / STRETCH_MIN) ** random.float();
    const overloadMs = START_MS + randomInt(random, OVERLOAD_MS_MAX);
    const what = `${nodes} nodes were ${stretch.toFixed(0)} times slower for ${overloadMs} ms`;
    processors.load = stretch * processors.count;
    const tasks = Promise.all(this.#workers.map((gossip) => this.#startTask(gossip)));
    await this.#trafficFor(overloadMs);
    processors.load = 0;
    this.note?.(what);
    const { length } = this.#workers;
    const limitMs = RECOVER_MS + RECOVER_MS_PER_TASK * length + RECOVER_MS_PER_BYSTANDER * (nodes - length);
    await this.#trafficFor(limitMs);
    const [fault] = [...this.#unreached(), ...excess(await this.#traffic(), idle)];
    if (fault !== undefined) throw new Error(`${limitMs} ms after ${what}: ${fault}`);
    await tasks;
    this.#hosts.cut.add(hostOf(1));
    await clock.advance(SILENT_MS_MAX);
    const unaware = this.#all.filter(({ gossip }) => !gossip.isSilent(this.#workers[1]?.name ?? '')).length - 1;
    if (unaware > 0) throw new Error(`after ${what}: ${unaware} nodes have not noticed a dead host`);
    await end({ hosts: this.#hosts, all: this.#all });
  }

  async #form(nodes: number): Promise<void> {
    const { clock } = this.#hosts;
    for (let at = 0; at < nodes; at++) {
      this.#all.push(startMember(this.#hosts, hostOf(at), [hostOf(0)], kernelOf(new SimThread(this.#processors))));
      await clock.advance(10);
    }
    for (const gossip of this.#workers) gossip.join('ingress');
    await this.#trafficFor(6_000 + 30 * nodes);
    if (this.#all.some(({ gossip }) => gossip.peers.length < nodes - 1)) throw new Error('the swarm has not formed');
  }

  /** As the network process does it: the node tells where the container is, and then that it takes connections. */
  async #startTask(gossip: Gossip): Promise<void> {
    const { clock, random } = this.#hosts;
    await sleep(clock, 1 + random.float() * START_MS, NEVER);
    gossip.join('blue');
    for (const [key, limitMs] of [
      [`place of ${gossip.name}`, 1_000],
      [`task of ${gossip.name}`, 2_000],
    ] as const) {
      for (const network of NETWORKS) gossip.put(network, TABLE, key, new Uint8Array(ENTRY_BYTES));
      const confirm = (signal: AbortSignal) => Promise.all(NETWORKS.map((network) => gossip.confirm(network, signal)));
      await within(clock, limitMs, NEVER, confirm).catch(() => undefined);
    }
  }

  #unreached(): readonly string[] {
    const wanted = 2 * this.#workers.length;
    const blind = this.#all.flatMap(({ gossip }, at) => {
      const answering = gossip.peers.filter((name) => !gossip.isSilent(name)).length;
      return answering === this.#all.length - 1 ? [] : `${hostOf(at)} sends to ${answering} other nodes`;
    });
    const lacking = this.#workers.flatMap((gossip, at) =>
      NETWORKS.flatMap((network) => {
        const { size } = gossip.entries(network, TABLE);
        return size === wanted ? [] : `${hostOf(at)} has ${size} of ${wanted} entries in ${network}`;
      }),
    );
    return [...blind, ...lacking];
  }

  async #trafficFor(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= COUNTED_MS) await this.#traffic(Math.min(leftMs, COUNTED_MS));
  }

  /** Lets time pass. Returns the datagrams that a node has sent per second. */
  async #traffic(ms = COUNTED_MS): Promise<number> {
    const [{ clock }, { traffic }] = [this.#hosts, this.#processors];
    const before = { ...traffic };
    await clock.advance(ms);
    const [datagrams = 0, connections = 0, dropped = 0] = (['datagrams', 'connections', 'dropped'] as const).map(
      (kind) => ((traffic[kind] - before[kind]) * 1_000) / ms / this.#all.length,
    );
    const rates = `${datagrams.toFixed(0)} datagrams, ${connections.toFixed(1)} connections, ${dropped.toFixed(0)} dropped`;
    this.note?.(`${clock.monotonicMs().toFixed(0)} per node and second: ${rates}; ${this.#unreached().length} faults`);
    return datagrams + DATAGRAMS_PER_CONNECTION * connections;
  }
}

function excess(traffic: number, idle: number): readonly string[] {
  if (traffic <= idle + IDLE_SLACK) return [];
  return [`a node sends ${traffic.toFixed(0)} packets a second, and ${idle.toFixed(0)} when idle`];
}

/** Runs commands after each change. Changes that arrive meanwhile share the next run. */
function kernelOf(thread: SimThread): { onChanged: () => void; applied: () => Promise<void> } {
  let last = Promise.resolve();
  let isPlanned = false;
  const run = (): Promise<void> => {
    isPlanned = false;
    return new Promise((resolve) => thread.work(COMMANDS_MS, resolve));
  };
  const onChanged = (): void => {
    if (!isPlanned) last = last.then(run);
    isPlanned = true;
  };
  return { onChanged, applied: () => last };
}
