/** A process with many agents and simulated tasks. Requests arrive over its IPC channel. */
import { create } from '@bufbuild/protobuf';

import {
  Agent,
  MemoryAgentDatabase,
  Remotes,
  type ImageStore,
  type UsageSample,
  type Dependencies,
} from '../../src/agent/index.js';
import { PeerSchema, type Task } from '../../src/api/index.js';
import { errorText, SILENT_LOGGER } from '../../src/base/index.js';
import { CertificateClient, KeyFiles, networkConnector, type SecurityConfig } from '../../src/ca/index.js';
import { createRpcNetwork, CryptoRandom, PinoLogger, SystemClock, WEB_CRYPTO } from '../../src/platform/index.js';
import type { RpcNetwork } from '../../src/rpc/index.js';
import { SimController, SimDisk, SimExecutor } from '../../src/sim/index.js';
import { epochMs, type FleetAnswer, type FleetRequest } from './agent-messages.js';
import { withStockProtocol } from './stock-protocol.js';

/** Maximum number of agents that request certificates at the same time. */
const JOINING_MAX = 10;

/** Agents only log if the logs are kept. */
const log = PinoLogger.create({ level: process.env['BENCH_KEEP'] === undefined ? 'silent' : 'info' });
const clock = new SystemClock();
const random = new CryptoRandom();
const network: RpcNetwork = createRpcNetwork({ clock, log: SILENT_LOGGER });
const stopping = new AbortController();
const agents: Promise<void>[] = [];

/** Counts the tasks of all agents by mark, and reports when the requested number is reached. */
class Tally {
  readonly #running = new Map<string, { count: number; firstMs: number }>();
  readonly #present = new Set<string>();
  #awaited: { readonly isDone: () => boolean; readonly done: () => void } | undefined;

  created(task: Task): void {
    this.#present.add(task.id);
  }

  started(task: Task): void {
    const mark = markOf(task);
    const entry = this.#running.get(mark);
    if (entry === undefined) this.#running.set(mark, { count: 1, firstMs: epochMs() });
    else entry.count++;
    this.#look();
  }

  stopped(task: Task): void {
    const entry = this.#running.get(markOf(task));
    if (entry !== undefined) entry.count--;
  }

  removed(task: Task): void {
    this.#present.delete(task.id);
    this.#look();
  }

  untilRunning(mark: string, tasks: number): Promise<FleetAnswer> {
    return this.#until(
      () => (this.#running.get(mark)?.count ?? 0) >= tasks,
      () => this.#running.get(mark)?.firstMs ?? epochMs(),
    );
  }

  untilGone(): Promise<FleetAnswer> {
    return this.#until(
      () => this.#present.size === 0,
      () => epochMs(),
    );
  }

  #until(isDone: () => boolean, firstMs: () => number): Promise<FleetAnswer> {
    return new Promise((resolve) => {
      const done = (): void => resolve({ firstMs: firstMs(), lastMs: epochMs() });
      this.#awaited = { isDone, done };
      this.#look();
    });
  }

  #look(): void {
    const awaited = this.#awaited;
    if (awaited === undefined || !awaited.isDone()) return;
    this.#awaited = undefined;
    awaited.done();
  }
}

const tally = new Tally();

/** Offers all that the product's executors offer, so that the agents open the same streams. */
class BenchExecutor extends SimExecutor {
  readonly images: ImageStore = {
    has: () => Promise.resolve(true),
    save: () => ReadableStream.from([]),
    present: () => Promise.resolve('all'),
    pull: async () => undefined,
    load: () => Promise.resolve(),
  };

  usage(): Promise<UsageSample> {
    return Promise.resolve({ tasks: new Map() });
  }

  override controller(task: Task, dependencies: Dependencies): SimController {
    tally.created(task);
    return new CountedController(task, dependencies, this);
  }
}

function markOf({ spec }: Task): string {
  const variable = spec?.runtime.case === 'container' ? (spec.runtime.value.env[0] ?? '') : '';
  return variable.slice(variable.indexOf('=') + 1);
}

/** A simulated task that counts itself. */
class CountedController extends SimController {
  #runs = false;

  override async start(signal: AbortSignal): Promise<void> {
    await super.start(signal);
    this.#runs = true;
    tally.started(this.task);
  }

  override async shutdown(signal: AbortSignal): Promise<void> {
    await super.shutdown(signal);
    this.#stopped();
  }

  override async remove(): Promise<void> {
    await super.remove();
    this.#stopped();
    tally.removed(this.task);
  }

  #stopped(): void {
    if (this.#runs) tally.stopped(this.task);
    this.#runs = false;
  }
}

type Join = FleetRequest & { readonly kind: 'join' };

async function joinAll(request: Join): Promise<FleetAnswer> {
  const firstMs = epochMs();
  let next = 0;
  const joining = async (): Promise<void> => {
    while (next < request.agents) await joinOne(request, next++);
  };
  await Promise.all(Array.from({ length: JOINING_MAX }, joining));
  return { firstMs, lastMs: epochMs() };
}

async function joinOne(request: Join, index: number): Promise<void> {
  const { addr, token } = request;
  const deps = { crypto: WEB_CRYPTO, random, clock, log: SILENT_LOGGER, disk: new SimDisk() };
  const keyFiles = new KeyFiles({ directory: '/certificates' }, deps);
  const connector = networkConnector(network, () => addr);
  const client = new CertificateClient({ fips: false }, { ...deps, keyFiles, connector });
  const security = await client.join({ token }, undefined, stopping.signal);
  const agent = new Agent({}, agentDeps(request, security, index));
  agents.push(agent.run(stopping.signal));
  await agent.ready;
}

function agentDeps(
  { addr, protocol }: Join,
  security: SecurityConfig,
  index: number,
): ConstructorParameters<typeof Agent>[1] {
  const executor = new BenchExecutor({ hostname: `sim-${String(index).padStart(3, '0')}` }, { clock });
  const remotes = new Remotes([create(PeerSchema, { addr })]);
  return {
    connect: () => {
      const peer = remotes.select(random);
      const channel = network.dial(peer.addr, { kind: 'mutual', identity: security });
      return {
        channel: protocol === 'stock' ? withStockProtocol(channel) : channel,
        addr: peer.addr,
        observe: (weight) => remotes.observeIfExists(peer, weight),
      };
    },
    executor,
    database: new MemoryAgentDatabase(),
    clock,
    random,
    log: log.child({ agent: index }),
    onSessionMessage: ({ managers }) => remotes.replace(managers),
  };
}

function answer(request: FleetRequest): Promise<FleetAnswer> {
  switch (request.kind) {
    case 'join':
      return joinAll(request);
    case 'untilRunning':
      return tally.untilRunning(request.mark, request.tasks);
    case 'untilGone':
      return tally.untilGone();
  }
}

process.on('message', (request: FleetRequest) => {
  answer(request).then(
    (value) => process.send?.(value),
    (error: unknown) => {
      process.stderr.write(`agents: ${errorText(error)}\n`);
      process.exit(1);
    },
  );
});
process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => {
  stopping.abort(new Error('stopped'));
  Promise.allSettled(agents).then(
    () => process.exit(0),
    () => process.exit(1),
  );
});
