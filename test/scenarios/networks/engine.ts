import { TemporaryError } from '../../../src/agent/exec/index.js';
import { taskName, type Task } from '../../../src/api/index.js';
import { Code, errorText, isSwarmError, NEVER, sleep } from '../../../src/base/index.js';
import { Conditions } from '../../../src/overlay/conditions.js';
import { vethOf, HOST, macOf, networkPlace, planOf, version4Of } from '../../../src/overlay/index.js';
import type { NetworkDaemon, Place, SeenContainer } from '../../../src/overlay/index.js';
import type { Sandbox, SimKernel } from '../../../src/sim/kernel.js';
import { ProcessClock } from '../../../src/sim/process.js';
import type { HostDeps, NetworkProcesses } from './process.js';

/** Pauses between the attempts to reach a network driver. Source: Docker Engine. */
const DRIVER_PAUSES_MS = [1_000, 2_000, 4_000, 8_000];

export interface EngineContainer {
  readonly task: Task;
  state: 'created' | 'starting' | 'running' | 'healthy' | 'stopping' | 'exited';
  /** Why it could not start. */
  error?: string;
  sandbox?: Sandbox;
  endpoints: readonly EngineEndpoint[];
  /** Whether its task is reported as running, and its shutdown has not begun. */
  isInService: boolean;
}

interface EngineEndpoint {
  readonly id: string;
  readonly networkId: string;
  readonly network: Place;
  readonly address: string;
  readonly mac: string;
}

/** A Docker Engine that connects its containers through the network driver. */
export class Engine {
  /** By task id. */
  readonly containers = new Map<string, EngineContainer>();
  readonly changes = new Conditions();
  onUpOrDown: (() => void) | undefined;
  #clock: ProcessClock;
  /** Before Engine 28, a container's namespace exists only after its networks were joined. */
  readonly #isOld: boolean;

  constructor(
    private readonly host: { readonly kernel: SimKernel; readonly processes: NetworkProcesses },
    private readonly deps: HostDeps,
  ) {
    this.#clock = new ProcessClock(deps.clock);
    this.#isOld = deps.random.float() < 0.5;
  }

  get isUp(): boolean {
    return this.#clock.isAlive;
  }

  /** Throws while the engine is away, as the docker executor does. */
  check(): void {
    if (!this.#clock.isAlive) throw new TemporaryError('simulated: cannot connect to the engine');
  }

  kill(hasLiveRestore: boolean): void {
    this.#clock.kill();
    this.host.kernel.isEngineAway = true;
    this.onUpOrDown?.();
    for (const container of this.containers.values()) {
      if (container.state === 'starting') this.#set(container, 'created');
      else if (!hasLiveRestore || container.state === 'stopping') this.exit(container);
    }
    this.changes.notify();
  }

  /** It writes its firewall rules again, and cleans up after containers without telling the driver. */
  restart(): void {
    if (this.#clock.isAlive) return;
    const { kernel } = this.host;
    this.#clock = new ProcessClock(this.deps.clock);
    kernel.isEngineAway = false;
    this.onUpOrDown?.();
    kernel.remove(HOST, { kind: 'pass', name: '' });
    kernel.tellFirewallChanged();
    for (const { path, isRunning } of kernel.sandboxes.values()) if (!isRunning) kernel.removeSandbox(path);
    for (const container of this.containers.values()) this.#checkHealth(container);
  }

  create(task: Task): void {
    if (!this.containers.has(task.id))
      this.containers.set(task.id, { task, state: 'created', endpoints: [], isInService: false });
  }

  start(container: EngineContainer): void {
    if (container.state !== 'created') return;
    this.#set(container, 'starting');
    this.#connect(container).catch((error: unknown) => {
      container.error = errorText(error);
      this.#end(container);
    });
  }

  /** From its signal on, a container takes no connections. */
  stop(container: EngineContainer): void {
    if (container.state === 'created') this.#set(container, 'exited');
    if (container.state !== 'running' && container.state !== 'healthy') return;
    this.#set(container, 'stopping');
    this.#clock.setTimer(this.#someMs(500), () => this.exit(container));
  }

