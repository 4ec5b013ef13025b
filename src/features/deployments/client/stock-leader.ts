import { checkTaskTemplates } from '../../../agent/index.js';
import {
  create,
  DeployedService_Change,
  Deployment_Origin,
  DeploymentSchema,
  onLatest,
  timestampFromMs,
  type DeployedService,
  type Deployment,
  type Secret,
  type Service,
  type StackItem,
} from '../../../api/index.js';
import { Code, errorText, Pace, SwarmError, type Random } from '../../../base/index.js';
import { type Connection, withRetries } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import {
  deployedService,
  itemName,
  itemsToWrite,
  judgeDeployment,
  planStack,
  desiredServiceOf,
} from '../manager/index.js';
import { rehearse } from '../../../manager/rehearsal.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { StackToPlan, PlannedDeployment } from './planned-deployment.js';
import { stackSurroundings, storeOf, wholeSwarm } from './swarm-copy.js';

const { CREATED, UPDATED, REMOVED } = DeployedService_Change;

/**
 * Plans a stack for a stock leader, which has no Deployments service. The client does the leader's work: it
 * plans on a copy of the swarm, makes the changes one by one, and judges their progress. The deployment's record exists
 * only in the client's memory.
 */
export async function planForStockLeader(
  connection: Connection,
  wanted: StackToPlan,
  random: Random,
): Promise<Omit<PlannedDeployment, 'isOutdated'>> {
  const { clock, signal } = connection;
  const { stack, declared } = wanted;
  const swarm = await wholeSwarm(connection, stack, declared.items);
  const secrets = await Promise.all(swarm.secrets.map((secret) => withKnownData(connection, secret, declared.items)));
  const plan = await planStack(
    { ...swarm, secrets },
    { ...wanted, user: '' },
    {
      rehearse: (copy) => rehearse(copy, { clock, random, checkTemplate: checkTaskTemplates }, signal),
      permitsOf: () => undefined,
      pace: new Pace(clock, signal),
    },
  );
  return {
    plan,
    deploy: async (order) => {
      const started = { stack, order, origin: Deployment_Origin.DEPLOY, startedAt: timestampFromMs(clock.nowMs()) };
      const services = await writeOneByOne(connection, wanted).catch((error: unknown) => {
        throw new SwarmError(Code.ABORTED, `${errorText(error)}; the same command completes the deployment`);
      });
      return { case: 'accepted', value: create(DeploymentSchema, { ...started, services }) };
    },
    reread: (limited, deployment) => withRetries(limited, () => judgeFromApi(limited, deployment)),
  };
}

/**
 * Returns a stored secret with data for the copy of the swarm. Clients cannot read a secret's data, so the declared
 * data are assumed to be the stored ones, unless the leader says that they differ. A stock leader cannot compare them.
 * If they do differ, it refuses the update of the secret during the deployment.
 */
async function withKnownData(
  { explain, call }: Connection,
  secret: Secret,
  items: readonly StackItem[],
): Promise<Secret> {
  const { id, spec } = secret;
  const object = items.find(
    (item) => item.object.case === 'secret' && itemName(item) === spec?.annotations?.name,
  )?.object;
  if (spec === undefined || object?.case !== 'secret') return secret;
  const { data } = object.value;
  const answer = await explain.compareSecret({ secretId: id, data }, call).catch(unlessUnknown);
  return answer?.same === false ? secret : { ...secret, spec: { ...spec, data } };
}

async function writeOneByOne(connection: Connection, { stack, declared }: StackToPlan): Promise<DeployedService[]> {
  const before = storeOf(connection, await stackSurroundings(connection, stack, declared.items));
  const items = before.view((tx) => itemsToWrite(tx, stack, declared));
  const entries: DeployedService[] = [];
  for (const item of items) entries.push(...(await before.view((tx) => writeOther(connection, tx, item))));
  // Read the swarm again: the services need the ids of the networks, secrets and configs that were just created.
  const after = storeOf(connection, await stackSurroundings(connection, stack, declared.items));
  const { control, call } = connection;
  for (const { object } of items) {
    if (object.case !== 'service') continue;
    const { serviceId, spec } = after.view((tx) => desiredServiceOf(tx, object.value, { stack, permits: undefined }));
    const read = async () => (await control.getService({ serviceId }, call)).service as Service;
    const update = ({ meta }: Service) =>
      control.updateService({ serviceId, serviceVersion: meta?.version, spec }, call);
    const { service } = await (serviceId === '' ? control.createService({ spec }, call) : onLatest(read, update));
    if (service !== undefined) entries.push(deployedService(service, serviceId === '' ? CREATED : UPDATED));
  }
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Writes a network, secret or config, or removes a service. Other items are ignored. Returns the entries of removed
 * services. `tx` is read only before the first `await`, because it is not valid afterwards.
 */
async function writeOther(
  { control, call }: Connection,
  tx: ReadTransaction,
  item: StackItem,
): Promise<DeployedService[]> {
  const { object } = item;
  const name = by.name(itemName(item));
  if (object.case === 'network') {
    if (tx.find('network', name).length === 0) await control.createNetwork({ spec: object.value }, call);
  } else if (object.case === 'secret') {
    const [old] = tx.find('secret', name);
    const spec = object.value;
    if (old === undefined) await control.createSecret({ spec }, call);
    else await control.updateSecret({ secretId: old.id, secretVersion: old.meta?.version, spec }, call);
  } else if (object.case === 'config') {
    const [old] = tx.find('config', name);
    const spec = object.value;
    if (old === undefined) await control.createConfig({ spec }, call);
    else await control.updateConfig({ configId: old.id, configVersion: old.meta?.version, spec }, call);
  } else if (object.case === 'removal') {
    const removed = tx.find('service', name);
    for (const { id } of removed) await control.removeService({ serviceId: id }, call);
    return removed.map((service) => deployedService(service, REMOVED));
  }
  return [];
}

async function judgeFromApi({ control, call, clock }: Connection, deployment: Deployment): Promise<Deployment> {
  const serviceIds = deployment.services.map(({ serviceId }) => serviceId);
  const [{ services }, { tasks }, { nodes }] = await Promise.all([
    control.listServices({ filters: { idPrefixes: serviceIds } }, call),
    control.listTasks({ filters: { serviceIds } }, call),
    control.listNodes({}, call),
  ]);
  const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  return judgeDeployment(deployment, {
    serviceOf: (id) => services.find((service) => service.id === id),
    // The list is needed only to find members of a replicated group that wait for each other. A stock leader
    // updates all members at once, so the list can stay empty.
    services: () => [],
    tasksOf: (id) => byService.get(id) ?? [],
    nodes: new Map(nodes.map((node) => [node.id, node])),
    nowMs: clock.nowMs(),
  });
}
