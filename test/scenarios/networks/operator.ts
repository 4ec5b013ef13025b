import {
  create,
  durationFromMs,
  EndpointSpec_ResolutionMode,
  isIngressNetwork,
  needsIngress,
  NodeRole,
  ServiceSpecSchema,
  TaskSpecSchema,
} from '../../../src/api/index.js';
import {
  RestartPolicy_RestartCondition,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type Network,
  type Service,
  type ServiceSpec,
} from '../../../src/api/index.js';
import { NEVER, randomInt } from '../../../src/base/index.js';
import { ADDRESS_LABEL } from '../../../src/features/ports/model/index.js';
import { rotateKeys } from '../../../src/manager/key-manager/rotate-keys.js';
import { by } from '../../../src/store/index.js';
import { somePortLabels } from './port-labels.js';
import type { World } from './world.js';

const CALL = { signal: NEVER };

/** Few names, so that they return with other ids. */
export const SERVICE_NAMES = ['web', 'db', 'cache'];
const SINGLE = 'single';
const NETWORK_NAMES = ['blue', 'green', 'red'];

/** Changes networks and services through the leader. */
export class Operator {
  #images = 0;

  constructor(private readonly world: World) {}

  get services(): readonly Service[] {
    return this.world.cluster.view((tx) => tx.find('service', by.all()));
  }

  /** Without the ingress network. */
  get networks(): readonly Network[] {
    return this.world.cluster
      .view((tx) => tx.find('network', by.all()))
      .filter((one) => !isIngressNetwork(one) && one.spec?.attachable);
  }

  /** Returns its id. */
  async createNetwork(name: string): Promise<string> {
    const driverConfig = { name: 'overlay', options: this.world.chance(0.4) ? { encrypted: '' } : {} };
    const spec = { annotations: { name }, driverConfig, attachable: true, internal: this.world.chance(0.2) };
    return (await this.world.cluster.control().createNetwork({ spec }, CALL)).network?.id ?? '';
  }

  /** A service with a task on every node, which random changes leave alone. */
  async createGlobal(name: string, networkId: string): Promise<void> {
    const spec = create(ServiceSpecSchema, {
      annotations: { name },
      task: this.#task([networkId]),
      mode: { case: 'global', value: {} },
    });
    await this.world.cluster.control().createService({ spec }, CALL);
  }

  /** A service whose one task has the service's address. It stops first, so requests to it may fail. */
  async createSingle(networkId: string): Promise<void> {
    const spec = create(ServiceSpecSchema, {
      annotations: { name: SINGLE },
      task: this.#task([networkId], { [ADDRESS_LABEL]: 'keep' }),
      mode: { case: 'replicated', value: { replicas: 1n } },
      update: { monitor: durationFromMs(500), failureAction: UpdateConfig_FailureAction.CONTINUE },
    });
    await this.world.cluster.control().createService({ spec }, CALL);
  }

