import {
  create,
  EndpointSchema,
  NetworkAttachmentSchema,
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  serviceNetworks,
  type Service,
  type Task,
} from '../../../api/index.js';
import { LONG_STEP, type Pace } from '../../../base/index.js';
import { standingBy } from '../../../manager/orchestrator/standby.js';
import { isUp } from '../../../manager/orchestrator/task.js';
import { isSpread } from '../../../specs/update-order.js';
import type { ReadTransaction } from '../../../store/index.js';
import { unplacedVolumes, type UnplacedVolume } from '../../data/model/index.js';
import type { Verdict } from './explain-task.js';
import { stepsFor, type PlanStep } from './plan-steps.js';
import { diffSpecs, type FieldChange } from './spec-diff.js';

/** Number of waves that are placed one after the other. All later waves are placed together. */
const WAVES_MAX = 1000;

/** A larger wave is placed in parts, so that the plan can yield and be cancelled between them. */
const STEPS_AT_ONCE = 1000;

/** A scheduler on a copy of the cluster. */
export interface Trial {
  remove(taskId: string): void;
  keepVolume(volume: string, nodeId: string): void;
  foresee(service: Service, isGone?: boolean): void;
  groupNodeOf(serviceName: string): string | undefined;
  place(
    tasks: readonly Task[],
    pace: Pace,
  ): Promise<readonly { readonly task: Task; readonly nodeId: string | undefined; readonly error: string }[]>;
  verdicts(task: Task): readonly Verdict[];
}

/** What would happen to one slot. */
export interface PlannedSlot {
  readonly step: PlanStep;
  /** Where the new task would run; undefined when none starts. */
  readonly start: { readonly nodeId: string; readonly error: string; readonly first: boolean } | undefined;
}

/** What a change of a service would do. */
export interface ServicePlan {
  readonly changes: readonly FieldChange[];
  readonly slots: readonly PlannedSlot[];
  readonly kept: number;
  readonly unlisted: number;
  readonly order: string;
  /** Verdicts of all nodes on the first task that fits none. */
  readonly refusals: readonly Verdict[];
}

/** A service before and after a change, with the state to plan on. */
export interface PlanInput {
  readonly tx: ReadTransaction;
  /** Undefined for a new service. */
  readonly before: Service | undefined;
  readonly after: Service;
  readonly nowMs: number;
}

/** The part of a plan that needs no scheduler. The rest is done outside of the transaction. */
export interface PlanDraft {
  readonly service: Service;
  readonly changes: readonly FieldChange[];
  readonly steps: ReturnType<typeof stepsFor>;
  readonly unplaced: readonly UnplacedVolume[];
  /** Creates the task that a step would start. */
  readonly taskFor: (step: PlanStep, index: number) => Task;
}

/** Determines from the current state what would stop and start. */
export function draftPlan({ tx, before, after, nowMs }: PlanInput): PlanDraft {
  const changes = after.spec === undefined ? [] : diffSpecs(before?.spec, after.spec);
  const template = templateOf(tx, after);
  return {
    service: after,
    changes,
    steps: stepsFor(tx, after, nowMs),
    unplaced: unplacedVolumes(tx, after),
    taskFor: (step, index) => ({
      ...template,
      id: `plan-${after.id}-${index}`,
      nodeId: step.nodeId,
      slot: /^\d+$/.test(step.key) ? BigInt(step.key) : 0n,
    }),
  };
}

/** A task that waits for a node, as orchestrator and allocator would create it for the service. */
function templateOf(tx: ReadTransaction, service: Service): Task {
  const spec = service.spec?.task;
  const networks = serviceNetworks(service.spec).map(({ target }) => {
    const network = tx.get('network', target);
    return create(NetworkAttachmentSchema, network === undefined ? {} : { network });
  });
  return {
    ...create(TaskSchema, { serviceId: service.id, desiredState: TaskState.RUNNING }),
    ...(spec === undefined ? {} : { spec }),
    ...(service.specVersion === undefined ? {} : { specVersion: service.specVersion }),
    serviceAnnotations: service.spec?.annotations,
    networks,
    status: create(TaskStatusSchema, { state: TaskState.PENDING }),
    endpoint: { ...create(EndpointSchema), ports: service.spec?.endpoint?.ports ?? [] },
  };
}

