import type { PlannedSlot, PlanServiceResponse } from '../../../api/index.js';
import type { FieldChange } from './spec-diff.js';

/** Maximum number of slots and nodes that the text lists. It only counts the rest. */
const SHOWN_MAX = 20;

/** A plan as text for people, line by line. */
export function planText(plan: PlanServiceResponse): string {
  const lines = [...changeLines(plan), ...slotLines(plan.slots), ...countLines(plan), ...refusalLines(plan)];
  return [...lines, ...plan.warnings.map((warning) => `warning: ${warning}`)].join('\n');
}

function changeLines({ changes, slots }: PlanServiceResponse): readonly string[] {
  if (changes.length === 0 && slots.length === 0) return ['nothing would change'];
  return changesText(changes);
}

/** Changed fields, one in each line. */
export function changesText(changes: readonly FieldChange[]): readonly string[] {
  return changes.map(({ field, before, after }) => {
    if (before === '') return `+ ${field}: ${after}`;
    return after === '' ? `- ${field}: ${before}` : `~ ${field}: ${before} -> ${after}`;
  });
}

function slotLines(slots: readonly PlannedSlot[]): readonly string[] {
  const lines = slots.slice(0, SHOWN_MAX).map(slotLine);
  return slots.length > SHOWN_MAX ? [...lines, `… and ${slots.length - SHOWN_MAX} more`] : lines;
}

function slotLine({ slot, wave, stops, start }: PlannedSlot): string {
  const stopped = stops.map(({ taskId, hostname, nodeId }) => `stop ${taskId} on ${hostname || nodeId || 'no node'}`);
  const started =
    start && (start.error === '' ? `start on ${start.hostname || start.nodeId}` : `wait for a node: ${start.error}`);
  const steps = start?.first === true ? [started, ...stopped] : [...stopped, started];
  const turn = wave === 0n ? '' : ` (wave ${wave})`;
  return `slot ${slot}${turn}: ${steps.filter((step) => step !== undefined).join(', then ')}`;
}

function countLines({ slots, kept, order }: PlanServiceResponse): readonly string[] {
  const waiting = slots.filter(({ start }) => start !== undefined && start.error !== '').length;
  return [
    ...(order === '' ? [] : [order]),
    ...(kept === 0n ? [] : [`${kept} ${kept === 1n ? 'task stays as it is' : 'tasks stay as they are'}`]),
    ...(waiting === 0 ? [] : [`${waiting} ${waiting === 1 ? 'task finds' : 'tasks find'} no node`]),
  ];
}

function refusalLines({ refusals }: PlanServiceResponse): readonly string[] {
  const lines = refusals
    .slice(0, SHOWN_MAX)
    .map(({ hostname, nodeId, reason }) => `  ${hostname || nodeId}: ${reason}`);
  return refusals.length > SHOWN_MAX ? [...lines, `  … and ${refusals.length - SHOWN_MAX} more nodes`] : lines;
}
