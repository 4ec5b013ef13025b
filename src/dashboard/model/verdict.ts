import { withoutConsequences, type ShownFinding } from '../../api/finding-causes.js';
import type { Finding } from '../../api/finding.js';
import { captionOf } from '../../base/remedy.js';
import { commandLine } from '../../base/shell.js';
import type { NodeRow, ServiceRow, TaskRow } from './rows.js';
import { slotOf } from './summary.js';
import type { Swarm } from './swarm.js';
import { count, duration, names, withSocket } from './text.js';

/** If more nodes than this are not ready, they are listed as a single problem. */
const NODES_LISTED_MAX = 5;

export type Severity = 'critical' | 'warning';

/** A step of a remedy, with its command as a line for a shell. */
interface ShownStep {
  readonly caption: string;
  readonly line?: string;
}

/** A finding that needs a person's attention. */
export interface OpenFinding {
  /** The id of the finding. */
  readonly key: string;
  readonly severity: Severity;
  readonly what: string;
  readonly sinceMs: number;
  readonly why: string;
  readonly steps: readonly ShownStep[];
  /** The hash of the page with details. */
  readonly href?: string;
  /** The task whose log has details. */
  readonly task?: string;
  /** Ids of what it is about. */
  readonly node?: string;
  readonly service?: string;
  /** Set if it can be dismissed. */
  readonly event?: string;
}

export interface Verdict {
  readonly tone: 'ok' | 'note' | Severity;
  readonly headline: string;
  /** Worst first. */
  readonly problems: readonly OpenFinding[];
  /** The same for the overview, in which a lost node stands for all that follows from it. */
  readonly causes: readonly OpenFinding[];
}

/** Presents the list of findings. */
export function judge(swarm: Swarm, socket?: string): Verdict {
  const { program, findings } = swarm.health;
  if (program === 'unknown') return { tone: 'note', headline: 'Checking the swarm', problems: [], causes: [] };
  const problems = listedProblems(findings, swarm, socket);
  // Many lost nodes share one entry, which has no room for their consequences and remedies.
  const areFew = findings.filter(isLostNode).length <= NODES_LISTED_MAX;
  const causes = areFew ? listedProblems(withoutConsequences(findings), swarm, socket) : problems;
  return { tone: problems[0]?.severity ?? 'ok', headline: headline(swarm, causes), problems, causes };
}

function listedProblems(findings: readonly ShownFinding[], swarm: Swarm, socket?: string): readonly OpenFinding[] {
  const lost = findings.filter(isLostNode);
  return findings.flatMap((finding) => {
    if (lost.length <= NODES_LISTED_MAX || !isLostNode(finding)) return problemsOf(finding, swarm, socket);
    return finding === lost[0] ? [lostNodes(lost, finding.sinceMs, swarm)] : [];
  });
}

function headline(swarm: Swarm, problems: readonly OpenFinding[]): string {
  if (problems.some(({ key }) => key === 'no-leader')) return 'The swarm cannot be changed: no leader';
  if (problems.length > 0)
    return problems.length === 1 ? '1 thing needs attention' : `${problems.length} things need attention`;
  return swarm.services.size === 0 ? 'The swarm is ready' : 'Everything is OK';
}

function problemsOf(finding: ShownFinding, swarm: Swarm, socket: string | undefined): readonly OpenFinding[] {
  const { id: key, severity, what, sinceMs, nodeId: node, serviceId: service, taskId, event } = finding;
  if (severity === 'note') return [];
  const task = swarm.tasks.get(taskId ?? '');
  const href = hrefOf(finding, swarm);
  const about = { ...(node && { node }), ...(service && { service }), ...(task && { task: task.id }) };
  // The leader's explanation of a waiting task also names what a node lacks.
  const why = [task?.why ?? finding.why, ...(finding.consequences ?? [])].join('; ');
  const steps = finding.steps.map((step) => ({
    caption: withSocket(captionOf(step), socket),
    ...(step.command && { line: commandLine(step.command, withSocket('swarmctl', socket)) }),
  }));
  return [{ key, severity, what, why, steps, sinceMs, ...about, ...(href && { href }), ...(event && { event }) }];
}

function hrefOf({ serviceId = '', nodeId, stack }: Finding, swarm: Swarm): string | undefined {
  if (stack !== undefined) return `#/stacks/${encodeURIComponent(stack)}`;
  const service = swarm.services.get(serviceId);
  return service === undefined ? nodeId && nodeHref({ id: nodeId }) : serviceHref(service);
}

function isLostNode({ code }: Finding): boolean {
  return code === 'nodes-not-ready';
}

function lostNodes(lost: readonly Finding[], sinceMs: number, { nodes }: Swarm): OpenFinding {
  return {
    key: 'nodes',
    severity: 'warning',
    what: `${count(lost.length, 'node')} of ${nodes.size} are not ready`,
    why: names(lost.map(({ subject }) => subject)),
    steps: [{ caption: 'check that their daemons run and reach a manager' }],
    sinceMs,
    href: '#/nodes',
  };
}

/** The problems of a node, without the link to its page. */
export function reportedBy({ problems }: Verdict, nodeId: string): readonly OpenFinding[] {
  return problems.filter(({ node }) => node === nodeId).map(({ href: _href, ...problem }) => problem);
}

/** Why a task is not running, as far as its state shows. */
export function reasonOf({ why, error, exitCode }: TaskRow): string {
  if (why !== undefined) return why;
  if (error !== undefined && !EXIT_CODE_ONLY.test(error)) return error;
  const code = exitCode ?? EXIT_CODE_ONLY.exec(error ?? '')?.[1];
  return code === undefined ? '' : `it ended with exit code ${code}`;
}

/** What agents report if there is only an exit code. */
const EXIT_CODE_ONLY = /^task: non-zero exit \((\d+)\)$/;

/** Updates and rollbacks in progress, which are not problems. */
export function underWay(swarm: Swarm, nowMs: number): readonly { readonly text: string; readonly href: string }[] {
  return [...swarm.services.values()].flatMap((service) => {
    const { update } = service;
    if (update?.state !== 'updating' && update?.state !== 'rolling-back') return [];
    const { renewed, wanted } = swarm.summary(service);
    const verb = update.state === 'updating' ? 'is being updated' : 'is being rolled back';
    const text = `${service.name} ${verb}: ${renewed} of ${wanted} tasks, for ${duration(nowMs - update.startedMs)}`;
    return [{ text: update.waits === undefined ? text : `${text}; it ${update.waits}`, href: serviceHref(service) }];
  });
}

export function serviceHref({ name }: Pick<ServiceRow, 'name'>): string {
  return `#/services/${encodeURIComponent(name)}`;
}

export function nodeHref({ id }: Pick<NodeRow, 'id'>): string {
  return `#/nodes/${id}`;
}

export function taskHref({ id }: Pick<TaskRow, 'id'>): string {
  return `#/tasks/${id}`;
}

/** `web.3`, or `agent.w3` for a task of a global service. */
export function taskLabel(swarm: Swarm, task: TaskRow): string {
  const service = swarm.services.get(task.service)?.name ?? task.service.slice(0, 8);
  const place = slotOf(task);
  return `${service}.${swarm.nodes.get(place)?.name ?? place}`;
}
