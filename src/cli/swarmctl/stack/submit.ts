import type { Deployment, DeploymentOrder } from '../../../api/index.js';
import { Code, isSwarmError, sleep, SwarmError } from '../../../base/index.js';
import { deployedBy, isInTheWay } from '../../../features/deployments/model/index.js';
import { ago } from '../render/human.js';
import { oneLine } from '../render/text.js';
import type { Session } from '../session.js';
import { readDeployments, type Deployer } from './deployer.js';

const LOOK_PERIOD_MS = 500;

/** A swarm without a leader answers with UNKNOWN, as stock does, also when a call that was accepted is repeated. */
const WITHOUT_ANSWER = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.UNKNOWN];

/** Of one command. Of those that wait for a stack, each needs a new plan whenever another has had its turn. */
const PLANS_MAX = 20;

export class PlanOutdated extends SwarmError {
  constructor(stack: string) {
    super(Code.ABORTED, `${stack} has changed since the plan was made`);
  }
}

/** Repeats an attempt to plan, ask and deploy for as long as it throws PlanOutdated. */
export async function untilPlanHolds<T>(session: Session, attempt: (isFirst: boolean) => Promise<T>): Promise<T> {
  for (let plans = 1; ; plans++) {
    try {
      return await attempt(plans === 1);
    } catch (error) {
      if (!(error instanceof PlanOutdated)) throw error;
      if (plans === PLANS_MAX) {
        const remedy = 'stop whatever keeps changing the stack, and try again';
        throw new SwarmError(
          Code.ABORTED,
          `${error.message}, ${plans} times in a row, so no service was changed: ${remedy}`,
        );
      }
      await session.note(`${error.message}; this is the new plan`);
    }
  }
}

export interface Submission {
  readonly stack: string;
  readonly order: DeploymentOrder;
  readonly takeOver: boolean;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** Changes the swarm for the deployment's sake. It is called once, when the turn has come. */
  readonly prepare?: () => Promise<void>;
}

/** Waits for the stack's turn, and has the leader accept the deployment. @throws PlanOutdated */
export async function submit(session: Session, deployer: Deployer, submission: Submission): Promise<Deployment> {
  const { stack, order, takeOver } = submission;
  for (let isFirst = true; ; isFirst = false) {
    if (!takeOver) await awaitTurn(session, submission);
    if (isFirst) await submission.prepare?.();
    const outcome = await orUnsure(session, stack, deployer.deploy(order, takeOver));
    if (outcome.case === 'accepted') return outcome.value;
    if (outcome.case === 'outdated') throw new PlanOutdated(stack);
    await sleep(session.clock, LOOK_PERIOD_MS, session.signal);
  }
}

/** Tells the user if a call that deploys has ended without an answer. */
export async function orUnsure<T>(session: Session, stack: string, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    const unsure = `the swarm may have got the deployment, and then goes on: see ${session.command} stack follow ${stack}`;
    const isLost = WITHOUT_ANSWER.some((code) => isSwarmError(error, code));
    if (session.signal.aborted || isLost) await session.note(`swarmctl: ${unsure}`);
    throw error;
  }
}

async function awaitTurn(session: Session, { stack, deadlineMs }: Submission): Promise<void> {
  const { clock, signal } = session;
  let told: number | undefined;
  try {
    for (;;) {
      const other = (await readDeployments(session, stack)).findLast(isInTheWay);
      if (other === undefined) return;
      const which = `the deployment that ${deployedBy(other) || 'somebody'} began ${ago(other.startedAt, clock.nowMs())}`;
      if (clock.monotonicMs() >= deadlineMs) {
        throw new SwarmError(
          Code.DEADLINE_EXCEEDED,
          `gave up waiting for ${which}, and changed no service: add --take-over to replace it`,
        );
      }
      if (told !== other.number) await session.note(oneLine(`waiting for ${which}; --take-over would replace it`));
      told = other.number;
      await sleep(clock, LOOK_PERIOD_MS, signal);
    }
  } finally {
    if (signal.aborted) await session.note('swarmctl: stopped waiting; no service was changed');
  }
}
