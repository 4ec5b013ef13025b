import { create, DeploymentOrderSchema, type Deployment, type DeploymentOrder } from '../../../api/index.js';
import {
  Code,
  isSwarmError,
  newId,
  pollUntil,
  printable,
  sleep,
  SwarmError,
  type Random,
} from '../../../base/index.js';
import { ManagerSilent, pollBy, type Connection, type Report } from '../../connection.js';
import { deployedBy, isInTheWay } from '../../stacks/model/index.js';
import type { Following } from './follow.js';
import type { PlannedDeployment } from './planned-deployment.js';
import { readDeployments } from './records.js';

const POLL_PERIOD_MS = 500;

/** A swarm without a leader answers with UNKNOWN, as stock does, also when a call that was accepted is repeated. */
const WITHOUT_ANSWER = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.UNKNOWN];

/**
 * The most plans that one command makes. A command that waits for its turn needs a new plan after each other
 * deployment.
 */
const PLANS_MAX = 20;

/** The leader takes 200 characters. */
const ACCOUNT_LENGTH_MAX = 128;

/** The volumes that a plan expects on a node, with that node's id and name. */
export interface VolumeClaim {
  readonly volumes: readonly string[];
  readonly nodeId: string;
  readonly node: string;
}

/** A plan to which the user has agreed. */
export interface Agreed {
  readonly planned: PlannedDeployment;
  readonly claims?: readonly VolumeClaim[];
}

/** What `submitDeployment` needs to plan a stack, ask the user and deploy. */
export interface Submission {
  readonly stack: string;
  /** All plans are sent with the same order, so at most one of them is carried out. */
  readonly order: DeploymentOrder;
  readonly takeOver: boolean;
  /** Makes a plan, and throws unless the user agrees to it. */
  readonly agree: (isFirst: boolean) => Promise<Agreed>;
  /** Takes the backups that precede the deployment, once it is its turn. Throws if they fail. */
  readonly backUp?: (() => Promise<DeploymentOrder['snapshots']>) | undefined;
  /** For the wait for the stack's turn and for the deployment together. */
  readonly timeoutMs?: number | undefined;
  /** Whether `agree` asks somebody. The time then starts over after each answer. */
  readonly asks: boolean;
}

/** What is reported until the leader has accepted a deployment. */
export type SubmitEvent =
  | { readonly kind: 'plan-outdated' | 'stopped-waiting' | 'answer-lost' }
  | { readonly kind: 'waiting-for-turn'; readonly other: Deployment }
  /** The deployment has not been accepted, but this volume was already assigned to a node for it. */
  | { readonly kind: 'volume-stays-assigned'; readonly volume: string; readonly node: string };

/** Thrown if the stack has changed since it was planned, so that it needs a new plan. */
export class PlanOutdated extends SwarmError {
  constructor(stack: string) {
    super(Code.ABORTED, `${stack} has changed since the plan was made`);
  }
}

/** The time has run out before the stack's turn came. */
export class StackBusy extends SwarmError {
  constructor(readonly other: Deployment) {
    const by = deployedBy(other) || 'somebody';
    super(Code.DEADLINE_EXCEEDED, `gave up waiting for the deployment by ${by}, and changed no service`);
  }
}

/**
 * Makes the protocol's `DeploymentOrder`: the id that makes a request idempotent, and who sends it from which commit.
 */
export function orderOf(id: string, account: string, commit = ''): DeploymentOrder {
  return create(DeploymentOrderSchema, { id, account: printable(account).trim().slice(0, ACCOUNT_LENGTH_MAX), commit });
}

export type ClientFacts = Pick<DeploymentOrder, 'account' | 'commit'>;

export interface OrderDeps {
  /** Who runs this program, and the git commit of a directory. Absent where there is no machine. */
  readonly describeClient?: (directory: string | undefined, signal: AbortSignal) => Promise<ClientFacts>;
  readonly files: { readonly random: Random };
}

/**
 * Makes a `DeploymentOrder` with a new id.
 * @param directory that of the project, if the deployment comes from one.
 */
export async function newOrder(
  { signal }: Connection,
  { describeClient, files }: OrderDeps,
  directory?: string,
): Promise<DeploymentOrder> {
  const { account = '', commit } = (await describeClient?.(directory, signal)) ?? {};
  return orderOf(newId(files.random), account, commit);
}

