import { ExitError, type Controller, type Executor } from '../../../src/agent/exec/index.js';
import { create, EngineDescriptionSchema, type NodeDescription, type Task } from '../../../src/api/index.js';
import { sleep, type Clock } from '../../../src/base/index.js';
import type { OverlayNetworks } from '../../../src/overlay/index.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import type { Engine, EngineContainer } from './engine.js';
import { MESSAGE_MS } from './process.js';

const GATEWAY_BRIDGE = { id: 'way-out', bridge: 'docker_gwbridge', subnet: '172.18.0.0/16', gateway: '172.18.0.1' };

interface ExecutorDeps {
  readonly clock: Clock;
  readonly engine: Engine;
  readonly overlay: OverlayNetworks;
}

/** Uses the networks as the docker executor does. `plain` describes the node. */
export function networkExecutor(plain: Executor, deps: ExecutorDeps): Executor {
  const { engine, overlay } = deps;
  return {
    networkProblems: overlay.problems,
    paths: overlay,
    describe: (signal) =>
      reachEngine(deps, signal)
        .then(() => plain.describe(signal))
        .then(withContainers),
    configure: async (node) => {
      overlay.configure(node);
      overlay.setGatewayBridge(GATEWAY_BRIDGE);
    },
    setManagers: (addrs) => overlay.setManagers(addrs),
    setNetworkBootstrapKeys: async (keys) => overlay.setKeys(keys),
    setNetworkNews: (news) => overlay.setNews(news),
    leaveNetworks: (signal) => overlay.clear(signal),
    controller: (task) => new NetworkController(task, deps),
    listTasks: (_nodeId, signal) =>
      reachEngine(deps, signal).then(() => [...engine.containers.values()].map(({ task }) => task)),
    close: () => overlay.close(),
  };
}

function withContainers(description: NodeDescription): NodeDescription {
  const { engine = create(EngineDescriptionSchema) } = description;
  return { ...description, engine: { ...engine, labels: abilityLabels([CONTAINERS_ABILITY]) } };
}

class NetworkController implements Controller {
  constructor(
    private readonly task: Task,
    private readonly deps: ExecutorDeps,
  ) {}

  async update(): Promise<void> {}

  async prepare(signal: AbortSignal): Promise<void> {
    await this.#keeping(signal, async () => {
      await this.deps.overlay.untilConnected(this.task.id, signal);
      await reachEngine(this.deps, signal);
      this.deps.engine.create(this.task);
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    const { engine, overlay } = this.deps;
    await this.#keeping(signal, async () => {
      // The machine may have rebooted since the task was prepared.
      await overlay.untilConnected(this.task.id, signal);
      while (overlay.predecessorOf(this.task.id) !== undefined) await sleep(this.deps.clock, 100, signal);
      engine.start(await this.#inspect(() => true, signal));
      const container = await this.#inspect(({ state }) => state !== 'starting', signal);
      overlay.report(this.task, engine.inspect(container), false);
      await overlay.untilConnected(this.task.id, signal);
      await this.#inspect(({ state }) => state === 'healthy', signal);
      overlay.report(this.task, engine.inspect(container), true);
      await overlay.untilAnnounced(this.task.id, signal);
    });
  }

  async wait(signal: AbortSignal): Promise<void> {
    const { engine, overlay } = this.deps;
    using _ = overlay.problems.watch(() => engine.changes.notify());
    await this.#keeping(signal, async () => {
      const container = await this.#inspect(() => true, signal);
      container.isInService = container.state === 'healthy';
      overlay.report(this.task, engine.inspect(container), true);
      await this.#inspect(() => overlay.lossOf(this.task.id) !== undefined, signal);
      throw new Error(overlay.lossOf(this.task.id));
    });
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    const { engine, overlay } = this.deps;
    const container = engine.containers.get(this.task.id);
    if (container !== undefined) container.isInService = false;
    await overlay.disable(this.task.id, signal);
    if (container !== undefined) {
      await this.#until(() => container.state !== 'starting', signal);
      engine.stop(container);
      await this.#until(() => container.state === 'exited', signal);
    }
    overlay.withdraw(this.task.id);
  }

  terminate(signal: AbortSignal): Promise<void> {
    return this.shutdown(signal);
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    this.deps.engine.containers.delete(this.task.id);
  }

  async close(): Promise<void> {}

  /** A task that fails is stopped. While the engine is away, the step is repeated instead. */
  async #keeping(signal: AbortSignal, step: () => Promise<void>): Promise<void> {
    this.deps.overlay.keep(this.task);
    try {
      await step();
    } catch (error) {
      signal.throwIfAborted();
      this.deps.engine.check();
      await this.shutdown(signal);
      throw error;
    }
  }

  /** Waits for a state of the container. Throws if it ends. */
  async #inspect(isMet: (container: EngineContainer) => boolean, signal: AbortSignal): Promise<EngineContainer> {
    const container = this.deps.engine.containers.get(this.task.id);
    if (container === undefined) throw new Error('no such container');
    await this.#until(() => container.state === 'exited' || isMet(container), signal);
    if (container.state === 'exited') throw new ExitError(137, container.error ?? '');
    return container;
  }

  async #until(isMet: () => boolean, signal: AbortSignal): Promise<void> {
    const { engine } = this.deps;
    await engine.changes.until(() => {
      engine.check();
      return isMet();
    }, signal);
    await reachEngine(this.deps, signal);
  }
}

/** A swarmd that was killed never gets past this. */
async function reachEngine({ clock, engine }: ExecutorDeps, signal: AbortSignal): Promise<void> {
  await sleep(clock, MESSAGE_MS, signal);
  engine.check();
}
