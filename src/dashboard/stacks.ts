import { createHash } from 'node:crypto';

import { nameOf, stackOf, type Service } from '../api/index.js';
import { refusal, shellWord } from '../base/index.js';
import { currentRevision, readStack, readStacks } from '../features/deployments/manager/index.js';
import { orderOf, planRollback, type PlannedRollback } from '../features/deployments/client/index.js';
import { readPreviews } from '../features/previews/client/previews.js';
import { deployedBy, isFinished, servicesIn } from '../features/stacks/model/index.js';
import { loseFlag, lossIds } from '../specs/losses.js';
import { stoppedExcept } from '../specs/stops.js';
import { sameProgram } from '../specs/task-dirty.js';
import { changedMeanwhile, needOurLeader, type ActionContext } from './action-context.js';
import { serviceWords } from './change-words.js';
import { linksOf, proxiesFor } from './links.js';
import { callOf, type Manager } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Action, Plan } from './model/details.js';
import type { StackRow } from './model/inventory.js';
import type { Swarm } from './model/swarm.js';
import { withSocket } from './model/text.js';
import { shortened } from './plan-steps.js';
import { asksTheSame } from './real-specs.js';

type Rollback = Extract<Action, { readonly kind: 'rollback-stack' }>;

/** Lines of a plan. A stack may have 200 services. */
const STEPS_MAX = 400;

/** The account of an order has 128 characters, and ends with " (dashboard)". */
const ACTOR_LENGTH_MAX = 116;

export function stackRows(manager: MaskedManager, swarm: Swarm, signal: AbortSignal): Promise<readonly StackRow[]> {
  return manager.unmasked(async ({ control }) => {
    const access = { control, call: callOf({ signal }) };
    const [stacks, previews] = await Promise.all([readStacks(access), readPreviews(access)]);
    const proxies = await proxiesFor(
      stacks.flatMap(({ name, services }) => (previews.has(name) ? services : [])),
      access,
    );
    return stacks.map((stack) => {
      const present = currentRevision(stack);
      const preview = previews.get(stack.name);
      return {
        name: stack.name,
        revisions: stack.revisions.length,
        ...(present && { present: { number: present.number, state: present.state } }),
        ...(preview && { preview: { expiresMs: preview.expiresMs, links: linksOf(stack.services, swarm, proxies) } }),
      };
    });
  });
}

export async function planStackRollback(action: Rollback, context: ActionContext): Promise<Plan> {
  const { stack: name, revision, prune = false } = action;
  await needOurLeader(context, 'roll stacks back');
  return context.manager.unmasked(async (manager) => {
    const { stack, target, changes, basis, risks, losses, obstacle } = await planned(action, { ...context, manager });
    if (obstacle !== '') throw refusal(obstacle);
    const { changed, created, kept } = changes;
    const steps = [
      ...changed.flatMap(({ earlier, now }) => serviceWords(stack, now, earlier).steps),
      ...created.map((service) => `${nameOf(service)} is recreated`),
      ...stoppedExcept(stack.services, kept).map((service) => `${nameOf(service)} is stopped, and starts again`),
      ...kept.map((service) => `${nameOf(service)} ${prune ? 'is removed' : 'stays, although the revision lacks it'}`),
    ];
    const doubt =
      target.state === 'failed' ? 'has failed' : target.hasRun ? 'has run only briefly' : 'has not proven to work';
    const ids = lossIds(losses);
    const running = stack.deployments.filter((one) => !isFinished(one));
    return {
      title: `Roll ${name} back to revision ${revision}`,
      command: withSocket(
        `swarmctl stack rollback ${shellWord(name)} --to ${revision}${prune ? ' --prune' : ''}${loseFlag(ids)}`,
        context.socket,
      ),
      steps: steps.length === 0 ? ['nothing would change'] : shortened(steps, STEPS_MAX),
      warnings: [
        ...risks,
        ...(target.state === 'good' ? [] : [`revision ${revision} ${doubt}`]),
        ...running.map((one) => `this takes over from the deployment by ${deployedBy(one) || 'somebody'}`),
      ],
      ...(ids.length > 0 && { losses: ids }),
      version: basis,
    };
  });
}

export async function rollStackBack(
  action: Rollback,
  version: string,
  context: ActionContext<Manager>,
  lose: string[],
): Promise<void> {
  // To the leader, an empty basis means that any state will do.
  if (version === '') throw changedMeanwhile();
  const { actor, nowMs } = context;
  const id = createHash('sha256').update(`${actor.name} ${nowMs} ${version}`).digest('hex');
  const order = orderOf(id, `${actor.name.slice(0, ACTOR_LENGTH_MAX)} (dashboard)`);
  const outcome = await (await planned(action, context)).send({ ...order, lose }, version);
  if (outcome.case === 'outdated') throw changedMeanwhile();
}

/** The leader judges the rollback by the role of the user. A link has a name, but no user. */
function planned(
  { stack, revision, prune = false }: Rollback,
  context: ActionContext<Manager>,
): Promise<PlannedRollback> {
  const user = context.actor.isUser ? context.actor.name : '';
  return planRollback({ ...context.manager, call: callOf(context) }, { stack, revision, prune, user });
}

/** Why the previous spec of a service may not be what the user wants back, and which revision of its stack may be. */
export async function rollbackDoubts(service: Service, context: ActionContext<Manager>): Promise<readonly string[]> {
  const same = asksTheSame(service) ? ['its last update changed nothing, so its previous spec is the current one'] : [];
  const name = stackOf(service.spec);
  if (name === undefined) return same;
  const stack = await readStack({ control: context.manager.control, call: callOf(context) }, name);
  const earlier = stack.revisions
    .filter(({ hasRun }) => hasRun)
    .map((revision) => ({
      number: revision.number,
      task: servicesIn(revision).find((each) => nameOf(each) === nameOf(service))?.spec?.task,
    }));
  const other = earlier.findLast(({ task }) => task !== undefined && !sameProgram(task, service.spec?.task));
  const hasRun = earlier.some(({ task }) => sameProgram(task, service.previousSpec?.task));
  if (other === undefined || (hasRun && same.length === 0)) return same;
  const command = withSocket(`swarmctl stack rollback ${shellWord(name)} --to ${other.number}`, context.socket);
  const [doubt = 'its previous spec is in no revision that has run'] = same;
  return [`${doubt}; for its last other version that ran, roll its stack back: ${command}`];
}
