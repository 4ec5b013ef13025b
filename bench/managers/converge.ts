import { epochMs, markVariable, type FleetAnswer } from './agent-messages.js';
import type { Fleet } from './fleet.js';
import { pause, type Manager } from './manager.js';

/** Minimum interval between two requests to the manager, in milliseconds. */
const POLL_MS = 5;

/** Costs until all tasks of a load are running. */
export interface Convergence {
  /** Time from the request until agents run the first and the last task. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Time until the manager reports all tasks as running. */
  readonly shownMs: number;
  readonly managerCpuSeconds: number;
  readonly agentsCpuSeconds: number;
  readonly managerRssMib: number;
  /** Longest delay of the event loop; 0 unless the manager is watched. */
  readonly loopDelayMaxMs: number;
  /** The same in processor time of the thread, so that other programs do not count. */
  readonly loopHeldCpuMs: number;
  /** Longest pause of our manager for garbage collection. */
  readonly collectionMs: number;
}

export interface UpdateOptions {
  /** Number of tasks updated at a time. 0 means all. */
  readonly parallelism: number;
  /** Number of running tasks of other services. */
  readonly others?: number;
}

interface ServiceInfo {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string };
  readonly ServiceStatus: { readonly RunningTasks: number };
}

/** Creates services on a manager, and measures the time until the agents run their tasks. */
export class Load {
  readonly #manager: Manager;
  readonly #fleet: Fleet;
  #marks = 0;

  constructor(manager: Manager, fleet: Fleet) {
    this.#manager = manager;
    this.#fleet = fleet;
  }

  /** Creates services with this many replicas each. By default, it sends all requests at once. */
  create(services: number, replicas: number, atATime = services): Promise<Convergence> {
    return this.#measure(services * replicas, async (mark) => {
      const names = Array.from({ length: services }, (_, index) => `service-${mark}-${index}`).values();
      const createRest = async (): Promise<void> => {
        for (const name of names)
          await this.#manager.api.post('/services/create', serviceSpec(name, replicas, mark, 0));
      };
      await Promise.all(Array.from({ length: atATime }, createRest));
    });
  }

  /** Changes the environment of all tasks of the first service. */
  async update(replicas: number, { parallelism, others = 0 }: UpdateOptions): Promise<Convergence> {
    const [service] = await this.#services();
    if (service === undefined) throw new Error('there is no service to update');
    const change = async (mark: string): Promise<void> => {
      const spec = serviceSpec(service.Spec.Name, replicas, mark, parallelism);
      await this.#manager.api.post(`/services/${service.ID}/update?version=${service.Version.Index}`, spec);
    };
    return this.#measure(replicas, change, others);
  }

  /** Removes all services. Resolves with the time in ms until all their tasks are gone. */
  async remove(): Promise<number> {
    const services = await this.#services();
    const startMs = epochMs();
    await Promise.all(services.map(({ ID }) => this.#manager.api.delete(`/services/${ID}`)));
    await this.#fleet.ask({ kind: 'untilGone' });
    await this.#poll(async () => (await this.#manager.api.get<readonly unknown[]>('/tasks')).length === 0);
    return epochMs() - startMs;
  }

  #services(): Promise<readonly ServiceInfo[]> {
    return this.#manager.api.get<readonly ServiceInfo[]>('/services?status=true');
  }

  async #measure(tasks: number, act: (mark: string) => Promise<void>, others = 0): Promise<Convergence> {
    const mark = `round-${++this.#marks}`;
    const running: Promise<FleetAnswer> = this.#fleet.ask({ kind: 'untilRunning', mark, tasks });
    await this.#manager.loopDelays();
    const before = { manager: this.#manager.child.usage(), agents: this.#fleet.usage() };
    const startMs = epochMs();
    const [{ firstMs, lastMs }] = await Promise.all([running, act(mark)]);
    // Status requests are expensive for a Docker manager. Wait until the agents have reported all tasks.
    await this.#poll(async () => {
      const services = await this.#services();
      return services.reduce((sum, { ServiceStatus }) => sum + ServiceStatus.RunningTasks, 0) === tasks + others;
    });
    const shownMs = epochMs() - startMs;
    const loop = await this.#manager.loopDelays();
    const after = { manager: this.#manager.child.usage(), agents: this.#fleet.usage() };
    return {
      firstMs: firstMs - startMs,
      lastMs: lastMs - startMs,
      shownMs,
      managerCpuSeconds: after.manager.cpuSeconds - before.manager.cpuSeconds,
      agentsCpuSeconds: after.agents.cpuSeconds - before.agents.cpuSeconds,
      managerRssMib: after.manager.rssMib,
      loopDelayMaxMs: loop?.maxMs ?? 0,
      loopHeldCpuMs: loop?.heldCpuMs ?? 0,
      collectionMs: loop?.collectionMs ?? 0,
    };
  }

  /** Repeats a request. The wait in between is at least as long as the response took. */
  async #poll(isDone: () => Promise<boolean>): Promise<void> {
    for (;;) {
      const askedMs = epochMs();
      if (await isDone()) return;
      await pause(Math.max(POLL_MS, epochMs() - askedMs));
    }
  }
}

export function serviceSpec(name: string, replicas: number, mark: string, parallelism: number): object {
  return {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image: 'simulated', Env: [markVariable(mark)] } },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: parallelism },
  };
}