  async createService(name: string, networkIds = this.#someNetworks()): Promise<void> {
    await this.world.cluster.control().createService({ spec: this.#spec(name, networkIds) }, CALL);
  }

  /** A service whose task cannot be replaced on another node. Returns its id. */
  async createPinned(name: string, nodeId: string): Promise<string> {
    const networkIds = this.networks.filter((one) => nameOf(one) === 'blue').map(({ id }) => id);
    const spec = create(ServiceSpecSchema, {
      annotations: { name },
      task: { ...this.#task(networkIds), placement: { constraints: [`node.id==${nodeId}`] } },
      mode: { case: 'replicated', value: { replicas: 1n } },
      endpoint: { ports: [{ publishedPort: portOf(name), targetPort: 80 }] },
    });
    return (await this.world.cluster.control().createService({ spec }, CALL)).service?.id ?? '';
  }

  /** `web` is removed or only gives up its port, and `db` publishes that. */
  async passPort(): Promise<void> {
    const publishing = (ports: readonly number[]) => (spec: ServiceSpec) =>
      this.#spec(nameOf({ spec }), spec.task?.networks.map(({ target }) => target) ?? [], ports);
    const web = this.services.find((one) => nameOf(one) === 'web');
    if (web !== undefined && this.world.chance(0.5)) await this.removeService(web.id);
    else await this.#update(publishing([]), ['web']);
    await this.world.pause(3_000);
    await this.#update(publishing([portOf('web')]), ['db']);
  }

  /** A service is removed, and another gets its name. */
  async recreateService(): Promise<void> {
    const service = this.world.pick(this.services.filter((one) => SERVICE_NAMES.includes(nameOf(one))));
    if (service === undefined) return;
    await this.removeService(service.id);
    await this.createService(nameOf(service));
  }

  async removeService(serviceId: string): Promise<void> {
    await this.world.cluster.control().removeService({ serviceId }, CALL);
  }

  async demote(nodeId: string): Promise<void> {
    const { meta, spec } = this.world.cluster.view((tx) => tx.get('node', nodeId)) ?? {};
    const demoted = spec && { ...spec, desiredRole: NodeRole.WORKER };
    await this.world.cluster.control().updateNode({ nodeId, nodeVersion: meta?.version, spec: demoted }, CALL);
  }

  async removeNode(nodeId: string): Promise<void> {
    await this.world.cluster.control().removeNode({ nodeId, force: true }, CALL);
  }

  /** Replaces the tasks of a service. Labels for ports may come or go. */
  roll(): Promise<void> {
    const change = (spec: ServiceSpec): ServiceSpec => {
      const networkIds = spec.task?.networks.map(({ target }) => target) ?? [];
      const labels =
        nameOf({ spec }) === SINGLE
          ? { [ADDRESS_LABEL]: 'keep' }
          : somePortLabels(this.world, needsIngress(spec), networkIds);
      return { ...spec, task: create(TaskSpecSchema, this.#task(networkIds, labels)) };
    };
    return this.#update(change, [...SERVICE_NAMES, SINGLE]);
  }

  scale(): Promise<void> {
    return this.#update((spec) => ({ ...spec, mode: this.#spec('', []).mode }));
  }

  /** Gives a service other networks and ports. */
  redefine(): Promise<void> {
    return this.#update((spec) => this.#spec(spec.annotations?.name ?? '', this.#someNetworks()));
  }

  async addOrRemoveService(): Promise<void> {
    const name = this.world.pick(SERVICE_NAMES) ?? '';
    const service = this.services.find((one) => nameOf(one) === name);
    if (service === undefined) await this.createService(name);
    else await this.removeService(service.id);
  }

  /** A network goes with its services, and a new one comes with a service, as in a stack. */
  async replaceNetwork(): Promise<void> {
    const control = this.world.cluster.control();
    const name = this.world.pick(NETWORK_NAMES.slice(1)) ?? '';
    const networkId = this.networks.find((one) => nameOf(one) === name)?.id;
    const users = this.services.filter(({ spec }) => spec?.task?.networks.some(({ target }) => target === networkId));
    for (const { id } of users) await control.removeService({ serviceId: id }, CALL);
    await this.world.pause(3_000);
    if (networkId !== undefined) await control.removeNetwork({ networkId }, CALL);
    if (this.world.cluster.leader === undefined) return;
    await this.createService(users.map(nameOf)[0] ?? 'cache', [await this.createNetwork(name)]);
  }

  async rotateKeys(): Promise<void> {
    await this.world.cluster.store.update((tx) => {
      for (const one of tx.find('cluster', by.all()))
        tx.update('cluster', { ...one, ...rotateKeys(one, this.world.random) });
    });
  }

  async removeServices(): Promise<void> {
    for (const { id } of this.services) await this.removeService(id);
  }

  async #update(change: (spec: ServiceSpec) => ServiceSpec, names = SERVICE_NAMES): Promise<void> {
    const service = this.world.pick(this.services.filter((one) => names.includes(nameOf(one))));
    if (service?.spec === undefined) return;
    const request = { serviceId: service.id, serviceVersion: service.meta?.version, spec: change(service.spec) };
    await this.world.cluster.control().updateService(request, CALL);
  }

  #someNetworks(): readonly string[] {
    return this.networks
      .filter((one) => NETWORK_NAMES.includes(nameOf(one)) && this.world.chance(0.7))
      .map(({ id }) => id);
  }

  #somePorts(name: string): readonly number[] {
    return name === 'web' || this.world.chance(0.3) ? [portOf(name)] : [];
  }

  #spec(name: string, networkIds: readonly string[], published = this.#somePorts(name)): ServiceSpec {
    const { world } = this;
    const ports = published.map((publishedPort) => ({ publishedPort, targetPort: 80 + randomInt(world.random, 2) }));
    const mode = world.chance(0.5) ? EndpointSpec_ResolutionMode.DNSRR : EndpointSpec_ResolutionMode.VIP;
    const isPublished = ports.length > 0;
    return create(ServiceSpecSchema, {
      annotations: { name },
      task: this.#task(networkIds, somePortLabels(world, isPublished, networkIds)),
      mode: { case: 'replicated', value: { replicas: BigInt(1 + randomInt(world.random, 3)) } },
      endpoint: isPublished ? { ports } : { mode },
      update: {
        parallelism: 1n,
        monitor: durationFromMs(500),
        failureAction: UpdateConfig_FailureAction.CONTINUE,
        order: world.chance(0.5) ? UpdateConfig_UpdateOrder.START_FIRST : UpdateConfig_UpdateOrder.STOP_FIRST,
      },
    });
  }

  #task(networkIds: readonly string[], labels: Record<string, string> = {}) {
    return {
      runtime: { case: 'container', value: { image: `image:${++this.#images}`, labels } } as const,
      networks: networkIds.map((target) => ({ target })),
      restart: { condition: RestartPolicy_RestartCondition.ANY, delay: durationFromMs(1_000) },
    };
  }
}

function portOf(name: string): number {
  return 8_000 + SERVICE_NAMES.indexOf(name);
}

export function nameOf({ spec }: Pick<Service | Network, 'spec'>): string {
  return spec?.annotations?.name ?? '';
}
