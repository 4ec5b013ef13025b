import {
  create,
  DeclaredStackSchema,
  encodedLength,
  OutdatedPlanSchema,
  PlannedStep_Kind,
  StackItemSchema,
  type Acceptance,
  type DeclaredStack,
  type Deployment,
  type DeploymentOrder,
  type StackItem,
  type StackPlan,
} from '../../../api/index.js';
import { Code, isSwarmError, SwarmError, type Random } from '../../../base/index.js';
import { patiently } from '../../../features/connection.js';
import { basisOf } from '../../../features/deployments/manager/index.js';
import { DEPLOYMENT_KIND, deploymentResourceName, deploymentsIn } from '../../../features/deployments/model/index.js';
import type { CallOptions } from '../../../rpc/index.js';
import type { Session } from '../session.js';
import { unchangeableNetworks } from './stored-networks.js';
import { stackSurroundings, storeOf } from './swarm-copy.js';

/** Items of one message. A manager takes messages of 4 MiB, and an item may have 1.5. */
const MESSAGE_BYTES_MAX = 2 ** 20;

/** The leader plans every task of the stack before it answers. */
const CALL_TIMEOUT_MS = 120_000;

/** A stack that is planned, and the way to deploy it. */
export interface Deployer {
  readonly plan: StackPlan;
  /** Whether the stack is no longer in the state for which it was planned. */
  isOutdated(): Promise<boolean>;
  /** Repeating it with the same order does no harm. */
  deploy(order: DeploymentOrder, takeOver: boolean): Promise<Acceptance['outcome']>;
  /** The record of a deployment as it is now. */
  readonly look: Look;
}

export type Look = (deployment: Deployment) => Promise<Deployment>;

export interface DeclaredWish {
  readonly stack: string;
  readonly declared: DeclaredStack;
  /** Volumes that will be assigned first, with the id of their node. */
  readonly claims: Readonly<Record<string, string>>;
}

/** Has the leader plan the stack. In the place of a stock or older one, this program does its work. */
export async function planStack(session: Session, wish: DeclaredWish, random: Random): Promise<Deployer> {
  try {
    const plan = await askForPlan(session, wish);
    const { stack, declared } = wish;
    const { basis } = plan;
    const deployer: Deployer = {
      plan,
      isOutdated: async () => (await askForPlan(session, emptyWish(stack))).basis !== basis,
      deploy: async (order, takeOver) => {
        const head = { stack, order, takeOver, basis };
        const send = () => session.deployments.deployStack(inMessages(head, declared), longCall(session));
        return (await patiently(session, send)).outcome;
      },
      look: lookAtRecord(session),
    };
    return basis === '' ? await checkedHere(session, wish, deployer) : deployer;
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    const { planForOlderLeader } = await import('./older-leader.js');
    return checkedHere(session, wish, await planForOlderLeader(session, wish, random));
  }
}

export function emptyWish(stack: string): DeclaredWish {
  return { stack, declared: create(DeclaredStackSchema), claims: {} };
}

export function longCall({ signal }: Session): CallOptions {
  return { signal, timeoutMs: CALL_TIMEOUT_MS };
}

function askForPlan(session: Session, { stack, declared, claims }: DeclaredWish): Promise<StackPlan> {
  const ask = () => session.deployments.planStack(inMessages({ stack, claims }, declared), longCall(session));
  return patiently(session, ask);
}

/** A stock or older leader compares no networks, and checks no basis. So this program does both. */
async function checkedHere(
  session: Session,
  { stack, declared }: DeclaredWish,
  deployer: Omit<Deployer, 'isOutdated'>,
): Promise<Deployer> {
  const read = () => patiently(session, () => stackSurroundings(session, stack));
  const swarm = await read();
  const isOutdated = async () => basisOf(stack, await read()) !== basisOf(stack, swarm);
  const networks = storeOf(session, swarm).view((tx) => unchangeableNetworks(tx, stack, declared.items));
  const steps = deployer.plan.steps.map((step) =>
    step.kind === PlannedStep_Kind.NETWORK ? (networks.get(step.name) ?? step) : step,
  );
  return {
    ...deployer,
    plan: { ...deployer.plan, steps },
    isOutdated,
    deploy: async (order, takeOver) =>
      (await isOutdated()) ? { case: 'outdated', value: create(OutdatedPlanSchema) } : deployer.deploy(order, takeOver),
  };
}

export function lookAtRecord(session: Session): Look {
  return async ({ stack, number }) => {
    const [found] = await readRecords(session, { names: [deploymentResourceName(stack, number)] });
    if (found === undefined) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} was removed meanwhile`);
    return found;
  };
}

/** Oldest first. */
export async function readDeployments(session: Session, stack: string): Promise<readonly Deployment[]> {
  const found = await readRecords(session, { namePrefixes: [deploymentResourceName(stack, '')] });
  return found.filter((deployment) => deployment.stack === stack);
}

async function readRecords(session: Session, filters: object): Promise<readonly Deployment[]> {
  const request = { filters: { ...filters, kind: DEPLOYMENT_KIND } };
  return deploymentsIn(
    (await patiently(session, () => session.control.listResources(request, session.call))).resources,
  );
}

async function* inMessages<T extends object>(
  head: T,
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
  yield { ...head, declared: { ...declared, items: first } };
  for (const items of rest) yield { ...({} as Partial<T>), declared: create(DeclaredStackSchema, { items }) };
}
