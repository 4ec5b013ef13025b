import {
  explainStockLeader,
  UpdateServiceRequest_Rollback,
  nodeName,
  type Node,
  type NodeSpec,
  type Service,
  type ServiceSpec,
} from '../api/index.js';
import { argv, Code, commandLine, invalid, refusal, shellWord, SwarmError } from '../base/index.js';
import { checkServiceChange } from '../features/deployments/client/service-checks.js';
import { specChanges } from '../features/explain/manager/index.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { activatedNode, drainedNode, safelyDrainedNode } from '../features/rebalance/model/index.js';
import { mayRunOn } from '../specs/constraints.js';
import { withoutPins } from '../specs/data-pin.js';
import { loseFlag, lossIds } from '../specs/losses.js';
import { isStopped } from '../specs/stops.js';
import { checkVersion, serviceOf, versionOf, type ActionContext } from './action-context.js';
import { planTest, startTest } from './backups.js';
import { planRun, startRun } from './cron-jobs.js';
import { failOver, planFailover } from './failovers.js';
import { callOf, isLeaderOurs, type Manager } from './manager.js';
import type { Action, Plan } from './model/details.js';
import type { NodeRow, TaskRow } from './model/rows.js';
import { isLive } from './model/task-kind.js';
import { count, names, withSocket } from './model/text.js';
import { taskLabel } from './model/verdict.js';
import { changeStep, planSteps, rebalanceSteps, shortened } from './plan-steps.js';
import { planStackRollback, rollbackDoubts, rollStackBack } from './stacks.js';
import { isStopAction, performStop, planStop, type StopAction } from './stops.js';

const NUMBER_MAX = 1_000_000;

/** Maximum number of tasks that the plan of a drain names. */
const TASKS_NAMED = 5;

type SimpleAction = Exclude<
  Action,
  StopAction | { readonly kind: 'run' | 'rollback-stack' | 'test-backup' | 'fail-over' }
>;
type ServiceAction = Extract<SimpleAction, { readonly service: string }>;
type NodeAction = Extract<Action, { readonly node: string }>;

/** The field in which each kind of action names its object. */
export const ACTION_TARGETS: Readonly<Record<Action['kind'], string | undefined>> = {
  scale: 'service',
  restart: 'service',
  rollback: 'service',
  run: 'service',
  stop: 'service',
  start: 'service',
  'stop-stack': 'stack',
  'start-stack': 'stack',
  'restart-stack': 'stack',
  'rollback-stack': 'stack',
  'test-backup': 'volume',
  'fail-over': 'stack',
  drain: 'node',
  activate: 'node',
  rebalance: undefined,
};

/** Parses an action from the page. Throws InvalidArgument for anything else. */
export function parseAction(given: unknown): Action {
  const fields = (given ?? {}) as Readonly<Record<string, unknown>>;
  const [kind, target] = Object.entries(ACTION_TARGETS).find(([known]) => known === fields['kind']) ?? [];
  if (kind === undefined) throw invalid(`kind: must be one of ${Object.keys(ACTION_TARGETS).join(', ')}`);
  if (target !== undefined && typeof fields[target] !== 'string') throw invalid(`${target}: must name the ${target}`);
  return {
    kind,
    ...(target !== undefined && { [target]: fields[target] }),
    ...(kind === 'scale' && { replicas: wholeNumber('replicas', fields['replicas']) }),
    ...(kind === 'rollback-stack' && fields['prune'] === true && { prune: true }),
    ...(kind === 'rollback-stack' && { revision: wholeNumber('revision', fields['revision']) }),
  } as Action;
}

function wholeNumber(name: string, value: unknown): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= NUMBER_MAX) return value;
  throw invalid(`${name}: must be a whole number from 0 to ${NUMBER_MAX}`);
}

/** Describes what an action would do, without changing anything. */
export async function planAction(action: Action, context: ActionContext): Promise<Plan> {
  if (action.kind === 'rebalance') return planRebalance(context);
  if (action.kind === 'test-backup') return planTest(action, context);
  if (action.kind === 'fail-over') return planFailover(action, context);
  if (isStopAction(action)) return planStop(action, context);
  if (action.kind === 'run') return planRun(action, context);
  if (action.kind === 'rollback-stack') return planStackRollback(action, context);
  return 'service' in action ? planService(action, context) : planNode(action, context);
}

/**
 * Performs a planned action, unless the object has changed since then.
 * @param lose the ids of the losses that the user has accepted.
 */
export async function perform(
  action: Action,
  version: string,
  context: ActionContext,
  lose: string[] = [],
): Promise<void> {
  await context.manager.unmasked((manager) => change(action, version, { ...context, manager }, lose));
}

