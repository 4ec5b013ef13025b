import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  DeclaredStackSchema,
  Deployments,
  NAMESPACE_LABEL,
  NetworkSpecSchema,
  ServiceSpecSchema,
  type DeclaredStack,
} from '../../src/api/index.js';
import { newId } from '../../src/base/index.js';
import { createClient } from '../../src/rpc/index.js';
import { CALL, type Declared, type Target } from './target.js';

/** The usual subnet has addresses for only 250 tasks. */
const SUBNET = '10.128.0.0/14';

/** Tasks start at once here. Without a delay, the steps of one update would outweigh all later uses. */
const UPDATE = { parallelism: 1n, delay: { seconds: 30n } };

/** Makes the calls of `swarmctl stack deploy`, which itself needs Compose. Resolves with the refusal, if there is one. */
export async function deploy(target: Target, version = 1): Promise<string | undefined> {
  const { swarm, stack } = target;
  const deployments = createClient(Deployments, swarm.channel());
  const declared = declaredStack(target, version);
  await deployments.planStack(ReadableStream.from([{ stack, declared }]), CALL);
  const order = { id: newId(swarm.cluster.random) };
  const { outcome } = await deployments.deployStack(
    ReadableStream.from([{ stack, declared, order, takeOver: true }]),
    CALL,
  );
  return outcome.case === 'accepted' ? undefined : String(outcome.case);
}

/** The same services as a file for `docker stack deploy`. */
export function stackFile({ services }: Target): string {
  const written = Object.entries(services).map(([name, { image = 'web', replicas }]) => [
    name,
    { image, deploy: replicas === undefined ? { mode: 'global' } : { replicas } },
  ]);
  return JSON.stringify({ services: Object.fromEntries(written) });
}

function declaredStack({ stack, services }: Target, version: number): DeclaredStack {
  const labels = { [NAMESPACE_LABEL]: stack };
  const network = {
    annotations: { name: `${stack}_default`, labels },
    driverConfig: { name: 'overlay' },
    ipam: { configs: [{ subnet: SUBNET }] },
  };
  const specOf = (
    name: string,
    { image = 'web', pool = 'main', replicas }: Declared,
  ): MessageInitShape<typeof ServiceSpecSchema> => ({
    annotations: { name: `${stack}_${name}`, labels },
    mode:
      replicas === undefined
        ? { case: 'global', value: {} }
        : { case: 'replicated', value: { replicas: BigInt(replicas) } },
    update: UPDATE,
    rollback: UPDATE,
    task: {
      runtime: { case: 'container', value: { image: `${image}:${version}`, labels } },
      placement: { constraints: [`node.labels.pool==${pool}`] },
      networks: [{ target: network.annotations.name }],
    },
  });
  const specs = Object.entries(services).map(([name, service]) => ({
    object: { case: 'service', value: create(ServiceSpecSchema, specOf(name, service)) } as const,
  }));
  return create(DeclaredStackSchema, {
    items: [{ object: { case: 'network', value: create(NetworkSpecSchema, network) } }, ...specs],
  });
}
