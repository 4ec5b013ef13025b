import { create, DeclaredStackSchema, PlannedStep_Action, PlannedStep_Kind } from '../../../api/index.js';
import type { ShownStep } from '../pages/deploy-plan.js';
import type { World } from '../program.js';
import type { Session } from '../session.js';
import { planStack } from './deployer.js';
import { readStackFile } from './read-stack-file.js';
import { showPlan } from './show-plan.js';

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
  world: Pick<World, 'docker' | 'files' | 'version'>,
): Promise<void> {
  const flags = files.flatMap((file) => ['--compose-file', file]);
  const { items, messages } = await readStackFile(session, { stack, flags }, world);
  const declared = create(DeclaredStackSchema, { items: [...items], prune });
  const { plan } = await planStack(session, { stack, declared, claims: {} }, world.files.random);
  await showPlan(session, plan, messages, { showValues, adapt: withoutRetry });
}

/** Only swarmctl's own deployments give a failed service another try. */
function withoutRetry(step: ShownStep): ShownStep {
  return step.kind === PlannedStep_Kind.SERVICE && step.action === PlannedStep_Action.NONE
    ? { ...step, detail: '' }
    : step;
}
