import {
  create,
  DeployedService_Change,
  RollbackPlanSchema,
  type Deployment,
  type PlannedSlot,
  type RollbackPlan,
  type RollbackStackRequest,
  type StoreSnapshot,
} from '../../../api/index.js';
import { Code, isSwarmError, listOf } from '../../../base/index.js';
import { by, type Store } from '../../../store/index.js';
import { basisOf } from './basis.js';
import { changeFrom, forecastsOf, writtenServices, type Change } from './checks/change.js';
import { checkChange, verdictOf } from './checks/checks.js';
import { needsForecast } from './checks/stranded.js';
import type { PermitsOf, Rehearse } from './deps.js';
import { PruneNeeded, RollbackRefused } from './history/stack-rollback.js';
import { Intake } from './intake.js';

interface PlanDeps {
  readonly rehearse: Rehearse;
  readonly permitsOf: PermitsOf;
}

/** Plans a rollback by making it on a copy of the swarm, so the plan finds the same refusals as the real rollback. */
export async function planRollback(
  swarm: StoreSnapshot,
  request: RollbackStackRequest,
  deps: PlanDeps,
  signal: AbortSignal,
): Promise<RollbackPlan> {
  const { rehearse } = deps;
  const { store, intake } = await copyOf(swarm, deps);
  const plan = create(RollbackPlanSchema, { basis: basisOf(request.stack, swarm) });
  try {
    const outcome = await intake.rollBack({ ...request, order: undefined, basis: '' }, signal);
    if (outcome.case !== 'accepted') return plan;
    const { risks, losses } = await checked(outcome.value, { swarm, store, rehearse });
    return { ...plan, risks, losses };
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted || error.code === Code.PERMISSION_DENIED) throw error;
    const mayPruneHelp = !request.prune && error instanceof RollbackRefused && !(error instanceof PruneNeeded);
    const inTheWay = mayPruneHelp ? await removedByPrune(swarm, request, deps, signal) : [];
    const remedy = inTheWay.length === 0 ? '' : `: add --prune, which removes ${listOf(inTheWay)} first`;
    return { ...plan, obstacle: error.message + remedy };
  }
}

async function copyOf(swarm: StoreSnapshot, { rehearse, permitsOf }: PlanDeps) {
  const rehearsal = await rehearse(swarm, () => undefined);
  rehearsal.limitTransactions();
  const { store, context } = rehearsal;
  return { store, intake: new Intake({ ...context, store, permitsOf }) };
}

/** The services that the rollback would remove with `--prune`. Empty if it would be refused even so. */
async function removedByPrune(
  swarm: StoreSnapshot,
  request: RollbackStackRequest,
  deps: PlanDeps,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { intake } = await copyOf(swarm, deps);
  try {
    const outcome = await intake.rollBack({ ...request, prune: true, order: undefined, basis: '' }, signal);
    const services = outcome.case === 'accepted' ? outcome.value.services : [];
    return services.flatMap(({ name, change }) => (change === DeployedService_Change.REMOVED ? name : []));
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return [];
  }
}

interface Rehearsed extends Pick<PlanDeps, 'rehearse'> {
  /** The swarm before the rollback. */
  readonly swarm: StoreSnapshot;
  /** The copy of the swarm after the rollback. */
  readonly store: Store;
}

async function checked({ stack, services }: Deployment, rehearsed: Rehearsed): Promise<ReturnType<typeof verdictOf>> {
  const { swarm, store } = rehearsed;
  const restored = services.filter(({ change }) => change !== DeployedService_Change.REMOVED);
  const written = new Set(restored.map(({ name }) => name));
  const change = store.view((tx) => changeFrom(swarm, tx, { kind: 'stack rollback', stack, written }));
  const forecasts = await forecast(change, rehearsed);
  return store.view((tx) => verdictOf(checkChange({ ...change, tx, forecasts })));
}

/**
 * Predicts where the restored services' tasks would run. That needs a second copy of the swarm, which is as before the
 * rollback, but without the services that the rollback removes.
 */
async function forecast(
  change: Pick<Change, 'before' | 'after' | 'written'>,
  { swarm, store, rehearse }: Rehearsed,
): Promise<Change['forecasts']> {
  const moving = writtenServices(change).filter(({ old, next }) => needsForecast(old, next));
  if (moving.length === 0) return new Map();
  const successors = new Map(store.view((tx) => tx.find('service', by.all())).map(({ id, spec }) => [id, spec]));
  const remaining = swarm.services.filter(({ id }) => successors.has(id));
  const rehearsal = await rehearse({ ...swarm, services: remaining }, ({ id }) => successors.get(id));
  const slots = new Map<string, readonly PlannedSlot[]>();
  for (const { name, next } of moving) {
    // `plan` treats the spec as an ordinary update, which `admitService` checks more strictly than a rollback. For
    // example, it refuses labels with a start order that can never be met. A rollback may restore those, because the
    // user cannot correct an earlier spec. A service that `plan` refuses for any reason only gets no prediction.
    const plan = await (next.spec && rehearsal.plan(next.id, next.spec))?.catch((error: unknown) => {
      if (!isSwarmError(error) || error.code === Code.CANCELED) throw error;
    });
    slots.set(name, plan?.slots ?? []);
  }
  return forecastsOf(slots, await rehearsal.placeWaiting());
}
