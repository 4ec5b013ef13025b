import { timingSafeEqual } from 'node:crypto';

import {
  create,
  Explain,
  nameOf,
  PlanServiceResponseSchema,
  serviceNetworks,
  taskState,
  unlessInternal,
  type NodeVerdict,
  type PlannedSlot,
  type PlanServiceResponse,
  type Service,
} from '../../../api/index.js';
import { Code, invalid, LONG_STEP, Pace, SwarmError } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { ExplainDeps, DesiredService } from './deps.js';
import { explainTask, type Verdict } from './explain-task.js';
import { withStartOrder } from './plan-order.js';
import { completePlan, draftPlan, type ServicePlan, type Trial } from './plan-service.js';
import { planText } from './plan-text.js';
import { withTurns } from './plan-turns.js';
import { rebalanceHandler } from './rebalance.js';
import { shownPlan } from './shown-plan.js';

/** Explains why tasks wait, plans changes, and spreads tasks. Only the leader can answer. Never writes specs. */
export class ExplainServer {
  readonly #deps: ExplainDeps;

  constructor(deps: ExplainDeps) {
    this.#deps = deps;
  }

  service(): BoundService {
    return bindService(Explain, {
      explainTask: async ({ taskId }) => this.#explainTask(taskId),
      planService: ({ serviceId, spec, rollback }, { signal }) =>
        this.#checkedPlan({ serviceId, spec, rollback }, signal),
      checkService: ({ serviceId, spec, rollback }, { signal }) => this.#check({ serviceId, spec, rollback }, signal),
      compareSecret: async ({ secretId, data }) => ({ same: this.#hasData(secretId, data) }),
      rebalance: rebalanceHandler(this.#deps),
    });
  }

  /** A scheduler for {@link plan} that remembers where earlier plans placed their tasks. */
  trial(signal: AbortSignal): Promise<Trial> {
    return this.#deps.scheduler.trial(signal);
  }

  /** Plans the change without making it. */
  async plan(desired: DesiredService, signal: AbortSignal, trial?: Trial): Promise<PlanServiceResponse> {
    const { store, scheduler, clock, review, warningsOf } = this.#deps;
    const storeVersion = store.version;
    const pace = new Pace(clock, signal);
    const change = store.view((tx) => review(tx, desired));
    const draft = store.view((tx) => draftPlan({ tx, ...change, nowMs: clock.nowMs() }));
    if (pace.isDue(LONG_STEP)) await pace.rest();
    const plan = await completePlan(draft, trial ?? (await scheduler.trial(signal)), pace);
    const warnings = [...warningsOf(change.after.spec)];
    const message = store.view((tx) => ({
      ...planMessage(tx, plan, storeVersion),
      warnings,
      networkNames: networkNamesOf(tx, [change.before, change.after]),
    }));
    if (pace.isDue(LONG_STEP)) await pace.rest();
    const ordered = store.view((tx) => withStartOrder(tx, change.after, withTurns(tx, change.after, message)));
    if (pace.isDue(LONG_STEP)) await pace.rest();
    return ordered;
  }

  /** Where the new tasks would go. Empty if the checks of the change need not know that. */
  async forecast(desired: DesiredService, signal: AbortSignal): Promise<readonly PlannedSlot[]> {
    const { store, review, needsForecast } = this.#deps;
    const { before, after } = store.view((tx) => review(tx, desired));
    return needsForecast(before, after) ? (await this.plan(desired, signal)).slots : [];
  }

  /** The plan as text, for clients that can only show an error. */
  async planText(desired: DesiredService, signal: AbortSignal): Promise<string> {
    return planText(shownPlan(await this.#checkedPlan(desired, signal)));
  }

  async #checkedPlan(desired: DesiredService, signal: AbortSignal): Promise<PlanServiceResponse> {
    const plan = await this.plan(desired, signal);
    const { obstacles, risks } = await this.#check(desired, signal, plan);
    return { ...plan, warnings: [...plan.warnings, ...obstacles, ...risks] };
  }

  async #check(desired: DesiredService, signal: AbortSignal, known?: PlanServiceResponse) {
    const { store, clock, review, check } = this.#deps;
    const { before, after } = store.view((tx) => review(tx, desired));
    const slots = known?.slots ?? (await this.forecast(desired, signal));
    const request = { before, after, requested: desired.spec, rollback: desired.rollback, slots };
    const pace = new Pace(clock, signal);
    const verdict = store.view((tx) => check(tx, request));
    if (pace.isDue(LONG_STEP)) await pace.rest();
    return verdict;
  }

  /** Compares in constant time, so that the duration reveals only the length of the data. */
  #hasData(secretId: string, data: Uint8Array): boolean {
    if (secretId === '') throw invalid('secret_id: must not be empty');
    const secret = this.#deps.store.view((tx) => unlessInternal(tx.get('secret', secretId)));
    if (secret === undefined) throw new SwarmError(Code.NOT_FOUND, `secret ${secretId} not found`);
    const stored = secret.spec?.data ?? new Uint8Array();
    return stored.length === data.length && timingSafeEqual(stored, data);
  }

  #explainTask(taskId: string): object {
    if (taskId === '') throw invalid('task_id: must not be empty');
    const { store, scheduler, clock } = this.#deps;
    return store.view((tx) => {
      const task = tx.get('task', taskId);
      if (task === undefined) throw new SwarmError(Code.NOT_FOUND, `task ${taskId} not found`);
      const problems = this.#deps.networkProblemsOf(task.nodeId);
      const { summary, reasons, verdicts } = explainTask(tx, scheduler, task, clock.nowMs(), problems);
      return {
        taskId,
        state: taskState(task),
        desiredState: task.desiredState,
        summary,
        reasons: reasons.map(({ kind, text }) => ({ kind, text })),
        nodes: verdicts.map(verdictInit),
      };
    });
  }
}

function networkNamesOf(tx: ReadTransaction, services: readonly (Service | undefined)[]): Record<string, string> {
  const attachments = services.flatMap((service) => serviceNetworks(service?.spec));
  const networks = attachments.flatMap(({ target }) => tx.get('network', target) ?? []);
  return Object.fromEntries(networks.map((network) => [network.id, nameOf(network)]));
}

function verdictInit({ nodeId, hostname, refusal }: Verdict): Omit<NodeVerdict, '$typeName'> {
  return {
    nodeId,
    hostname,
    fits: refusal === undefined,
    filter: refusal?.filter ?? '',
    reason: refusal?.detail ?? '',
  };
}

function planMessage(tx: ReadTransaction, plan: ServicePlan, storeVersion: bigint): PlanServiceResponse {
  const hostnames = new Map(tx.find('node', by.all()).map(({ id, description }) => [id, description?.hostname ?? '']));
  const hostname = (nodeId: string): string => hostnames.get(nodeId) ?? '';
  return create(PlanServiceResponseSchema, {
    changes: plan.changes.map(({ field, before, after }) => ({ field, before, after })),
    slots: plan.slots.map(({ step, start }) => ({
      slot: step.key,
      wave: BigInt(step.wave),
      stops: step.stops.map(({ id, nodeId }) => ({ taskId: id, nodeId, hostname: hostname(nodeId) })),
      ...(start === undefined ? {} : { start: { ...start, hostname: hostname(start.nodeId) } }),
    })),
    kept: BigInt(plan.kept),
    unlisted: BigInt(plan.unlisted),
    order: plan.order,
    storeVersion,
    refusals: plan.refusals.filter(({ refusal }) => refusal !== undefined).map(verdictInit),
  });
}
