import {
  create,
  DataRecordSchema,
  nameOf,
  PlannedStep_Action,
  PlannedStep_Kind,
  PlannedStepSchema,
  StackPlanSchema,
  type DeclaredStack,
  type PlannedStep,
  type StackItem,
  type StackPlan,
  type StoreSnapshot,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, LONG_STEP, refusal, type Pace, type SwarmError } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn, dataRecords, dataResource, volumeSwitches } from '../../data/model/index.js';
import { outageWarnings } from '../../proxy/model/site-states.js';
import type { PermitsOf, Rehearsal, Rehearse, Writer } from './deps.js';
import { withFirstStartWarnings } from './first-start-variables.js';
import { fullNetworks } from './full-networks.js';
import { foreseeGroups, withGroupMoves } from './group-moves.js';
import { itemName, itemsToWrite, successorsIn, undeclared } from './items.js';
import { withLeftDatabases } from './left-databases.js';
import { leftWaiting } from './left-waiting.js';
import { rivalWriters } from './renames.js';
import { withStranded } from './stranded.js';
import { withTraefikClashes } from './traefik-names.js';
import { writeItem } from './write-item.js';
import { writePreview } from './write-preview.js';
import { desiredServiceOf } from './write-service.js';

const { SERVICE, NETWORK, SECRET, CONFIG } = PlannedStep_Kind;
const { KEEP, NONE, REFUSE } = PlannedStep_Action;

const KINDS = { service: SERVICE, removal: SERVICE, network: NETWORK, secret: SECRET, config: CONFIG } as const;

export interface DesiredStack {
  readonly stack: string;
  readonly user: string;
  readonly declared: DeclaredStack;
  /** Ids of nodes by volume. */
  readonly claims?: Readonly<Record<string, string>>;
}

/** Deploys the stack into a copy of the swarm, and tells what came of each change. */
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
  for (const item of items) {
    // Every service would be refused for what it then lacks.
    if (item.object.case === 'service' && steps.some(({ kind, action }) => kind !== SERVICE && action === REFUSE))
      break;
    steps.push({ ...(await planItem(item, rehearsal, writerIn)), volumeSwitches: switchesIn(item, swarm) });
    if (pace.isDue(LONG_STEP)) await pace.rest();
  }
  const placedLate = await rehearsal.placeWaiting();
  return store.view((tx) => {
    const kept = undeclared(tx, stack, items).map((name) =>
      create(PlannedStepSchema, { name, action: KEEP, detail: leftWaiting(name, swarm, steps) }),
    );
    const obstacles = rivalWriters({
      stack,
      before: swarm.services,
      after: tx.find('service', by.all()),
      written: new Set(items.filter(({ object }) => object.case === 'service').map(itemName)),
      records: dataRecords(tx),
    });
    const routed = withTraefikClashes(withFirstStartWarnings(steps, swarm, tx), swarm.services, tx);
    const judged = withStranded(withLeftDatabases(routed.steps, swarm, tx), swarm, placedLate);
    return create(StackPlanSchema, {
      steps: [...withGroupMoves(judged, rehearsal, tx), ...kept],
      obstacles: [...obstacles, ...routed.obstacles, ...fullNetworks(tx, swarm.services)],
    });
  });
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
    const { action, detail = '' } = await store.update((tx) => writeItem(tx, item, writerIn(tx)));
    const outages = store.view((tx) => outageWarnings(tx, desired?.spec));
    return { ...step, action, detail, plan: plan && { ...plan, warnings: [...plan.warnings, ...outages] } };
  } catch (error) {
    if (!isSwarmError(error) || error.code === Code.CANCELED) throw error;
    return { ...step, action: REFUSE, detail: errorText(error) };
  }
}

function switchesIn(item: StackItem, swarm: StoreSnapshot): string[] {
  const now = swarm.services.find((service) => nameOf(service) === itemName(item));
  if (item.object.case !== 'service' || now === undefined) return [];
  return volumeSwitches(now, item.object.value, swarm).map(({ text }) => text);
}

function withClaims(swarm: StoreSnapshot, claims: Readonly<Record<string, string>>): StoreSnapshot {
  const recorded = new Set(swarm.resources.flatMap((one) => (one.kind === DATA_KIND ? dataRecordIn(one).volume : [])));
  const records = Object.entries(claims)
    .filter(([volume]) => !recorded.has(volume))
    .map(([volume, nodeId]) => ({ ...dataResource(create(DataRecordSchema, { volume, nodeId })), id: volume }));
  return { ...swarm, resources: [...swarm.resources, ...records] };
}

/** Why the plan must not be carried out; undefined if it may. */
export function refusalOf({ steps, obstacles }: StackPlan): SwarmError | undefined {
  const refused = steps
    .filter(({ action }) => action === REFUSE)
    .map(({ kind, name, detail }) => `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${detail}`);
  const stranded = steps.flatMap(({ name, action, stranded }) => (stranded > 0 && action !== NONE ? name : [])).sort();
  const remedy = 'correct what the plan says about the nodes, or stop them yourself first';
  const loss = `no node can take the replacements of the running tasks of ${stranded.join(', ')}: ${remedy}`;
  const reasons = [...refused, ...obstacles, ...(stranded.length > 0 ? [loss] : [])];
  return reasons.length === 0 ? undefined : refusal(`nothing was changed: ${reasons.join('. ')}`);
}
