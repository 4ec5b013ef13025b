// Turns the swarm's messages into the plain values of types.ts.
import {
  DeployedService_State,
  Deployment_State,
  nameOf,
  noticeLine,
  PlannedStep_Action,
  PlannedStep_Kind,
  type Deployment as DeploymentRecord,
  type Finding as ListedFinding,
  type Notice,
  type StackPlan,
} from '../api/index.js';
import { Code, errorText, isSwarmError } from '../base/index.js';
import { ProjectRefused } from '../features/compose/client/deps.js';
import type { PlannedRollback } from '../features/deployments/client/index.js';
import { shownSteps, type PlanView } from '../features/deployments/client/plan-view.js';
import { refusalOf } from '../features/deployments/manager/index.js';
import { deployPlanText } from './text/deploy-plan.js';
import { rollbackChangesText } from './text/rollback-plan.js';
import { ClientError, type Deployment, type ErrorCode, type Finding, type Plan, type PlanStep } from './types.js';

const DEPLOYMENT_STATES: Partial<Record<Deployment_State, Deployment['state']>> = {
  [Deployment_State.SUCCEEDED]: 'succeeded',
  [Deployment_State.FAILED]: 'failed',
  [Deployment_State.OVERTAKEN]: 'overtaken',
};

const SERVICE_STATES: Partial<Record<DeployedService_State, Deployment['state']>> = {
  [DeployedService_State.DONE]: 'succeeded',
  [DeployedService_State.FAILED]: 'failed',
  [DeployedService_State.HELD_BACK]: 'failed',
  [DeployedService_State.OVERTAKEN]: 'overtaken',
};

/** A swarm without a leader answers with UNKNOWN. */
const ERROR_CODES: Partial<Record<Code, ErrorCode>> = {
  [Code.UNAVAILABLE]: 'unreachable',
  [Code.UNKNOWN]: 'unreachable',
  [Code.PERMISSION_DENIED]: 'denied',
  [Code.UNAUTHENTICATED]: 'denied',
  [Code.NOT_FOUND]: 'not-found',
  [Code.DEADLINE_EXCEEDED]: 'timeout',
};

/** Throws if the leader would refuse the plan. */
export function planOf(plan: StackPlan, messages: readonly Notice[], view: PlanView = {}): Plan {
  const steps = shownSteps(plan, view);
  const refusal = refusalOf({ ...plan, steps });
  if (refusal !== undefined) throw refusal;
  const warnings = steps.flatMap((step) => [...(step.plan?.warnings ?? []), ...step.risks]);
  return {
    steps: steps.map(({ kind, name, action }) => ({
      kind: PlannedStep_Kind[kind].toLowerCase() as PlanStep['kind'],
      name,
      action: PlannedStep_Action[action].toLowerCase() as PlanStep['action'],
    })),
    warnings: [
      ...new Set([
        ...warnings,
        ...steps.flatMap(({ losses }) => losses.map(({ text }) => text)),
        ...messages.map(noticeLine),
      ]),
    ],
    text: deployPlanText(steps, view.spared, view.files),
  };
}

/** Throws if the leader would refuse the rollback. */
export function rollbackPlanOf({ stack, target, changes, obstacle, risks }: PlannedRollback, prune: boolean): Plan {
  if (obstacle !== '') throw new ClientError('refused', `nothing was changed: ${obstacle}`);
  const step = (name: string, action: PlanStep['action']): PlanStep => ({ kind: 'service', name, action });
  return {
    steps: [
      ...changes.changed.map(({ now }) => step(nameOf(now), 'update')),
      ...changes.created.map((service) => step(nameOf(service), 'create')),
      ...changes.kept.map((service) => step(nameOf(service), prune ? 'remove' : 'keep')),
    ],
    warnings: risks,
    text: rollbackChangesText(stack.names, target, changes, { prune }),
  };
}

export function deploymentOf({ stack, state, revision, wayBack, services }: DeploymentRecord): Deployment {
  return {
    stack,
    state: DEPLOYMENT_STATES[state] ?? 'running',
    revision: revision || undefined,
    previousRevision: wayBack || undefined,
    services: services.map(({ name, state: own, summary, reason }) => ({
      name,
      state: SERVICE_STATES[own] ?? 'running',
      text: `${summary || 'starting'}${reason === '' ? '' : ` (${reason})`}`,
    })),
  };
}

export function findingOf({ id, severity, code, subject, what, why, sinceMs, action, steps }: ListedFinding): Finding {
  const remedy = steps.length > 0 ? steps : [{ sentence: action }];
  return { id, severity, code, subject, what, why, since: new Date(sinceMs), remedy };
}

/** Other errors are faults of this program, and stay as they are. */
export function clientErrorOf(error: unknown, deployment?: Deployment): unknown {
  if (isSwarmError(error)) return new ClientError(ERROR_CODES[error.code] ?? 'refused', errorText(error), deployment);
  return error instanceof ProjectRefused ? new ClientError('refused', error.message) : error;
}
