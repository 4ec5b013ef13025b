import {
  create,
  DeclaredStackSchema,
  encodedLength,
  OutdatedPlanSchema,
  PlannedStep_Kind,
  StackItemSchema,
  type DeclaredStack,
  type StackItem,
  type StackPlan,
} from '../../../api/index.js';
import { Code, isSwarmError, type Random } from '../../../base/index.js';
import { longCall, withRetries, type Connection } from '../../connection.js';
import { basisOf } from '../manager/index.js';
import type { PlannedDeployment, StackToPlan } from './planned-deployment.js';
import { readRecord } from './records.js';
import { planStoredNetworks } from './stored-networks.js';
import { stackSurroundings, storeOf } from './swarm-copy.js';

/**
 * Once a message of a request has this size, further items go into the next message. A manager accepts messages of 4
 * MiB, and the last item may add 1.5 MiB.
 */
const MESSAGE_BYTES_MAX = 2 ** 20;

/**
 * Asks the leader to plan the stack. A stock leader has no Deployments service, so the client then makes the
 * plan itself.
 */
export async function planDeployment(
  connection: Connection,
  wanted: StackToPlan,
  random: Random,
): Promise<PlannedDeployment> {
  try {
    const plan = await askForPlan(connection, wanted);
    const { stack, declared, adoption, variableSources } = wanted;
    const { basis } = plan;
    return {
      plan,
      isOutdated: async () => (await askForPlan(connection, emptyStack(stack, declared.previewMs))).basis !== basis,
      deploy: async (order, takeOver) => {
        const header = { stack, order, takeOver, basis, adoption, variableSources };
        // An adoption gets a call without a timeout, because the leader first waits for Compose's containers to stop.
        // The leader limits that wait itself.
        const call = adoption === undefined ? longCall(connection) : connection.stream;
        const send = () => connection.deployments.deployStack(inMessages(header, declared), call);
        return (await withRetries(connection, send)).outcome;
      },
      reread: readRecord,
    };
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED) || wanted.adoption !== undefined) throw error;
    const { planForStockLeader } = await import('./stock-leader.js');
    return withClientSideChecks(connection, wanted, await planForStockLeader(connection, wanted, random));
  }
}

/** A stack without items. Planning it checks the user's rights and returns the current basis. */
export function emptyStack(stack: string, previewMs = 0): StackToPlan {
  return { stack, declared: create(DeclaredStackSchema, { previewMs }), claims: {} };
}

function askForPlan(connection: Connection, { stack, declared, claims }: StackToPlan): Promise<StackPlan> {
  const ask = () => connection.deployments.planStack(inMessages({ stack, claims }, declared), longCall(connection));
  return withRetries(connection, ask);
}

/**
 * Adds two checks that a stock leader does not make: whether the settings of an existing network would have to
 * change, and whether the stack has changed between the plan and the deployment.
 */
async function withClientSideChecks(
  connection: Connection,
  { stack, declared }: StackToPlan,
  planned: Omit<PlannedDeployment, 'isOutdated'>,
): Promise<PlannedDeployment> {
  const read = () => withRetries(connection, () => stackSurroundings(connection, stack));
  const swarm = await read();
  const isOutdated = async () => basisOf(stack, await read()) !== basisOf(stack, swarm);
  const networks = storeOf(connection, swarm).view((tx) => planStoredNetworks(tx, stack, declared.items));
  const steps = planned.plan.steps.map((step) =>
    step.kind === PlannedStep_Kind.NETWORK ? (networks.get(step.name) ?? step) : step,
  );
  return {
    ...planned,
    plan: { ...planned.plan, steps },
    isOutdated,
    deploy: async (order, takeOver) =>
      (await isOutdated()) ? { case: 'outdated', value: create(OutdatedPlanSchema) } : planned.deploy(order, takeOver),
  };
}

/** Splits a request into the messages of a stream. The first has the header, and the others only have further items. */
async function* inMessages<T extends object>(
  header: T,
  declared: DeclaredStack,
): AsyncGenerator<Partial<T> & { readonly declared: DeclaredStack }> {
  const groups: StackItem[][] = [[]];
  let bytes = 0;
  for (const item of declared.items) {
    if (bytes > MESSAGE_BYTES_MAX) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)?.push(item);
    bytes += encodedLength(StackItemSchema, item);
  }
  const [first = [], ...rest] = groups;
  yield { ...header, declared: { ...declared, items: first } };
  for (const items of rest) yield { ...({} as Partial<T>), declared: create(DeclaredStackSchema, { items }) };
}
