import { HIDDEN, isSwarmImage, PlannedStep_Action, PlannedStep_Cause, PlannedStep_Kind } from '../../../api/index.js';
import { counted, listOf, oneLine } from '../../../base/index.js';
import { carriesFiles, imageCausesText, inOrder, keptText } from '../../../client/text/deploy-plan.js';
import type { PlanView, ShownStep } from '../../../features/deployments/client/plan-view.js';
import type { Change } from '../../../features/explain/manager/index.js';
import { fileChangeLines } from '../../../features/folders/model/changes.js';
import { padded } from '../render/text.js';

const { CREATE, UPDATE, REMOVE, KEEP, NONE, REFUSE } = PlannedStep_Action;

/** With more rows, services that change alike share one. */
const ROWS_MAX = 12;
const NAMED_MAX = 4;
const COLUMN_WIDTH_MAX = 30;

/** A deployment derives these from other keys of the project. */
const OWN_LABEL = /label com\.(swarmkit\.(restart|group)$|docker\.stack\.)/;

interface PlanRow {
  readonly name: string;
  readonly action: string;
  readonly why: string;
}

/** What a deployment would change, in the user's names. The rest is counted. */
export function planSummary(stack: string, steps: readonly ShownStep[], view: PlanView): string {
  const { services = [], backups = [] } = Object.groupBy(inOrder(steps), (step) => {
    if (step.kind !== PlannedStep_Kind.SERVICE) return 'others';
    return step.backupOf === undefined || step.action === REFUSE ? 'services' : 'backups';
  });
  const changing = services.filter(({ action }) => action !== NONE && action !== KEEP);
  const others = inOrder(steps).filter((step) => isOtherNews(step, view, changing.length > 0));
  const rows = [
    ...services.flatMap((step) => serviceRow(step, view) ?? []),
    ...[...Map.groupBy(backups, ({ action }) => action)].flatMap(([action, jobs]) => backupRow(action, jobs) ?? []),
    ...others.map(({ kind, name, action, reason }) => ({
      name: `${PlannedStep_Kind[kind].toLowerCase()} ${shortName(stack, name)}`,
      action: action === REFUSE ? 'refused' : PlannedStep_Action[action].toLowerCase(),
      why: action === REFUSE ? '' : reason,
    })),
  ].map((row) => ({ ...row, name: shortName(stack, row.name) }));
  const files = fileChangeLines(view.files ?? []);
  if (files.length === 0 && rows.every(({ action }) => action === 'run again')) {
    const jobs = rows.length === 0 ? '' : `, and only ${listOf(rows.map(({ name }) => name))} will run again`;
    return `Plan for ${stack}: nothing changes${jobs}.`;
  }
  const totals = totalsOf(changing.length, services.length - changing.length);
  return [`Plan for ${stack}:`, ...rowLines(rows), ...files, totals].join('\n');
}

/** Gives each warning the short name of its service. Many that differ only in that name become one. */
export function briefWarnings(stack: string, warnings: readonly { name: string; text: string }[]): readonly string[] {
  const parts = warnings.map(({ name, text }) => {
    // A command needs the full name.
    const at = ` ${text.replace(/\b(swarmctl|docker) .*/s, '')}`.replaceAll(':', ' ').indexOf(` ${name} `);
    if (at < 0) return { name: '', before: text, after: '' };
    return { name: shortName(stack, name), before: text.slice(0, at), after: text.slice(at + name.length) };
  });
  return [...Map.groupBy(parts, ({ before, after }) => `${before}\0${after}`).values()].flatMap((alike) => {
    const names = [...new Set(alike.map(({ name }) => name))];
    const subjects = names.length > NAMED_MAX ? [`each of ${listOf(names, NAMED_MAX)}`] : names;
    return subjects.map((subject) => `${alike[0]?.before}${subject}${alike[0]?.after}`);
  });
}

/** One warning for each unavailable node that updates will wait for. */
export function nodeWaitWarnings(stack: string, steps: readonly ShownStep[]): readonly string[] {
  const waiting = steps.filter(({ action, plan }) => action === UPDATE && Boolean(plan?.awaitedNode));
  return [...Map.groupBy(waiting, ({ plan }) => plan?.awaitedNode)].map(([node, alike]) => {
    const names = listOf(alike.map(({ name }) => shortName(stack, name)));
    return oneLine(`the update of ${names} will wait for ${node}`);
  });
}

