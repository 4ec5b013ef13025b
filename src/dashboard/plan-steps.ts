import { HIDDEN, type PlannedSlot, type PlanServiceResponse, type RebalanceResponse } from '../api/index.js';
import { stopsLast } from '../specs/update-order.js';
import { forecastLines, type Change } from '../features/explain/manager/index.js';
import { count } from './model/text.js';

/** Maximum number of slots and changes that a plan lists; the others are only counted. */
const SHOWN_MAX = 12;

/** Converts a plan of the Explain service into text for the page. @param fields what changes in the spec */
export function planSteps(
  { slots, unlisted, kept, order, refusals }: PlanServiceResponse,
  service: string,
  fields: readonly string[],
): readonly string[] {
  const told = [
    ...shortened(fields),
    ...shortened(slots.map((slot) => slotStep(slot, service))),
    ...forecastLines([{ slots, unlisted }]),
    ...(order === '' ? [] : [order]),
    ...shortened(refusals.map(({ hostname, nodeId, reason }) => `${hostname || nodeId} takes none: ${reason}`)),
  ];
  if (slots.length === 0 && fields.length === 0) return ['nothing would change'];
  if (kept === 0n) return told;
  return [...told, `${count(Number(kept), 'task')} ${kept === 1n ? 'stays as it is' : 'stay as they are'}`];
}

/** Such as `image: web:1 → web:2` or `variable MODE is added`. */
export function changeStep({ kind, title, before, after }: Change): string {
  const values = [before, after].filter((value) => value !== '' && value !== HIDDEN).join(' → ');
  if (kind === 'changed') return values === '' ? `${title} changes` : `${title}: ${values}`;
  return `${title} is ${kind}${values === '' ? '' : `: ${values}`}`;
}

export function rebalanceSteps({ moves, more }: RebalanceResponse): readonly string[] {
  if (moves.length === 0) return ['the tasks are spread evenly: nothing would move'];
  const lines = moves.map(
    ({ serviceName, slot, fromHostname, fromNodeId, toHostname, toNodeId }) =>
      `${serviceName}.${slot} moves from ${fromHostname || fromNodeId} to ${toHostname || toNodeId}`,
  );
  return [...shortened(lines), ...(more ? ['and still more'] : []), 'each in the order of its service’s updates'];
}

export function shortened(lines: readonly string[], most = SHOWN_MAX): readonly string[] {
  const more = lines.length - most;
  return more > 0 ? [...lines.slice(0, most), `and ${more} more`] : lines;
}

function slotStep({ slot, stops, start }: PlannedSlot, service: string): string {
  const stopped = stops.map(({ hostname, nodeId }) =>
    nodeId === '' ? 'stops waiting for a node' : `stops on ${hostname || nodeId}`,
  );
  const started =
    start === undefined
      ? []
      : [start.error === '' ? `starts on ${start.hostname || start.nodeId}` : `waits: ${start.error}`];
  const steps = stopsLast({ stops, start }) ? [...started, ...stopped] : [...stopped, ...started];
  return `${service}.${slot} ${steps.join(', then ')}`;
}