  /** Ends the container's process. */
  exit(container: EngineContainer): void {
    if (container.sandbox?.isRunning === true) this.#end(container);
  }

  inspect({ task, sandbox, endpoints }: EngineContainer): SeenContainer {
    const seen = endpoints.map(
      ({ networkId, id, mac }) => [networkId, { ownAliases: [], endpoint: { id, mac, cable: vethOf(id) } }] as const,
    );
    return {
      name: taskName(task),
      nameServers: [],
      container: { sandbox: sandbox?.path ?? '', process: { pid: 1, containerId: task.id } },
      endpoints: Object.fromEntries(seen),
    };
  }

  async #connect(container: EngineContainer): Promise<void> {
    const { kernel } = this.host;
    const path = `/netns/${this.#newId()}`;
    container.endpoints = container.task.networks.flatMap(({ network, addresses }) => {
      const address = version4Of(addresses);
      if (network === undefined || address === undefined) return [];
      return {
        id: this.#newId(),
        networkId: network.id,
        network: networkPlace(planOf(network)),
        address,
        mac: macOf(address),
      };
    });
    if (!this.#isOld) container.sandbox = kernel.addSandbox(path);
    const devices = [];
    for (const { network, ...endpoint } of container.endpoints) {
      await this.#callDriver((daemon) => daemon.createEndpoint(endpoint));
      const { veth } = await this.#callDriver((daemon) => daemon.join(endpoint.id, path));
      devices.push({ ...endpoint, network, cable: veth });
    }
    await sleep(this.#clock, this.#someMs(100), NEVER);
    const sandbox = (container.sandbox = kernel.addSandbox(path));
    for (const device of devices) kernel.plug({ ...device, sandbox });
    // An old engine does not wait for the container's rules. They only win because its start takes longer.
    await sleep(this.#clock, 2 * kernel.commandMsMax + this.#someMs(100), NEVER);
    sandbox.isRunning = true;
    this.#set(container, 'running');
    this.#checkHealth(container);
  }

  #checkHealth(container: EngineContainer): void {
    this.#clock.setTimer(this.#someMs(this.deps.random.float() < 0.5 ? 1 : 1_000), () => {
      if (container.state === 'running') this.#set(container, 'healthy');
    });
  }

  #end(container: EngineContainer): void {
    const { sandbox, endpoints } = container;
    if (sandbox !== undefined) sandbox.isRunning = false;
    this.#set(container, 'exited');
    this.#clock.setTimer(this.#someMs(20), () => {
      this.host.kernel.removeSandbox(sandbox?.path ?? '');
      for (const { id } of endpoints) {
        this.host.processes.call(this.#clock, (daemon) => daemon.deleteEndpoint(id)).catch(() => undefined);
      }
    });
  }

  async #callDriver<T>(work: (daemon: NetworkDaemon) => T | Promise<T>): Promise<T> {
    for (const pauseMs of DRIVER_PAUSES_MS) {
      try {
        return await this.host.processes.call(this.#clock, work);
      } catch (error) {
        if (!isSwarmError(error, Code.UNAVAILABLE) && !isSwarmError(error, Code.CANCELED)) throw error;
        await sleep(this.#clock, pauseMs, NEVER);
      }
    }
    return this.host.processes.call(this.#clock, work);
  }

  #set(container: EngineContainer, state: EngineContainer['state']): void {
    const { task, sandbox, error } = container;
    container.state = state;
    this.deps.log.debug({ task: taskName(task), sandbox: sandbox?.path, error }, `a container is ${state}`);
    this.deps.onChanged();
    this.changes.notify();
  }

  #someMs(maxMs: number): number {
    return 1 + this.deps.random.float() * maxMs;
  }

  #newId(): string {
    return Buffer.from(this.deps.random.bytes(6)).toString('hex');
  }
}
