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
import { checkLossesNamed, parseLossIds } from '../../../specs/losses.js';
import { ManagerSilent, pollBy, type Connection, type Report } from '../../connection.js';
import { deployedBy, isInTheWay } from '../../stacks/model/index.js';
import { lossesOfPlan } from '../manager/index.js';
import type { Following } from './follow.js';
import type { PlannedDeployment } from './planned-deployment.js';
import { readDeployments } from './records.js';

const POLL_PERIOD_MS = 500;

/**
 * The errors after which the client cannot know whether its request was accepted. UNKNOWN is among them because a swarm
 * without a leader answers with it, as stock Docker does, even to the retry of a request that was accepted.
 */
const WITHOUT_ANSWER = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.UNKNOWN];

/**
 * How often one command plans before it gives up. The limit is high because a command that waits for its turn must plan
 * again after each deployment that runs before it.
 */
const PLANS_MAX = 20;

/**
 * The length to which the name of who deploys (`account`, such as `ann@laptop`) is cut. It is safely below the leader's
 * limit of 200 characters.
 */
const ACCOUNT_LENGTH_MAX = 128;

/** Volumes that the client assigns to a node just before it deploys, with that node's id and name. */
export interface VolumeClaim {
  readonly volumes: readonly string[];
  readonly nodeId: string;
  readonly node: string;
  /** Those of the volumes whose services are spread over nodes, with the other nodes that have a copy. */
  readonly spread?: { readonly volume: string; readonly otherNodeIds: string[] }[];
}

/** A plan to which the user has agreed. */
export interface Agreed {
  readonly planned: PlannedDeployment;
  readonly claims?: readonly VolumeClaim[];
  /** The ids of the losses that the user has named. */
  readonly lose?: readonly string[] | undefined;
}

/** What `submitDeployment` needs to plan a stack, ask the user and deploy. */
export interface Submission {
  readonly stack: string;
  /** Every attempt is sent with this same `DeploymentOrder`, so the leader carries out at most one of them. */
  readonly order: DeploymentOrder;
  /** Whether to overtake a running deployment of the stack, instead of waiting for it (`--replace-running`). */
  readonly takeOver: boolean;
  /** Makes a plan, and throws unless the user agrees to it. */
  readonly agree: (isFirst: boolean) => Promise<Agreed>;
  /**
   * Backs up volumes once no other deployment is in the way, and returns the snapshot ids by volume. Throws if that
   * fails.
   */
  readonly backUp?: (() => Promise<DeploymentOrder['snapshots']>) | undefined;
  /** One timeout for both: the wait for other deployments of the stack, and the deployment itself. */
  readonly timeoutMs?: number | undefined;
  /** Whether `agree` prompts the user. If so, the timeout starts again after each answer. */
  readonly asks: boolean;
}

/**
 * What is reported until the leader has accepted a deployment. `stopped-waiting` means that the command was interrupted
 * while it waited for another deployment. `answer-lost` means that the leader may or may not have accepted the request.
 */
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

/** Thrown if the timeout passes while another deployment of the stack is still running. */
export class StackBusy extends SwarmError {
  constructor(readonly other: Deployment) {
    const by = deployedBy(other) || 'somebody';
    super(Code.DEADLINE_EXCEEDED, `gave up waiting for the deployment by ${by}, and changed no service`);
  }
}

/**
 * Makes the protocol's `DeploymentOrder`, which identifies a client's request for a deployment or a rollback.
 * @param id makes the request idempotent.
 * @param account who runs the client, such as `ann@laptop`.
 * @param commit the git commit that is deployed.
 */
export function orderOf(id: string, account: string, commit = ''): DeploymentOrder {
  return create(DeploymentOrderSchema, { id, account: printable(account).trim().slice(0, ACCOUNT_LENGTH_MAX), commit });
}

/** Who runs the client, such as `ann@laptop`, and the git commit that is deployed. */
export type ClientFacts = Pick<DeploymentOrder, 'account' | 'commit'>;

/** What `newOrder` needs. */
export interface OrderDeps {
  /**
   * Finds out who runs this program, and the git commit of a directory. Without it, the `DeploymentOrder` names
   * neither.
   */
  readonly describeClient?: (directory: string | undefined, signal: AbortSignal) => Promise<ClientFacts>;
  readonly files: { readonly random: Random };
}

/**
 * Makes a `DeploymentOrder` with a new id.
 * @param directory the directory of the Compose project, if there is one. The result gets its git commit.
 */
export async function newOrder(
  { signal }: Connection,
  { describeClient, files }: OrderDeps,
  directory?: string,
): Promise<DeploymentOrder> {
  const { account = '', commit } = (await describeClient?.(directory, signal)) ?? {};
  return orderOf(newId(files.random), account, commit);
}

/**
 * Plans a stack, gets the user's agreement, waits for other deployments of the stack, and sends the deployment to the
 * leader. If the stack has changed since the plan, it starts again with a new plan. Returns once the leader has
 * accepted.
 */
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
    const { planned, claims = [], lose = [] } = await agree(isFirst);
    // The leader checks too, but it does not know what only the client has found, and a stock leader knows nothing.
    checkLossesNamed(lossesOfPlan(planned.plan), lose, withOption);
    if (isFirst || asks) deadlineMs = connection.timeLimit.deadlineMs(timeoutMs);
    for (let isClaimed = false; ; isClaimed = true) {
      if (!takeOver) await awaitTurn(connection, stack, deadlineMs, report);
      const snapshots = (await backUp?.()) ?? {};
      if (!isClaimed && claims.length > 0) {
        // Check the plan before assigning the volumes: a deployment that ran meanwhile may use them on another node.
        if (await planned.isOutdated()) throw new PlanOutdated(stack);
        for (const claim of claims) {
          await assignClaim(connection, claim);
          for (const volume of claim.volumes) assigned.set(volume, claim.node);
        }
      }
      const outcome = await reportingLoss(
        connection,
        planned.deploy({ ...order, snapshots, lose: [...lose] }, takeOver),
        report,
      );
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

/** How a program names losses. A command has refused them before, when it showed its plan. */
export function withOption(ids: string): string {
  return `repeat the call with the option lose: ${JSON.stringify(parseLossIds(ids))}`;
}

export async function assignClaim(
  { data, call }: Connection,
  { volumes, nodeId, spread = [] }: VolumeClaim,
): Promise<void> {
  await data.assignData({ volumes: [...volumes], nodeId, keepOutdated: true, spread }, call);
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

/**
 * Awaits a call to the leader, and passes on its result or error. If the leader's answer is lost, it first reports the
 * event `answer-lost`, because the swarm may have accepted the call nevertheless.
 */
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
