import { checkTaskTemplates } from '../../../agent/index.js';
import {
  create,
  DATA_KIND,
  namesMissedBy,
  PUBLISH_LABEL,
  StoreSnapshotSchema,
  type Service,
  type StoreSnapshot,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { Router } from '../../../engine-api/index.js';
import { nameOf, runOf, stackOf } from '../../../manager/automation/index.js';
import { rehearse } from '../../../manager/rehearsal.js';
import type { Session } from '../session.js';
import type { DeployPlan, PlannedStep } from './deploy-plan.js';
import { Recorder } from './recorder.js';
import { rehearsalEngine } from './rehearsal-engine.js';

/** Runs the docker command against an Engine API in this process. */
export type RunDocker = (
  engine: Pick<Router, 'handle'>,
  args: readonly string[],
  signal: AbortSignal,
) => Promise<{ readonly code: number; readonly err: string }>;

/**
 * Has `docker stack deploy` deploy a stack into a copy of the swarm. So compose files mean exactly what they mean to the
 * installed docker command.
 * @param args the arguments of `docker stack deploy`.
 */
export async function planDeployment(
  session: Session,
  { stack, args }: { readonly stack: string; readonly args: readonly string[] },
  deps: { readonly runDocker: RunDocker; readonly random: Random; readonly version: string },
): Promise<DeployPlan> {
  const { clock, signal, explain } = session;
  const { random, version, runDocker } = deps;
  const swarm = await copyOf(session);
  const rehearsal = await rehearse(swarm, { clock, random, checkTemplate: checkTaskTemplates }, signal);
  const recorder = new Recorder(rehearsal, explain);
  const engine = rehearsalEngine(recorder.control, { clock, random, version });
  // Without the registry, unchanged images keep the digests that they have.
  const command = ['stack', 'deploy', '--resolve-image', 'never', '--detach', ...args];
  let run = await runDocker(engine, command, signal);
  // Earlier docker commands never wait, and lack the flag.
  if (run.code !== 0 && run.err.includes('unknown flag: --detach')) {
    run = await runDocker(
      engine,
      command.filter((arg) => arg !== '--detach'),
      signal,
    );
  }
  const isComplete = run.code === 0;
  const steps = isComplete ? [...recorder.steps, ...kept(stack, swarm.services, recorder.steps)] : recorder.steps;
  // The docker command repeats the warnings of updated services.
  const warnings = new Set(steps.flatMap(({ plan }) => plan?.warnings ?? []));
  const messages = run.err.split('\n').filter((line) => !warnings.has(line));
  return { steps: withoutSettledWarnings(steps), messages: messages.map(withPortRemedy).join('\n'), isComplete };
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
