import {
  create,
  DeclaredStackSchema,
  PlannedStep_Action,
  PlannedStep_Cause,
  PlannedStep_Kind,
  withDetail,
  type PlannedStep,
} from '../../../api/index.js';
import { readStackFile, type StackFileDeps } from '../../../client/stack-file/read-stack-file.js';
import {
  planDeployment,
  stackSurroundings,
  storeOf,
  planStoredNetworks,
} from '../../../features/deployments/client/index.js';
import { withHeldPorts } from '../../../features/deployments/client/held-ports.js';
import type { ShownStep } from '../../../features/deployments/client/plan-view.js';
import { itemName, lossesOfPlan } from '../../../features/deployments/manager/index.js';
import { LOSE_LABEL } from '../../../specs/losses.js';
import { tellLossIds } from '../losses.js';
import type { Session } from '../session.js';
import { showPlan } from './show-plan.js';
import { noteWriter } from './submit.js';

interface FilesToPlan {
  readonly stack: string;
  readonly files: readonly string[];
  readonly prune: boolean;
  readonly showValues: boolean;
}

/** Shows what `docker stack deploy` would do with these files. */
export async function planFiles(
  session: Session,
  { stack, files, prune, showValues }: FilesToPlan,
  world: StackFileDeps,
): Promise<void> {
  const flags = files.flatMap((file) => ['--compose-file', file]);
  const { items, messages } = await readStackFile(session, { stack, flags }, world, noteWriter(session));
  const copy = storeOf(session, await stackSurroundings(session, stack));
  const ignored = copy.view((tx) => planStoredNetworks(tx, stack, items));
  const sent = items.filter((item) => item.object.case !== 'network' || !ignored.has(itemName(item)));
  const declared = create(DeclaredStackSchema, { items: sent, prune });
  const planned = await planDeployment(session, { stack, declared, claims: {} }, world.files.random);
  const { plan, warnings } = await withHeldPorts(session, planned.plan, sent);
  const steps = [...[...ignored.values()].map(asWarning), ...plan.steps];
  await showPlan(
    session,
    stack,
    { ...plan, steps },
    { messages: [...messages, ...warnings], showValues, adapt: withoutRetry },
  );
  await tellLossIds(session, lossesOfPlan(plan), `${LOSE_LABEL}=`);
}

/** The docker command leaves a network as it is, whatever the file says. */
function asWarning(step: PlannedStep): PlannedStep {
  if (step.action !== PlannedStep_Action.REFUSE) return step;
  return withDetail({ ...step, action: PlannedStep_Action.NONE, reason: '', warnings: [step.reason ?? ''] });
}

/** Only swarmctl's own deployments give a failed service another try. */
function withoutRetry(step: ShownStep): ShownStep {
  return step.kind === PlannedStep_Kind.SERVICE && step.action === PlannedStep_Action.NONE
    ? { ...step, detail: '', cause: PlannedStep_Cause.NO_CAUSE, reason: '', warnings: [] }
    : step;
}