/** Runs the scheduler on the draft, wave by wave. */
export async function completePlan(draft: PlanDraft, trial: Trial, pace: Pace): Promise<ServicePlan> {
  const { steps, startFirst, kept, order, unlisted = 0 } = draft.steps;
  const slots: PlannedSlot[] = [];
  let refusals: readonly Verdict[] = [];
  trial.foresee(draft.service);
  for (const { volume, lastNodeId } of draft.unplaced)
    if (lastNodeId !== undefined) trial.keepVolume(volume, lastNodeId);
  for (const wave of wavesOf(steps)) {
    const first = startFirst && (wave[0]?.wave ?? 0) > 0;
    const starting = wave.filter((step) => step.starts);
    const tasks = new Map(starting.map((step, at) => [step, draft.taskFor(step, slots.length + at)]));
    const starts = await placeWave(
      trial,
      { service: draft.service, wave, tasks, first, unplaced: draft.unplaced },
      pace,
    );
    for (const step of wave) {
      const start = starts.get(step);
      slots.push({ step, start: start && { nodeId: start.nodeId ?? '', error: start.error, first } });
      if (start !== undefined && start.nodeId === undefined && refusals.length === 0)
        refusals = trial.verdicts(start.task);
    }
    if (pace.isDue(LONG_STEP)) await pace.rest();
  }
  return { changes: draft.changes, slots, kept, unlisted, order, refusals };
}

interface Wave {
  readonly wave: readonly PlanStep[];
  readonly tasks: ReadonlyMap<PlanStep, Task>;
  readonly service: Service;
  readonly first: boolean;
  readonly unplaced: readonly UnplacedVolume[];
}

/**
 * Places one wave. As in a real update, a replacement gets its node while the old task still runs, so that no waiting
 * task can take that capacity.
 */
async function placeWave(trial: Trial, { wave, tasks, service, first, unplaced }: Wave, pace: Pace) {
  const starts = new Map<PlanStep, Awaited<ReturnType<Trial['place']>>[number] | undefined>();
  const place = async (some: readonly (readonly [PlanStep, Task])[]): Promise<void> => {
    if (some.length === 0) return;
    const placed = await placeWithVolumes(
      trial,
      some.map(([, task]) => task),
      unplaced,
      pace,
    );
    for (const [at, [step]] of some.entries()) starts.set(step, placed[at]);
  };
  for (const step of wave) for (const task of step.stops) if (!isUp(task)) trial.remove(task.id);
  if (!first) {
    await place(
      [...tasks].flatMap(([step, task]) => {
        const old = step.stops.find(isUp);
        return old === undefined ? [] : [[step, standingBy(task, old)] as const];
      }),
    );
    stop(trial, wave);
  }
  const rest = [...tasks].filter(([step]) => starts.get(step)?.nodeId === undefined);
  await place(
    rest.map(([step, task]) => [
      step,
      first && isSpread(service) ? { ...task, predecessorId: step.stops.find(isUp)?.id } : task,
    ]),
  );
  if (first) stop(trial, wave);
  return starts;
}

/** As in the real scheduler, the first task gives new volumes their node, and the other tasks follow them there. */
async function placeWithVolumes(
  trial: Trial,
  tasks: readonly Task[],
  unplaced: readonly UnplacedVolume[],
  pace: Pace,
): ReturnType<Trial['place']> {
  if (unplaced.length === 0) return trial.place(tasks, pace);
  const first = await trial.place(tasks.slice(0, 1), pace);
  const nodeId = first[0]?.nodeId;
  if (nodeId !== undefined) for (const { volume } of unplaced) trial.keepVolume(volume, nodeId);
  return [...first, ...(await trial.place(tasks.slice(1), pace))];
}

function stop(trial: Trial, wave: readonly PlanStep[]): void {
  for (const step of wave) for (const task of step.stops) trial.remove(task.id);
}

/** Groups steps by wave. Steps without a wave come first, as the orchestrator does them at once. */
function wavesOf(steps: readonly PlanStep[]): readonly (readonly PlanStep[])[] {
  const waves: PlanStep[][] = [];
  for (const step of steps) {
    const at = Math.min(step.wave, WAVES_MAX);
    waves[at] ??= [];
    waves[at].push(step);
  }
  const inParts = (wave: readonly PlanStep[]) =>
    Array.from({ length: Math.ceil(wave.length / STEPS_AT_ONCE) }, (_, at) =>
      wave.slice(at * STEPS_AT_ONCE, (at + 1) * STEPS_AT_ONCE),
    );
  return waves.flatMap(inParts);
}