async function change(action: Action, version: string, context: ActionContext<Manager>, lose: string[]): Promise<void> {
  if (action.kind === 'test-backup') return startTest(action, context);
  if (action.kind === 'fail-over') return failOver(action, version, context);
  if (isStopAction(action)) return performStop(action, version, context);
  if (action.kind === 'run') return startRun(action, version, context);
  if (action.kind === 'rollback-stack') return rollStackBack(action, version, context, lose);
  const { control } = context.manager;
  const call = callOf(context);
  if (action.kind === 'rebalance') {
    await context.manager.explain.rebalance({ all: true }, call);
    return;
  }
  if ('service' in action) {
    const service = await serviceOf(action, context);
    checkVersion(versionOf(service), version);
    const spec = changedSpec(action, service);
    const rollback =
      action.kind === 'rollback' ? UpdateServiceRequest_Rollback.PREVIOUS : UpdateServiceRequest_Rollback.NONE;
    await control.updateService(
      { serviceId: service.id, serviceVersion: service.meta?.version, spec, rollback, lose },
      call,
    );
    return;
  }
  const node = await nodeOf(action, context);
  checkVersion(versionOf(node), version);
  const spec = changedNode(action, node, await isLeaderOurs(context));
  const { meta } = node;
  await control.updateNode({ nodeId: node.id, nodeVersion: meta?.version, spec }, call);
}

async function planService(action: ServiceAction, context: ActionContext): Promise<Plan> {
  const rollback = action.kind === 'rollback';
  const { service, fields, doubts, plan, ids } = await context.manager.unmasked(async (manager) => {
    const real = await serviceOf(action, { ...context, manager });
    const request = { serviceId: real.id, spec: changedSpec(action, real), rollback };
    const { networks } = rollback ? await manager.control.listNetworks({}, callOf(context)) : { networks: [] };
    const networkName = (id: string) => networks.find((network) => network.id === id)?.spec?.annotations?.name;
    const { obstacles, risks, losses = [] } = await checkServiceChange({ ...manager, call: callOf(context) }, request);
    if (obstacles.length > 0) throw refusal(obstacles.join('. '));
    return {
      service: real,
      ids: lossIds(losses),
      fields: rollback ? specChanges(real.spec, real.previousSpec, { networkName }).map(changeStep) : [],
      doubts: [...risks, ...(rollback ? await rollbackDoubts(real, { ...context, manager }) : [])],
      plan: await manager.explain.planService(request, callOf(context)).catch(unlessUnknown),
    };
  });
  const name = service.spec?.annotations?.name ?? service.id;
  const base = { title: titleOf(action, name), version: versionOf(service) };
  if (plan !== undefined) {
    return {
      ...base,
      command: ourCommand(action, name, context) + loseFlag(ids),
      ...(ids.length > 0 && { losses: ids }),
      steps:
        action.kind === 'scale' && isStopped(service)
          ? [staysStopped(name, action.replicas)]
          : planSteps(plan, name, fields),
      warnings: doubts,
    };
  }
  const warnings = [...doubts, 'the leader is a stock engine: it cannot tell which nodes the tasks would go to'];
  return { ...base, command: dockerCommand(action, name), steps: [...fields, roughly(action, service)], warnings };
}

function staysStopped(name: string, replicas: number): string {
  return `no task starts now: ${name} stays stopped, and gets ${count(replicas, 'task')} when you start it`;
}

async function planNode(action: NodeAction, context: ActionContext): Promise<Plan> {
  const { swarm } = context;
  const [node, isOurs] = await Promise.all([nodeOf(action, context), isLeaderOurs(context)]);
  const name = nodeName(node);
  const tasks = [...swarm.tasksOfNode(node.id).values()].filter(isLive);
  const labels = names(tasks.map((task) => taskLabel(swarm, task)).toSorted(), TASKS_NAMED);
  const others = [...swarm.nodes.values()].filter(
    ({ id, state, availability }) => id !== node.id && state === 'ready' && availability === 'active',
  );
  const base = { title: titleOf(action, name), version: versionOf(node) };
  const command = isOurs ? ourCommand(action, name, context) : dockerCommand(action, name);
  if (action.kind === 'activate')
    return { ...base, command, steps: ['the node gets new tasks again; none moves'], warnings: [] };
  const order = isOurs ? 'replacements start elsewhere first' : 'they stop at once, and replacements start elsewhere';
  const steps = tasks.length === 0 ? ['no task runs there'] : [`${count(tasks.length, 'task')}: ${labels}`, order];
  if (tasks.length === 0) return { ...base, command, steps, warnings: [] };
  if (others.length === 0) return { ...base, command, steps, warnings: ['no other node takes tasks: they will wait'] };
  const outcome = isOurs ? 'the drain waits until one does' : 'it stays down until one does';
  const warnings = (await tiedServices(tasks, others, context)).map(({ spec }) => {
    const constraints = withoutPins(spec?.task?.placement?.constraints ?? []).join(', ');
    return `no other active node meets the constraints of ${spec?.annotations?.name} (${constraints}): ${outcome}`;
  });
  return { ...base, command, steps, warnings: shortened(warnings) };
}

