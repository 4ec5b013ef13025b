import { nameOf, type RebalanceRequest, type Service } from '../../../api/index.js';
import { Code, invalid, Pace, SwarmError } from '../../../base/index.js';
import type { CallContext } from '../../../rpc/index.js';
import { by } from '../../../store/index.js';
import type { ExplainDeps } from './deps.js';

/** Maximum number of moves in one answer. */
const MOVES_MAX = 500;

interface Planned {
  readonly moves: object[];
  readonly notes: string[];
  more: boolean;
}

/**
 * Finds the moves that spread services evenly, on a copy of the cluster's state. Lists them, and starts them unless it
 * is a dry run.
 */
export function rebalanceHandler(
  deps: ExplainDeps,
): (request: RebalanceRequest, context: CallContext) => Promise<object> {
  return async (request, { signal }) => {
    const services = servicesOf(deps, request);
    const trial = await deps.scheduler.trial(signal);
    const planned: Planned = { moves: [], notes: [], more: false };
    const pace = new Pace(deps.clock, signal);
    for (const service of services) {
      const obstacle = deps.mover.obstacle(service);
      if (obstacle !== undefined) {
        planned.notes.push(`service ${nameOf(service)} is left as it is: ${obstacle}`);
        continue;
      }
      const before = planned.moves.length;
      await collect(deps, service, trial, planned, pace);
      const worthIt = planned.moves.length > before || planned.more;
      if (worthIt && !request.dryRun) deps.mover.request(service.id, { budget: Number(request.budget) });
      if (pace.isDue()) await pace.rest();
    }
    return planned;
  };
}

function servicesOf({ store }: ExplainDeps, { all, serviceIds, budget }: RebalanceRequest): readonly Service[] {
  if (all === serviceIds.length > 0) {
    throw invalid('service_ids: name services, or set all, and not both');
  }
  if (budget > BigInt(Number.MAX_SAFE_INTEGER)) {
    throw invalid('budget: must be at most 9007199254740991');
  }
  return store.view((tx) => {
    if (all) return tx.find('service', by.all()).filter(({ spec }) => spec?.mode.case === 'replicated');
    return [...new Set(serviceIds)].map((id) => {
      const service = tx.get('service', id);
      if (service === undefined) throw new SwarmError(Code.NOT_FOUND, `service ${id} not found`);
      return service;
    });
  });
}

async function collect(
  { store, mover }: ExplainDeps,
  service: Service,
  trial: Awaited<ReturnType<ExplainDeps['scheduler']['trial']>>,
  planned: Planned,
  pace: Pace,
): Promise<void> {
  const hostname = (nodeId: string): string => store.view((tx) => tx.get('node', nodeId)?.description?.hostname ?? '');
  const moves = store.view((tx) => {
    const sample = tx.find('task', by.service(service.id))[0];
    return sample === undefined ? [] : mover.plan(tx, service, trial.fitOf(sample));
  });
  for (const { task, toNodeId } of moves) {
    if (planned.moves.length >= MOVES_MAX) {
      planned.more = true;
      return;
    }
    // All services begin to move at once, and an old task keeps its capacity until the new one runs.
    trial.change({ ...task, id: `move-${planned.moves.length}-${task.id}`, nodeId: toNodeId });
    planned.moves.push({
      serviceId: service.id,
      serviceName: nameOf(service),
      slot: task.slot.toString(),
      taskId: task.id,
      fromNodeId: task.nodeId,
      fromHostname: hostname(task.nodeId),
      toNodeId,
      toHostname: hostname(toNodeId),
    });
    if (pace.isDue()) await pace.rest();
  }
}
