import {
  CAUSE_SENTENCES,
  create,
  DataRecordSchema,
  FieldsDenied,
  PlannedStep_Action,
  PlannedStep_Cause,
  PlannedStep_Kind,
  PlannedStepSchema,
  StackPlanSchema,
  withDetail,
  type DataLoss,
  type DeclaredStack,
  type PlannedStep,
  type StackItem,
  type StackPlan,
  type StoreSnapshot,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, LONG_STEP, refusal, type Pace, type SwarmError } from '../../../base/index.js';
import { memberOf, storedFellows } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn, dataResource } from '../../data/model/index.js';
import { outageWarnings } from '../../proxy/model/site-states.js';
import { changeFrom, forecastsOf } from './checks/change.js';
import { checkInSteps, verdictOf, type CheckResult } from './checks/checks.js';
import { withDataNotices } from './data-notices.js';
import type { PermitsOf, Rehearsal, Rehearse, Writer } from './deps.js';
import { foreseeGroups, withGroupMoves } from './group-moves.js';
import { itemName, itemsToWrite, successorsIn, undeclared } from './items.js';
import { leftWaiting } from './left-waiting.js';
import { writeItem, writePreview } from './write-item.js';
import { desiredServiceOf } from './write-service.js';

const { SERVICE, NETWORK, SECRET, CONFIG } = PlannedStep_Kind;
const { KEEP, NONE, REFUSE } = PlannedStep_Action;

const KINDS = { service: SERVICE, removal: SERVICE, network: NETWORK, secret: SECRET, config: CONFIG } as const;

/** A stack to plan, and the user who asks for it. */
export interface DesiredStack {
  readonly stack: string;
  readonly user: string;
  readonly declared: DeclaredStack;
  /** Node ids by volume name, for the volumes that the client will assign to nodes before it deploys. */
  readonly claims?: Readonly<Record<string, string>>;
}

/** Plans a stack by deploying it into a copy of the swarm. The plan has one step with the result of each item. */
export async function planStack(
  swarm: StoreSnapshot,
  { stack, user, declared, claims = {} }: DesiredStack,
  { rehearse, permitsOf, pace }: { readonly rehearse: Rehearse; readonly permitsOf: PermitsOf; readonly pace: Pace },
): Promise<StackPlan> {
  const rehearsal = await rehearse(withClaims(swarm, claims), successorsIn(declared.items));
  const { store, context } = rehearsal;
  const writerIn = (tx: ReadTransaction): Writer => ({ stack, context, permits: permitsOf(tx, user, stack) });
  await store.update((tx) => writePreview(tx, declared, writerIn(tx)));
  const items = store.view((tx) => itemsToWrite(tx, stack, declared));
  foreseeGroups(rehearsal, items);
  const steps: PlannedStep[] = [];
  let lacksDependency = false;
  for (const item of items) {
    // If a network, secret or config was refused, skip the services: they would be refused only because it is missing.
    if (item.object.case === 'service' && lacksDependency) break;
    const step = await planItem(item, rehearsal, writerIn);
    steps.push(step);
    lacksDependency ||= step.kind !== SERVICE && step.action === REFUSE;
    if (pace.isDue(LONG_STEP)) await pace.rest();
  }
  const placedLate = await rehearsal.placeWaiting();
  if (pace.isDue(LONG_STEP)) await pace.rest();
  const planned = steps.flatMap(({ name, plan }) => (plan === undefined ? [] : [[name, plan.slots] as const]));
  const written = new Set(items.filter(({ object }) => object.case === 'service').map(itemName));
  const change = store.view((tx) => changeFrom(swarm, tx, { kind: 'deployment', stack, written }));
  const forecasts = forecastsOf(new Map(planned), placedLate);
  const results: CheckResult[] = [];
  for (const some of checkInSteps({ ...change, nowMs: context.clock.nowMs(), forecasts })) {
    results.push(...some);
    if (pace.isDue(LONG_STEP)) await pace.rest();
  }
  return store.view((tx) => {
    const kept = undeclared(tx, stack, items).map((name) =>
      create(PlannedStepSchema, { name, action: KEEP, reason: leftWaiting(name, swarm, steps) }),
    );
    const byStep = Map.groupBy(results, ({ service }) => stepFor(service, steps));
    const judged = steps.map((step) => withResults(withFinalGroup(tx, step), byStep.get(step) ?? []));
    return create(StackPlanSchema, {
      steps: [...withGroupMoves(withDataNotices(tx, stack, swarm.services, judged), rehearsal, tx), ...kept].map(
        withDetail,
      ),
      // Stranded tasks are left out here. Their number is in each step's `stranded`, from which clients build the
      // message.
      obstacles: verdictOf(results.filter(({ stranded }) => stranded === undefined)).obstacles,
    });
  });
}