/** The replicated services of these tasks whose constraints none of the other nodes meets. */
async function tiedServices(
  tasks: readonly TaskRow[],
  others: readonly NodeRow[],
  context: ActionContext,
): Promise<readonly Service[]> {
  const filters = { idPrefixes: [...new Set(tasks.map(({ service }) => service))] };
  const otherIds = new Set(others.map(({ id }) => id));
  return context.manager.unmasked(async ({ control }) => {
    const { services } = await control.listServices({ filters }, callOf(context));
    const nodes = (await control.listNodes({}, callOf(context))).nodes.filter(({ id }) => otherIds.has(id));
    return services.filter(({ spec }) => {
      const constraints = withoutPins(spec?.task?.placement?.constraints ?? []);
      return spec?.mode.case === 'replicated' && !nodes.some((node) => mayRunOn(node, constraints));
    });
  });
}

async function planRebalance(context: ActionContext): Promise<Plan> {
  const action = { kind: 'rebalance' } as const;
  const explain = explainStockLeader('move tasks', 'reschedule those of a service: docker service update --force NAME');
  const answer = await context.manager.explain.rebalance({ all: true, dryRun: true }, callOf(context)).catch(explain);
  const base = { title: titleOf(action, ''), command: ourCommand(action, '', context), warnings: answer.notes };
  return { ...base, version: '', steps: rebalanceSteps(answer) };
}

function titleOf(action: SimpleAction, name: string): string {
  switch (action.kind) {
    case 'scale':
      return `Scale ${name} to ${action.replicas}`;
    case 'restart':
      return `Restart ${name}`;
    case 'rollback':
      return `Roll ${name} back`;
    case 'drain':
      return `Drain ${name}`;
    case 'activate':
      return `Activate ${name}`;
    case 'rebalance':
      return 'Rebalance';
  }
}

/** A rough description, for managers that cannot plan. */
function roughly(action: ServiceAction, { spec }: Service): string {
  const present = spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
  if (action.kind === 'restart') return 'every task is replaced, at the pace of the service’s updates';
  if (action.kind === 'rollback')
    return 'tasks are replaced by those of the previous spec, at the pace of its rollbacks';
  const difference = action.replicas - present;
  if (difference === 0) return 'nothing would change';
  return difference > 0 ? `${count(difference, 'task')} would start` : `${count(-difference, 'task')} would stop`;
}

function ourCommand(action: SimpleAction, name: string, { socket }: ActionContext): string {
  const commands = {
    scale: argv`swarmctl service scale ${`${name}=${action.kind === 'scale' ? action.replicas : 0}`}`,
    restart: argv`swarmctl service update ${name} --force`,
    rollback: argv`swarmctl service rollback ${name}`,
    drain: argv`swarmctl node drain ${name}`,
    activate: argv`swarmctl node activate ${name}`,
    rebalance: argv`swarmctl service rebalance --all`,
  };
  return commandLine(commands[action.kind], withSocket('swarmctl', socket));
}

function dockerCommand(action: ServiceAction | NodeAction, name: string): string {
  const word = shellWord(name);
  switch (action.kind) {
    case 'scale':
      return `docker service scale ${word}=${action.replicas}`;
    case 'restart':
      return `docker service update --force ${word}`;
    case 'rollback':
      return `docker service rollback ${word}`;
    case 'drain':
      return `docker node update --availability drain ${word}`;
    case 'activate':
      return `docker node update --availability active ${word}`;
  }
}

function changedSpec(action: ServiceAction, { id, spec, previousSpec }: Service): ServiceSpec {
  if (spec?.task === undefined) throw refusal(`service ${id} has no tasks to change`);
  if (action.kind === 'restart') return { ...spec, task: { ...spec.task, forceUpdate: spec.task.forceUpdate + 1n } };
  if (action.kind === 'rollback') {
    if (previousSpec !== undefined) return spec;
    throw refusal(`service ${id} has no previous spec to roll back to`);
  }
  if (spec.mode.case !== 'replicated') throw invalid('only a replicated service can be scaled');
  return { ...spec, mode: { case: 'replicated', value: { ...spec.mode.value, replicas: BigInt(action.replicas) } } };
}

function changedNode(action: NodeAction, { id, spec }: Node, isOurs: boolean): NodeSpec {
  if (spec === undefined) throw refusal(`node ${id} has no spec`);
  if (action.kind === 'activate') return activatedNode(spec);
  return isOurs ? safelyDrainedNode(spec) : drainedNode(spec);
}

async function nodeOf({ node: id }: NodeAction, context: ActionContext<Manager>): Promise<Node> {
  const { node } = await context.manager.control.getNode({ nodeId: id }, callOf(context));
  if (node === undefined) throw new SwarmError(Code.NOT_FOUND, `node ${id} not found`);
  return node;
}