/** Has the leader accept a plan that the user has seen. Whenever the stack has changed since, it begins again. */
export async function submitDeployment(
  connection: Connection,
  submission: Submission,
  report: Report<SubmitEvent>,
): Promise<Following> {
  const { stack, order, takeOver, agree, backUp, asks, timeoutMs } = submission;
  const { clock, signal } = connection;
  const assigned = new Map<string, string>();
  let deadlineMs = Infinity;
  const attempt = async (isFirst: boolean): Promise<Following> => {
    const { planned, claims = [] } = await agree(isFirst);
    if (isFirst || asks) deadlineMs = connection.timeLimit.deadlineMs(timeoutMs);
    for (let isClaimed = false; ; isClaimed = true) {
      if (!takeOver) await awaitTurn(connection, stack, deadlineMs, report);
      const snapshots = (await backUp?.()) ?? {};
      if (!isClaimed && claims.length > 0) {
        // Another deployment may have put these volumes to use on another node.
        if (await planned.isOutdated()) throw new PlanOutdated(stack);
        for (const { volumes, nodeId, node } of claims) {
          await connection.data.assignData({ volumes: [...volumes], nodeId, keepOutdated: true }, connection.call);
          for (const volume of volumes) assigned.set(volume, node);
        }
      }
      const outcome = await reportingLoss(connection, planned.deploy({ ...order, snapshots }, takeOver), report);
      if (outcome.case === 'accepted') return { deployment: outcome.value, reread: planned.reread, deadlineMs };
      if (outcome.case === 'outdated') throw new PlanOutdated(stack);
      await sleep(clock, POLL_PERIOD_MS, signal);
    }
  };
  try {
    return await untilPlanHolds(attempt, report);
  } catch (error) {
    for (const [volume, node] of assigned) await report({ kind: 'volume-stays-assigned', volume, node });
    throw error;
  }
}

/** Repeats an attempt to plan, ask and deploy for as long as it throws PlanOutdated. */
export async function untilPlanHolds<T>(
  attempt: (isFirst: boolean) => Promise<T>,
  report: Report<SubmitEvent>,
): Promise<T> {
  for (let plans = 1; ; plans++) {
    try {
      return await attempt(plans === 1);
    } catch (error) {
      if (!(error instanceof PlanOutdated)) throw error;
      if (plans === PLANS_MAX) {
        const remedy = 'stop whatever keeps changing the stack, and try again';
        const text = `${error.message}, ${plans} times in a row, so no service was changed: ${remedy}`;
        throw new SwarmError(Code.ABORTED, text);
      }
      await report({ kind: 'plan-outdated' });
    }
  }
}

/** Reports `answer-lost` if the call ends without an answer, because the swarm may have accepted it nevertheless. */
export function reportingLoss<T>({ signal }: Connection, call: Promise<T>, report: Report<SubmitEvent>): Promise<T> {
  return call.catch(async (error: unknown) => {
    const isAnswerLost = signal.aborted || WITHOUT_ANSWER.some((code) => isSwarmError(error, code));
    if (isAnswerLost) await report({ kind: 'answer-lost' });
    throw error;
  });
}

async function awaitTurn(
  connection: Connection,
  stack: string,
  deadlineMs: number,
  report: Report<SubmitEvent>,
): Promise<void> {
  const { clock, signal } = connection;
  let reportedNumber: number | undefined;
  const poll = async (): Promise<true | undefined> => {
    const deployments = await pollBy(connection, deadlineMs, (limited) => readDeployments(limited, stack));
    const other = deployments.findLast(isInTheWay);
    if (other === undefined) return true;
    if (clock.monotonicMs() >= deadlineMs) throw new StackBusy(other);
    if (reportedNumber !== other.number) await report({ kind: 'waiting-for-turn', other });
    reportedNumber = other.number;
    return undefined;
  };
  try {
    await pollUntil(poll, { clock, signal, periodMs: POLL_PERIOD_MS });
  } catch (error) {
    if (!(error instanceof ManagerSilent)) throw error;
    throw new SwarmError(error.code, 'gave up waiting, because the manager does not answer, and changed no service');
  } finally {
    if (signal.aborted) await report({ kind: 'stopped-waiting' });
  }
}