/** A service as its Compose file names it. */
export function shortName(stack: string, name: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

export function rowLines(all: readonly PlanRow[]): readonly string[] {
  const alike = Map.groupBy(all, ({ name, action, why }) => [all.length > ROWS_MAX ? '' : name, action, why].join());
  const rows = [...alike.values()].flatMap((group) => {
    const names = group.map(({ name }) => name);
    return group.slice(0, 1).map((row) => ({ ...row, name: listOf(names, NAMED_MAX) }));
  });
  const widthOf = (cells: readonly string[]) => Math.min(COLUMN_WIDTH_MAX, Math.max(...cells.map((one) => one.length)));
  const nameWidth = widthOf(rows.map(({ name }) => name));
  const actionWidth = widthOf(rows.map(({ action }) => action));
  return rows.map(
    ({ name, action, why }) => `  ${oneLine(`${padded(name, nameWidth)}  ${padded(action, actionWidth)}  ${why}`)}`,
  );
}

function totalsOf(changing: number, unchanged: number): string {
  const first =
    changing === 0 ? 'No service changes' : `${counted(changing, 'service')} ${changing === 1 ? 'changes' : 'change'}`;
  return changing === 0 || unchanged === 0
    ? `${first}.`
    : `${first}, and ${unchanged} ${unchanged === 1 ? 'is' : 'are'} unchanged.`;
}

/**
 * Such as `new image; MODE and TOKEN change; replicas 1 -> 3`.
 * @param whyNewImage follows the image in brackets.
 */
export function changesText(changes: readonly Change[], age: 'new' | 'earlier' = 'new', whyNewImage = ''): string {
  const isNewValue = ({ kind, variable }: Change): boolean => kind === 'changed' && variable !== undefined;
  const variables = changes.filter(isNewValue).flatMap(({ variable }) => variable ?? []);
  const meant = changes.filter(({ title }) => !OWN_LABEL.test(title));
  const imageFirst = (meant.length > 0 ? meant : changes).toSorted(
    (a, b) => Number(b.topic === 'image') - Number(a.topic === 'image'),
  );
  const withReason = (change: Change): string =>
    changeText(change, age) + (change.title === 'image' && whyNewImage !== '' ? ` (${whyNewImage})` : '');
  const others = [...new Set(imageFirst.filter((change) => !isNewValue(change)).map(withReason))];
  const more = others.length > NAMED_MAX ? [`${others.length - NAMED_MAX} more`] : [];
  const values = `${listOf(variables, NAMED_MAX)} ${variables.length === 1 ? 'changes' : 'change'}`;
  return [...others.slice(0, NAMED_MAX), ...(variables.length > 0 ? [values] : []), ...more].join('; ');
}

function changeText({ kind, title, topic, before, after }: Change, age: string): string {
  if (OWN_LABEL.test(title)) return "the swarm's own labels";
  if (topic === 'files') return `${age} files`;
  if (title === 'image' && isSwarmImage(after))
    return after.endsWith(':unbuilt') ? 'an image to be built' : `${age} image`;
  const hasValues = [before, after].every((value) => value !== '' && value !== HIDDEN);
  if (hasValues) return `${title} ${before} -> ${after}`;
  return { added: `adds ${title}`, removed: `removes ${title}`, changed: `${title} changes` }[kind];
}

function serviceRow(step: ShownStep, { spared = [] }: PlanView): PlanRow | undefined {
  const { name, action, cause, reason, plan, isJob } = step;
  switch (action) {
    case CREATE:
      return { name, action: isJob ? 'run' : 'create', why: reason };
    case UPDATE:
      return {
        name,
        action: updateText(step),
        why: [changesText(plan?.differences ?? [], 'new', imageCausesText(step)), reason].filter(Boolean).join('; '),
      };
    case REMOVE:
      return { name, action: 'remove', why: reason };
    case KEEP:
      if (spared.includes(name) && reason === '') return undefined;
      return { name, action: 'keep', why: [`it ${keptText(name, spared)}`, reason].filter(Boolean).join(': ') };
    case REFUSE:
      return { name, action: 'refused', why: '' };
    case NONE:
      if (reason === '' || cause === PlannedStep_Cause.HAS_COMPLETED) return undefined;
      return cause === PlannedStep_Cause.JOB_RUNS_AGAIN
        ? { name, action: 'run again', why: '' }
        : { name, action: 'unchanged', why: reason };
  }
}

function updateText({ plan, isJob }: ShownStep): string {
  const { slots = [], kept = 0n, memberOf = '' } = plan ?? {};
  const replaced = slots.filter(({ stops, start }) => stops.length > 0 && start !== undefined);
  if (slots.length === 0) return 'update';
  if (isJob) return 'run';
  if (replaced.length === 0) return slots.some(({ start }) => start !== undefined) ? 'start tasks' : 'stop tasks';
  if (memberOf !== '') return 'restart, one member at a time';
  const isAtOnce = kept === 0n && replaced.every(({ wave, start }) => wave === replaced[0]?.wave && !start?.first);
  return isAtOnce ? 'restart, with a short outage' : 'restart';
}

function backupRow(action: PlannedStep_Action, jobs: readonly ShownStep[]): PlanRow | undefined {
  const why = `of ${listOf(jobs.flatMap(({ backupOf }) => backupOf ?? []))}`;
  return action === NONE ? undefined : { name: 'backups', action: action === CREATE ? 'schedule' : 'update', why };
}

/** A network, secret or config that is new needs no row beside the services that get it. */
function isOtherNews(step: ShownStep, { files }: PlanView, haveServicesRows: boolean): boolean {
  if (step.kind === PlannedStep_Kind.SERVICE || step.action === NONE) return false;
  return !(files !== undefined && carriesFiles(step)) && !(step.action === CREATE && haveServicesRows);
}
