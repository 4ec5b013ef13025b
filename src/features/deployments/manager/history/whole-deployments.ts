import {
  create,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  timestampFromMs,
  type Deployment,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import {
  deployedBy,
  deploymentsOf,
  isFinished,
  putDeployment,
  revisionsOf,
  servicesOfStack,
} from '../../model/index.js';
import { followed } from './stack-deployments.js';
import { markFor } from './stack-plan.js';
import { recordIn, recordResource, storeRecord } from './stack-record.js';
import { wayBackOf } from './stack-restore.js';
import { isPresent, markRevision, recordRevision, REVISIONS_BYTES_MAX } from './stack-revision.js';
import { viewOf } from './stack-steps.js';

interface Moment {
  readonly random: Random;
  readonly nowMs: number;
}

/**
 * Begins a deployment that comes whole, before its first change. Deployments that still run are overtaken. The caller
 * stores the result.
 */
export function startWriting(
  tx: WriteTransaction,
  begun: Pick<Deployment, 'stack' | 'origin' | 'user' | 'order'>,
  { random, nowMs }: Moment,
): Deployment {
  const { stack } = begun;
  const last = rememberPresent(tx, stack, { random, nowMs });
  const earlier = deploymentsOf(tx, stack);
  const number = Math.max(last, earlier.at(-1)?.number ?? 0) + 1;
  const startedAt = timestampFromMs(nowMs);
  const deployment = create(DeploymentSchema, { ...begun, number, startedAt, state: Deployment_State.WRITING });
  const what = begun.origin === Deployment_Origin.ROLLBACK ? 'a rollback' : 'another deployment';
  const reason = `${what} by ${deployedBy(deployment) || 'somebody'} has taken over`;
  for (const other of earlier.filter((one) => !isFinished(one))) {
    putDeployment(tx, random, { ...other, state: Deployment_State.OVERTAKEN, reason, endedAt: startedAt });
  }
  return deployment;
}

/** Makes a revision of what the stack is now, so that there is a way back. Returns the number of its last deployment. */
export function rememberPresent(tx: WriteTransaction, stack: string, { random, nowMs }: Moment): number {
  const view = viewOf(tx, { stack, nowMs });
  const earlier = deploymentsOf(tx, stack);
  if (view.services.length > 0 && earlier.at(-1)?.state !== Deployment_State.WRITING) {
    const present = view.present ?? recordRevision(tx, random, { stack, services: view.services });
    const mark = markFor({ ...view, present });
    // The tasks of a deployment without a verdict may be about to crash.
    const isEarly =
      mark === 'ran' && earlier.some((one) => one.origin === Deployment_Origin.DEPLOY && !isFinished(one));
    if (mark !== undefined && !isEarly && present.bytes <= REVISIONS_BYTES_MAX) markRevision(tx, present, mark);
    storeRecord(tx, random, stack, view.record);
  }
  return view.record.last.number;
}

/** Stores the deployment after its last change, with the revision that the stack is now. */
export function finishWriting(tx: WriteTransaction, written: Deployment, { random, nowMs }: Moment): Deployment {
  const { stack, number, origin } = written;
  const services = servicesOfStack(tx, stack);
  const whole = { number, by: origin === Deployment_Origin.DEPLOY ? 'person' : 'rollback' } as const;
  storeRecord(tx, random, stack, followed(tx, recordIn(recordResource(tx, stack)), { stack, services, nowMs, whole }));
  const newest = revisionsOf(tx, stack).at(-1);
  const isKnown = newest !== undefined && isPresent(tx, newest, services);
  const revision = isKnown ? newest : recordRevision(tx, random, { stack, services });
  const deployment: Deployment = {
    ...written,
    state: Deployment_State.RUNNING,
    services: written.services.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    revision: revision.bytes > REVISIONS_BYTES_MAX ? 0 : revision.number,
    // If it has changed nothing in a stack that ran, there is nothing to undo.
    ...(!revision.hasRun && wayBackOf(tx, revisionsOf(tx, stack), services)),
  };
  putDeployment(tx, random, deployment);
  return deployment;
}
