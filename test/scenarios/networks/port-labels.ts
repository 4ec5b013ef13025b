import { taskName } from '../../../src/api/index.js';
import { CLIENT_IP_LABEL, PUBLISH_LABEL } from '../../../src/features/ports/model/index.js';
import { FENCE } from '../../../src/overlay/index.js';
import { LostPacket } from '../../../src/sim/packets.js';
import type { EngineContainer } from './engine.js';
import type { World } from './world.js';

const PRIVATE_TARGET = 90;

/** Labels for the containers of a random service. */
export function somePortLabels(
  world: World,
  isPublished: boolean,
  networkIds: readonly string[],
): Record<string, string> {
  const isInternal = (id: string) => world.cluster.view((tx) => tx.get('network', id)?.spec?.internal);
  const mayPublish = isPublished || !networkIds.some(isInternal);
  return {
    ...(isPublished && world.chance(0.5) ? { [CLIENT_IP_LABEL]: 'keep' } : {}),
    ...(world.chance(0.3) && mayPublish ? { [PUBLISH_LABEL]: `127.0.0.1::${PRIVATE_TARGET}` } : {}),
  };
}

export function hasLabel({ task: { spec } }: EngineContainer, label: string): boolean {
  return spec?.runtime.case === 'container' && label in spec.runtime.value.labels;
}

export function openPrivatePorts(containers: readonly EngineContainer[]): readonly string[] {
  const isFenced = ({ sandbox }: EngineContainer): boolean =>
    sandbox?.kernel.entry(FENCE, 'fence')?.item.containers.some(({ ports }) => ports[0]?.port === PRIVATE_TARGET) ??
    false;
  return containers
    .filter((one) => hasLabel(one, PUBLISH_LABEL) && !isFenced(one))
    .map(({ task }) => `other machines reach the private port of ${taskName(task)}`);
}

/** Exactly the tasks with the label must see their clients, through every node. All ports must be reachable. */
export function wrongClients({ hosts, packets }: World, containers: readonly EngineContainer[]): readonly string[] {
  const ports = new Set(containers.flatMap(({ task }) => task.endpoint?.ports.map((one) => one.publishedPort) ?? []));
  const keeping = new Set(containers.filter((one) => hasLabel(one, CLIENT_IP_LABEL)).map(({ sandbox }) => sandbox));
  try {
    return hosts.flatMap(({ kernel }) =>
      [...ports]
        .flatMap((port) => packets.enter(kernel, { protocol: 'tcp', port }))
        .filter(({ sandbox, seesClient }) => seesClient !== keeping.has(sandbox))
        .map(
          ({ sandbox, seesClient }) => `${sandbox.path} sees ${seesClient ? 'the' : 'no'} clients of ${kernel.host}`,
        ),
    );
  } catch (error) {
    if (!(error instanceof LostPacket)) throw error;
    return [`a client's request is lost at ${error.message}`];
  }
}
