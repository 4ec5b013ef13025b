import {
  create,
  Deployment_State,
  DeploymentSchema,
  msFromTimestamp,
  NAMESPACE_LABEL,
  stackOf,
  type Deployment,
  type Service,
} from '../../../../api/index.js';
import { Code, SwarmError } from '../../../../base/index.js';
import type { ControlAccess } from '../../../automation/manager/index.js';
import { referencedIds, type Names } from '../../../secret-versions/manager/index.js';
import {
  DEPLOYMENT_KIND,
  deploymentsIn,
  REVISION_KIND,
  servicesIn,
  sortedRevisions,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { defaultTarget } from './stack-rollback.js';
import { matchesServices } from './stack-revision.js';

/** A stack, put together from its services and revisions. */
interface ListedStack {
  readonly name: string;
  readonly services: readonly Service[];
  readonly revisions: readonly StackRevision[];
  /** The stack's deployment records, oldest first. */
  readonly deployments: readonly Deployment[];
}

/** A stack with the names of the networks, secrets and configs that it and its revisions refer to. */
export interface Stack extends ListedStack {
  readonly names: Names;
}

/** Reads one stack through the Control service. Throws NOT_FOUND if it has no services. */
export async function readStack(access: ControlAccess, name: string): Promise<Stack> {
  const stack = (await readStacks(access, { [NAMESPACE_LABEL]: name })).find((each) => each.name === name);
  if (stack === undefined) throw new SwarmError(Code.NOT_FOUND, `stack ${name} not found`);
  return { ...stack, names: await readNames(access, stack) };
}

/**
 * Reads the networks, secrets and configs that the stack and its revisions refer to. Secrets and configs are filtered
 * by id, because a list of all configs would include all their data.
 */
async function readNames({ control, call }: ControlAccess, { services, revisions }: ListedStack): Promise<Names> {
  const all = [...services, ...revisions.flatMap(servicesIn)];
  const filters = { idPrefixes: [...new Set(all.flatMap(({ spec }) => referencedIds(spec)))] };
  const hasNone = filters.idPrefixes.length === 0;
  const [{ secrets }, { configs }, { networks }] = await Promise.all([
    hasNone ? { secrets: [] } : control.listSecrets({ filters }, call),
    hasNone ? { configs: [] } : control.listConfigs({ filters }, call),
    control.listNetworks({}, call),
  ]);
  const objects = new Map([...secrets, ...configs, ...networks].map((object) => [object.id, object]));
  return { get: (_table: string, id: string) => objects.get(id) } as Names;
}

/** Reads all stacks through the Control service, sorted by name. `labels` filters their services and records. */
export async function readStacks(
  { control, call }: ControlAccess,
  labels: Record<string, string> = {},
): Promise<readonly ListedStack[]> {
  const [{ services }, { resources }, recorded] = await Promise.all([
    control.listServices({ filters: { labels } }, call),
    control.listResources({ filters: { kind: REVISION_KIND, labels } }, call),
    control.listResources({ filters: { kind: DEPLOYMENT_KIND, labels } }, call),
  ]);
  const byStack = Map.groupBy(services, ({ spec }) => stackOf(spec) ?? '');
  byStack.delete('');
  const deployments = Map.groupBy(deploymentsIn(recorded.resources), ({ stack }) => stack);
  return [...byStack]
    .map(([name, services]) => ({
      name,
      services,
      revisions: sortedRevisions(resources, name),
      deployments: deployments.get(name) ?? [],
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * The stack's deployments, oldest first. For each revision without a deployment record, such as one that an older
 * leader has made, the list gets a record that is derived from the revision.
 */
export function wholeHistory({ deployments, revisions }: Stack): readonly Deployment[] {
  const { SUCCEEDED, FAILED, RUNNING, OVERTAKEN } = Deployment_State;
  const recorded = new Set(deployments.map(({ revision }) => revision));
  const withoutRecord = revisions.flatMap(({ number, state, hasRun, resource }, at) => {
    const unproven = at === revisions.length - 1 ? RUNNING : OVERTAKEN;
    const withoutRun = state === 'failed' ? FAILED : unproven;
    const ended = hasRun ? SUCCEEDED : withoutRun;
    const fields = { revision: number, state: ended, startedAt: resource.meta?.createdAt };
    return recorded.has(number) ? [] : create(DeploymentSchema, fields);
  });
  return [...withoutRecord, ...deployments].sort((a, b) => msFromTimestamp(a.startedAt) - msFromTimestamp(b.startedAt));
}

/** The error for a stack that has no revisions. */
export function noRevisions(name: string): SwarmError {
  const label = 'com.swarmkit.stack.revisions="10"';
  const text = `stack ${name} has no revisions: roll its services back one by one with swarmctl service rollback NAME. To get revisions, deploy it with swarmctl stack deploy, or give one of its services the label ${label}`;
  return new SwarmError(Code.NOT_FOUND, text);
}

/** The newest revision that equals the stack's current services. */
export function currentRevision({ revisions, services }: ListedStack): StackRevision | undefined {
  return revisions.findLast((revision) => matchesServices(revision, services));
}

/**
 * The revision to roll back to: the one with this number, or without a number the last that ran before the current one.
 * @throws SwarmError if there is no such revision.
 */
export function rollbackTarget(stack: Stack, wanted: number | undefined): StackRevision {
  const { name, services, revisions, deployments } = stack;
  if (revisions.length === 0) throw noRevisions(name);
  // A script that rolls back after a failed deployment must not go a second step back, behind the swarm's own.
  const number = wanted ?? deployments.at(-1)?.wentBack?.revision;
  const target =
    number === undefined
      ? defaultTarget(revisions, services)
      : revisions.find((revision) => revision.number === number);
  if (target === undefined) {
    const known = revisions.map((revision) => `${revision.number} (${revision.state})`).join(', ');
    const what = number === undefined ? 'no earlier good revision' : `no revision ${number}`;
    throw new SwarmError(Code.NOT_FOUND, `stack ${name} has ${what}: there are ${known}; choose one with --to`);
  }
  return target;
}
