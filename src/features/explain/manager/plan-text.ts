import { HIDDEN, type PlannedSlot, type PlanServiceResponse } from '../../../api/index.js';
import { counted, listOf, printable } from '../../../base/index.js';
import { stopsLast } from '../../../specs/update-order.js';
import type { Change } from './changes.js';
import type { ShownPlan } from './shown-plan.js';

const SIGNS = { added: '+', changed: '~', removed: '-' } as const;

/** Maximum number of slots that the text lists. It only counts the rest. */
const SHOWN_MAX = 20;

/** The most reasons that are shown for a task that finds no node. */
const REFUSALS_MAX = 10;

/** A plan as text for people, line by line. */
export function planText(plan: ShownPlan): string {
  const steps = plan.differences.length + plan.slots.length === 0 ? ['nothing would change'] : [];
  const warnings = plan.warnings.map((warning) => `warning: ${warning}`);
  return [...steps, ...stepLines(plan), ...forecastLines([plan]), ...warnings].map(printable).join('\n');
}

/** The same without its closing remarks, as one part of a larger plan. */
export function stepLines(plan: ShownPlan): readonly string[] {
  return [...plan.differences.map(changeLine), ...slotLines(plan.slots), ...countLines(plan), ...refusalLines(plan)];
}

/** Says that the nodes of a plan are not certain. Those of global services are: their slots are named after them. */
export function forecastLines(plans: readonly Pick<PlanServiceResponse, 'slots' | 'unlisted'>[]): readonly string[] {
  const slots = plans.flatMap((plan) => plan.slots);
  const unlisted = plans.reduce((sum, plan) => sum + plan.unlisted, 0n);
  const isChosen = slots.some(({ slot, start }) => start?.error === '' && start.nodeId !== slot);
  return [
    ...(unlisted > 0n ? [`${unlisted} further tasks are created, for which this plan has not looked for nodes`] : []),
    ...(isChosen ? ['the nodes are a forecast: if several fit equally well, a task may start on any of them'] : []),
  ];
}

/** Such as `~ image: web:1 -> web:2` or `+ variable MODE: (hidden)`. */
export function changeLine({ kind, title, before, after }: Change): string {
  const values = before === HIDDEN && after === HIDDEN ? [HIDDEN] : [before, after].filter((value) => value !== '');
  return `${SIGNS[kind]} ${title}${values.length === 0 ? '' : `: ${values.join(' -> ')}`}`;
}

function slotLines(slots: readonly PlannedSlot[]): readonly string[] {
  const lines = slots.slice(0, SHOWN_MAX).map(slotLine);
  return slots.length > SHOWN_MAX ? [...lines, `… and ${slots.length - SHOWN_MAX} more`] : lines;
}

function slotLine({ slot, wave, stops, start }: PlannedSlot): string {
  const stopped = stops.map(({ taskId, hostname, nodeId }) =>
    hostname || nodeId ? `stop ${taskId} on ${hostname || nodeId}` : `cancel the pending task ${taskId}`,
  );
  const started =
    start && (start.error === '' ? `start on ${start.hostname || start.nodeId}` : `wait for a node: ${start.error}`);
  const steps = stopsLast({ stops, start }) ? [started, ...stopped] : [...stopped, started];
  const turn = wave === 0n ? '' : ` (wave ${wave})`;
  return `slot ${slot}${turn}: ${steps.filter((step) => step !== undefined).join(', then ')}`;
}

function countLines({ slots, kept, order, awaitedNode }: PlanServiceResponse): readonly string[] {
  const waiting = slots.filter(({ start }) => start !== undefined && start.error !== '').length;
  return [
    ...(order === '' ? [] : [order]),
    ...(kept === 0n ? [] : [`${kept} ${kept === 1n ? 'task stays as it is' : 'tasks stay as they are'}`]),
    ...(awaitedNode === '' ? [] : [`the update will wait for ${awaitedNode}`]),
    ...(waiting === 0 ? [] : [`${waiting} ${waiting === 1 ? 'task' : 'tasks'} cannot be scheduled`]),
  ];
}

/** Why the nodes cannot take the tasks that find none. Those with the same reason share a line. */
export function refusalLines({ refusals }: Pick<PlanServiceResponse, 'refusals'>): readonly string[] {
  const lines = [...Map.groupBy(refusals, ({ reason }) => reason)].map(
    ([reason, alike]) => `  ${listOf(alike.map(({ hostname, nodeId }) => hostname || nodeId))}: ${reason}`,
  );
  const more = lines.length > REFUSALS_MAX ? [`  and ${counted(lines.length - REFUSALS_MAX, 'more reason')}`] : [];
  return [...lines.slice(0, REFUSALS_MAX), ...more];
}