/** Services are planned one after the other, so the first member that gets a new group's label seems to be alone. */
function withFinalGroup(tx: ReadTransaction, step: PlannedStep): PlannedStep {
  const [service] = step.plan === undefined ? [] : tx.find('service', by.name(step.name));
  if (service === undefined || step.plan === undefined || memberOf(service) === undefined) return step;
  const hasFellows = storedFellows(tx, service).length > 0;
  const takesTurns = hasFellows && step.plan.slots.some(({ wave }) => wave > 0n);
  return takesTurns ? { ...step, plan: { ...step.plan, memberOf: memberOf(service) ?? '' } } : step;
}

/** Adds the results of the checks to a step. Each risk is also put into `plan.warnings`, because `--json` shows those. */
function withResults(step: PlannedStep, own: readonly CheckResult[]): PlannedStep {
  const { risks, losses } = verdictOf(own);
  const plan = step.plan && { ...step.plan, warnings: [...step.plan.warnings, ...risks] };
  const stranded = own.reduce((sum, result) => sum + (result.stranded ?? 0), 0);
  return { ...step, plan, risks, losses, stranded };
}

/**
 * The step of the plan under which a problem of this service is shown: its own step, or the last one if it has none.
 */
function stepFor(service: string, steps: readonly PlannedStep[]): PlannedStep | undefined {
  return steps.find(({ kind, name }) => kind === SERVICE && name === service) ?? steps.at(-1);
}

async function planItem(
  item: StackItem,
  rehearsal: Rehearsal,
  writerIn: (tx: ReadTransaction) => Writer,
): Promise<PlannedStep> {
  const { store } = rehearsal;
  const { object } = item;
  const step = create(PlannedStepSchema, { kind: KINDS[object.case ?? 'service'], name: itemName(item) });
  try {
    const desired =
      object.case === 'service' ? store.view((tx) => desiredServiceOf(tx, object.value, writerIn(tx))) : undefined;
    const plan = desired && (await rehearsal.plan(desired.serviceId, desired.spec));
    const written = await store.update((tx) => writeItem(tx, item, writerIn(tx)));
    const { action, cause = PlannedStep_Cause.NO_CAUSE, warning } = written;
    const outages = store.view((tx) => outageWarnings(tx, desired?.spec));
    return {
      ...step,
      action,
      cause,
      reason: CAUSE_SENTENCES[cause],
      warnings: warning === undefined ? [] : [warning],
      plan: plan && { ...plan, warnings: [...plan.warnings, ...outages] },
    };
  } catch (error) {
    if (!isSwarmError(error) || error.code === Code.CANCELED) throw error;
    const denials = error instanceof FieldsDenied ? [...error.denials] : [];
    if (denials.length > 0 && object.case === 'service') await assumeGranted(item, rehearsal, writerIn);
    return { ...step, action: REFUSE, reason: errorText(error), denials };
  }
}

/**
 * Writes a service that the user's role does not allow into the copy of the swarm all the same. Otherwise the services
 * that depend on it would get false warnings and refusals.
 */
async function assumeGranted(
  item: StackItem,
  { store }: Rehearsal,
  writerIn: (tx: ReadTransaction) => Writer,
): Promise<void> {
  await store
    .update((tx) => writeItem(tx, item, { ...writerIn(tx), permits: undefined }))
    .catch((error: unknown) => {
      if (!isSwarmError(error) || error.code === Code.CANCELED) throw error;
    });
}

/**
 * The swarm as it will be once the client has assigned the volumes in `claims` to their nodes. A claim does not keep the
 * replicas of a spread service together.
 */
function withClaims(swarm: StoreSnapshot, claims: Readonly<Record<string, string>>): StoreSnapshot {
  const recorded = new Set(swarm.resources.flatMap((one) => (one.kind === DATA_KIND ? dataRecordIn(one).volume : [])));
  const records = Object.entries(claims)
    .filter(([volume]) => !recorded.has(volume))
    .map(([volume, nodeId]) => ({
      ...dataResource(create(DataRecordSchema, { volume, nodeId, isUnlabelled: true })),
      id: volume,
    }));
  return { ...swarm, resources: [...swarm.resources, ...records] };
}

/** The error with which a deployment of this plan is refused. Undefined if the plan can be deployed. */
export function refusalOf({ steps, obstacles }: StackPlan): SwarmError | undefined {
  const refused = steps
    .filter(({ action }) => action === REFUSE)
    .map(({ kind, name, reason }) => `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${reason}`);
  const stranded = steps.flatMap(({ name, action, stranded }) => (stranded > 0 && action !== NONE ? name : [])).sort();
  const remedy = 'correct what the plan says about the nodes, or stop them yourself first';
  const loss = `no node can take the replacements of the running tasks of ${stranded.join(', ')}: ${remedy}`;
  const reasons = [...refused, ...obstacles, ...(stranded.length > 0 ? [loss] : [])];
  return reasons.length === 0 ? undefined : refusal(`nothing was changed: ${reasons.join('. ')}`);
}

export function lossesOfPlan({ steps }: StackPlan): readonly DataLoss[] {
  return steps.flatMap(({ losses }) => losses);
}
