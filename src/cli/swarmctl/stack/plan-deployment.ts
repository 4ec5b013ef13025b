import { checkTaskTemplates } from '../../../agent/index.js';
import {
  create,
  DATA_KIND,
  dataRecordIn,
  namesMissedBy,
  PUBLISH_LABEL,
  stackOf,
  StoreSnapshotSchema,
  type Service,
  type StoreSnapshot,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { Router } from '../../../engine-api/index.js';
import { nameOf, runOf } from '../../../manager/automation/index.js';
import { rehearse } from '../../../manager/rehearsal.js';
import type { Session } from '../session.js';
import type { DeployPlan, PlannedStep } from './deploy-plan.js';
import { Recorder } from './recorder.js';
import { rehearsalEngine } from './rehearsal-engine.js';
import { rivalWriters } from './renames.js';
import { withStranded } from './stranded.js';

/** Runs the docker command against an Engine API in this process. */
export type RunDocker = (
  engine: Pick<Router, 'handle'>,
  args: readonly string[],
  signal: AbortSignal,
  input?: string,
) => Promise<{ readonly code: number; readonly err: string }>;

export interface Deployment {
  readonly stack: string;
  /** The arguments and the standard input of `docker stack deploy`. */
  readonly args: readonly string[];
  readonly input?: string;
  /** What will be stored before the deployment. */
  readonly records?: StoreSnapshot['resources'];
}

/**
 * Has `docker stack deploy` deploy a stack into a copy of the swarm. So compose files mean exactly what they mean to the
 * installed docker command.
 */
export async function planDeployment(
  session: Session,
  { stack, args, input, records = [] }: Deployment,
  deps: { readonly runDocker: RunDocker; readonly random: Random; readonly version: string },
): Promise<DeployPlan> {
  const { clock, signal, explain } = session;
  const { random, version, runDocker } = deps;
  const swarm = await copyOf(session);
  swarm.resources.push(...records);
  const rehearsal = await rehearse(swarm, { clock, random, checkTemplate: checkTaskTemplates }, signal);
  const recorder = new Recorder(rehearsal, explain);
  const engine = rehearsalEngine(recorder.control, { clock, random, version });
  // Without the registry, unchanged images keep the digests that they have.
  const run = await runDetached('never', args, (all) => runDocker(engine, all, signal, input));
  const isComplete = run.code === 0;
  const made = withStranded(recorder.steps, swarm, await rehearsal.placeWaiting(signal));
  const steps = isComplete ? [...made, ...kept(stack, swarm.services, made)] : made;
  // The docker command repeats the warnings of updated services.
  const warnings = new Set(steps.flatMap(({ plan }) => plan?.warnings ?? []));
  const messages = run.err.split('\n').filter((line) => !warnings.has(line));
  const rivals = rivalWriters({
    stack,
    before: swarm.services,
    after: (await recorder.control.listServices({}, { signal })).services,
    written: new Set(recorder.steps.flatMap(({ kind, name }) => (kind === 'service' ? name : []))),
    recordedVolumes: swarm.resources.map((resource) => dataRecordIn(resource).volume),
  });
  return {
    steps: withoutSettledWarnings(steps),
    messages: messages.map(withPortRemedy).join('\n'),
    isComplete,
    rivals,
  };
}

/** A service may wait for one that the same deployment creates later. */
function withoutSettledWarnings(steps: readonly PlannedStep[]): readonly PlannedStep[] {
  const isCreated = (name: string): boolean =>
    steps.some((step) => step.kind === 'service' && step.action === 'create' && step.name === name);
  return steps.map(({ plan, ...step }) => ({
    ...step,
    ...(plan && { plan: { ...plan, warnings: plan.warnings.filter((text) => !namesMissedBy(text).some(isCreated)) } }),
  }));
}

/** Runs `docker stack deploy` without waiting for the tasks. */
export async function runDetached(
  resolveImage: 'never' | 'changed',
  args: readonly string[],
  run: (args: readonly string[]) => ReturnType<RunDocker>,
): ReturnType<RunDocker> {
  const command = ['stack', 'deploy', '--resolve-image', resolveImage];
  const result = await run([...command, '--detach', ...args]);
  // Earlier docker commands never wait, and lack the flag.
  return result.code !== 0 && result.err.includes('unknown flag: --detach') ? run([...command, ...args]) : result;
}

async function copyOf({ control, call }: Session): Promise<StoreSnapshot> {
  const [{ nodes }, { services }, { networks }, { tasks }, { clusters }, { secrets }, { configs }, { volumes }] =
    await Promise.all([
      control.listNodes({}, call),
      control.listServices({}, call),
      control.listNetworks({}, call),
      control.listTasks({}, call),
      control.listClusters({}, call),
      control.listSecrets({}, call),
      control.listConfigs({}, call),
      control.listVolumes({}, call),
    ]);
  const { resources } = await control.listResources({ filters: { kind: DATA_KIND } }, call);
  return create(StoreSnapshotSchema, {
    nodes,
    services,
    networks,
    tasks,
    clusters,
    secrets,
    configs,
    volumes,
    resources,
  });
}

/** Services of the stack that the deployment does not touch. Runs of cron jobs are no part of a compose file. */
function kept(stack: string, services: readonly Service[], steps: readonly PlannedStep[]): readonly PlannedStep[] {
  const touched = new Set(steps.filter(({ kind }) => kind === 'service').map(({ name }) => name));
  return services
    .filter((service) => stackOf(service.spec) === stack && runOf(service) === undefined)
    .map(nameOf)
    .filter((name) => !touched.has(name))
    .map((name) => ({ kind: 'service', name, action: 'keep' }));
}

/** The docker command drops the address of a port, so managers never see it. */
function withPortRemedy(line: string): string {
  if (!line.includes('ignoring IP-address')) return line;
  return `${line}\nto publish on that address only, move the entry from "ports" to the container label ${PUBLISH_LABEL}`;
}
