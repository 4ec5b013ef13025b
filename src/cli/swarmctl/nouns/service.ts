import { equals } from '@bufbuild/protobuf';
import { Option } from 'commander';

import {
  imageOfSpec,
  nameOf,
  onLatest,
  create,
  ServiceSchema,
  ServiceSpecSchema,
  UpdateServiceRequest_Rollback,
  withOwnLogin,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import {
  argv,
  Code,
  commandLine,
  compareTexts,
  counted,
  cutAt,
  oneLine,
  refusal,
  SwarmError,
} from '../../../base/index.js';
import { lossesOfRemoval } from '../../../features/deployments/client/removal-losses.js';
import { skippedBy } from '../../../features/jobs/client/cron.js';
import { checkOneServer } from '../../../features/data/client/second-server.js';
import { checkServiceChange } from '../../../features/deployments/client/service-checks.js';
import { portWarnings, serviceWarnings } from '../../../features/deployments/client/service-warnings.js';
import { surroundingsOf, tasksWithRuns } from '../../../features/jobs/manager/index.js';
import { hasHostLabel } from '../../../features/proxy/model/index.js';
import { hasOutlivedUpdate } from '../../../features/stops/model/failed-updates.js';
import { memberOf } from '../../../specs/members.js';
import { isCronJob, isDeclared, runOf } from '../../../specs/job-kinds.js';
import type { Aim } from '../../../specs/service-progress.js';
import { updateWait } from '../../../specs/waits.js';
import { forEach } from '../each.js';
import { loseOption, nameLosses, type ConsentFlags } from '../losses.js';
import { networkNames } from '../names.js';
import { cronLines, nextRunText } from '../pages/cron.js';
import { NO_COUNTS, modeName, replicasText, type Counts } from '../pages/replicas.js';
import { networkTargets, portText, servicePage } from '../pages/service.js';
import { tasksTable } from '../pages/tasks.js';
import type { Noun, Program } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import { renderPage } from '../render/page.js';
import type { Column } from '../render/table.js';
import { resolveService } from '../../../features/resolve.js';
import { showRoutes } from '../routes.js';
import { Consent, yesOption } from '../service/consent.js';
import type { ServiceFlags } from '../service/flags.js';
import { followService } from '../service/follow.js';
import { createOptions, listOptions, serviceOptions, updateOptions, WAIT_OPTIONS } from '../service/options.js';
import { lookUpReferences, withEnvironment } from '../service/references.js';
import { sideEffects } from '../service/side-effects.js';
import { newServiceSpec, withFlags, withReplicas } from '../service/spec.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';
import { addRunCommand } from './cron.js';
import { addLogsCommand } from './logs.js';
import { addPlanCommands } from './plan.js';
import { listedTasks, type ListFlags } from './task.js';
import { addServiceTop } from './top.js';

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 5, widthMin: 12 },
  { title: 'Name', weight: 8, widthMin: 8 },
  { title: 'Mode', weight: 3 },
  { title: 'Image', weight: 4, widthMin: 8 },
  { title: 'Replicas', weight: 7 },
  { title: 'Ports', weight: 2, widthMin: 8 },
];

/** An example spec that accepts every flag, for checking flags. */
const ANY_SPEC = create(ServiceSpecSchema, { mode: { case: 'replicated', value: {} } });

type ChangeFlags = WaitFlags & ConsentFlags;
type UpdateFlags = ServiceFlags & ChangeFlags;

export function addServiceCommands(program: Program): void {
  const noun = program.noun('service', 'Services', ['svc']);
  addChanges(noun);
  addRunCommand(noun);
  addPlanCommands(noun);
  addReaders(noun);
  addServiceTop(noun);
  addLogsCommand(noun, {
    usage: 'logs <services...>',
    description: 'Show the logs of services',
    targetOf: async (session, names, isSearch) => {
      const services = await Promise.all(names.map((given) => resolveService(session, given)));
      const selector = { serviceIds: services.map(({ id }) => id) };
      const stored = { stack: '', services: services.map(nameOf) };
      return isSearch && services.every(isDeclared) ? { selector, stored } : { selector };
    },
  });
}

function addChanges(noun: Noun): void {
  noun.command<UpdateFlags>(
    {
      usage: 'create',
      description: 'Create a service, and wait until it runs',
      options: [...serviceOptions(), ...listOptions(), ...createOptions(), loseOption(), ...WAIT_OPTIONS()],
    },
    (session, _args, flags) => createService(session, flags),
  );
  noun.command<UpdateFlags>(
    {
      usage: 'update <service>',
      description: 'Update a service, and wait for it to converge',
      options: [...updateOptions(), ...serviceOptions(), yesOption(), loseOption(), ...WAIT_OPTIONS()],
    },
    (session, [given = ''], flags) => update(session, given, flags),
  );
  noun.command<ChangeFlags>(
    {
      usage: 'scale <service=replicas...>',
      description: 'Scale replicated services',
      options: [yesOption(), loseOption(), ...WAIT_OPTIONS()],
    },
    scale,
  );
  noun.command<ChangeFlags>(
    {
      usage: 'rollback <service>',
      description: 'Roll a service back to its previous spec',
      options: [yesOption(), loseOption(), ...WAIT_OPTIONS()],
    },
    (session, [given = ''], flags) => rollback(session, given, flags),
  );
  noun.command<WaitFlags>(
    {
      usage: 'restart <services...>',
      description: 'Restart services with a rolling update, one service after the other',
      options: WAIT_OPTIONS(),
    },
    (session, services, flags) => {
      return forEach(session, services, (given) => restart(session, given, flags));
    },
  );
  noun.command<ConsentFlags>(
    {
      usage: 'remove <services...>',
      aliases: ['rm'],
      description: 'Remove services and their tasks',
      options: [loseOption()],
    },
    remove,
  );
}

async function remove(session: Session, names: readonly string[], flags: ConsentFlags): Promise<void> {
  // A name that cannot be resolved is reported in its turn.
  const found = await Promise.allSettled(names.map((given) => resolveService(session, given)));
  const losses = await lossesOfRemoval(
    session,
    found.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])),
  );
  await session.report.warnOfLosses(losses);
  await nameLosses(session, losses, flags);
  await forEach(session, names, async (given) => {
    const service = await resolveService(session, given);
    await session.control.removeService({ serviceId: service.id }, session.call);
    await session.print(given);
  });
}

function addReaders(noun: Noun): void {
  const all = new Option('-a, --all', 'show all tasks (default: only those meant to run)');
  const quiet = new Option('-q, --quiet', 'show ids only');
  const withRuns = new Option('-a, --all', 'also show the runs of cron jobs, which the table leaves out at a terminal');
  noun.command<ListFlags>(
    { usage: 'ls', aliases: ['list'], description: 'List services', options: [withRuns, quiet] },
    (session, _args, flags) => list(session, flags),
  );
  noun.command<{ readonly all?: boolean }>(
    { usage: 'inspect <service>', description: 'Show a service and its tasks', options: [all] },
    (session, [given = ''], flags) => inspect(session, given, flags.all === true),
  );
  noun.command<ListFlags>(
    { usage: 'ps <services...>', aliases: ['tasks'], description: 'List the tasks of services', options: [all, quiet] },
    async (session, services, flags) => {
      const found = await Promise.all(services.map((given) => resolveService(session, given)));
      // The desired state of a job's tasks is COMPLETE, so they are only listed with `all`.
      const all = flags.all === true || found.some(isCronJob);
      await listedTasks(session, await tasksWithRuns(session, found), { ...flags, all });
    },
  );
}

async function createService(session: Session, given: UpdateFlags): Promise<void> {
  const flags = await withEnvironment(session, given);
  // Check the flags before asking the cluster.
  newServiceSpec(flags);
  const spec = newServiceSpec(flags, await lookUpReferences(session, flags));
  await checkOneServer(session, spec);
  const verdict = await checkServiceChange(session, { spec });
  const lose = await new Consent(session, { ...given, yes: true }).require('Create it?', verdict);
  const { service } = await session.control.createService({ spec, lose }, session.call);
  if (flags.ports !== undefined) await warnOfPorts(session, service);
  await finish(session, service, 'forward', given);
}

async function restart(session: Session, given: string, flags: WaitFlags): Promise<void> {
  const service = await resolveService(session, given);
  if (isCronJob(service)) {
    const remedy = `start a run with ${commandLine(argv`swarmctl service run ${given}`, session.command)}`;
    throw refusal(`service ${given} is a cron job, and has no task to restart: ${remedy}`);
  }
  await checkMemberRestart(session, service);
  const wait = updateWait(service);
  if (wait !== undefined) {
    await session.report.note(
      oneLine(`note: the update of ${given} ${wait.text}; until it resumes, no task is restarted`),
    );
  }
  await update(session, service.id, { ...flags, force: true, yes: true });
}

/** The member on which the version has failed may have left the group, so that nothing else would hold it up. */
async function checkMemberRestart(session: Session, service: Service): Promise<void> {
  if (memberOf(service) === undefined) return;
  const { tasks } = await session.control.listTasks({ filters: { serviceIds: [service.id] } }, session.call);
  if (!hasOutlivedUpdate(service, tasks)) return;
  const back = commandLine(argv`swarmctl service rollback ${nameOf(service)}`, session.command);
  throw refusal(
    `nothing was restarted: ${nameOf(service)} would start with the version whose update has failed: correct it, or run ${back}`,
  );
}

async function warnOfPorts(session: Session, service: Service | undefined): Promise<void> {
  await session.report.notes(await portWarnings(session, service?.spec, '--publish-mode host'));
}

async function update(session: Session, given: string, changes: UpdateFlags): Promise<void> {
  const flags = await withEnvironment(session, changes);
  // Check the flags before asking the cluster.
  withFlags(ANY_SPEC, flags);
  const references = await lookUpReferences(session, flags);
  const consent = new Consent(session, flags);
  const outcome = await onLatest(
    () => resolveService(session, given),
    async (service) => {
      const spec = withFlags(specOf(service), flags, references);
      if (equals(ServiceSpecSchema, specOf(service), spec)) return 'unchanged';
      const networks = await networkNames(session, flags.network === undefined ? [] : networkTargets(service.spec));
      return send(session, service, spec, consent, sideEffects(specOf(service), spec, flags, networks));
    },
  );
  if (outcome === 'unchanged') await session.report.note(`service ${given}: nothing to change`);
  else {
    if ((flags.ports ?? flags.publishAdd) !== undefined) await warnOfPorts(session, outcome);
    await finish(session, outcome, 'forward', changes);
  }
}

async function scale(session: Session, requests: readonly string[], flags: ChangeFlags): Promise<void> {
  requests.forEach(parseScale);
  const services: (Service | undefined)[] = [];
  const sent = forEach(session, requests, async (desired) => {
    const { name, replicas } = parseScale(desired);
    const consent = new Consent(session, flags);
    const change = (service: Service): Promise<Service | undefined> =>
      send(session, service, withReplicas(name, specOf(service), replicas), consent);
    services.push(await onLatest(() => resolveService(session, name), change));
  });
  try {
    await sent;
  } finally {
    for (const service of services) await finish(session, service, 'scale', flags);
  }
}

function parseScale(desired: string): { readonly name: string; readonly replicas: bigint } {
  const [name, text] = cutAt(desired, '=');
  if (name === '' || text === undefined) throw new UsageError(`${desired}: write service=replicas, such as web=3`);
  return { name, replicas: parseCount(desired, text) };
}

async function rollback(session: Session, given: string, flags: ChangeFlags): Promise<void> {
  const service = await resolveService(session, given);
  const verdict = await checkServiceChange(session, { serviceId: service.id, spec: specOf(service), rollback: true });
  const lose = await new Consent(session, flags).require(`Roll ${nameOf(service)} back?`, verdict);
  const reply = await session.control.updateService(
    {
      serviceId: service.id,
      serviceVersion: service.meta?.version,
      spec: specOf(service),
      rollback: UpdateServiceRequest_Rollback.PREVIOUS,
      lose,
    },
    session.call,
  );
  await finish(session, reply.service, 'rollback', flags);
}

/** @param effects what the flags remove besides. */
async function send(
  session: Session,
  service: Service,
  spec: ServiceSpec,
  consent: Consent,
  effects: readonly string[] = [],
): Promise<Service | undefined> {
  await checkOneServer(session, spec, service);
  const verdict = await checkServiceChange(session, { serviceId: service.id, spec });
  const lose = await consent.require(`Update ${nameOf(service)}?`, {
    ...verdict,
    risks: [...effects, ...verdict.risks],
  });
  // A stock leader would keep the login of another registry.
  const request = { serviceId: service.id, serviceVersion: service.meta?.version, spec: withOwnLogin(spec, service) };
  return (await session.control.updateService({ ...request, lose }, session.call)).service;
}

/** Prints the service, then follows its progress unless detached. */
async function finish(session: Session, service: Service | undefined, aim: Aim, { detach }: WaitFlags): Promise<void> {
  if (service === undefined) throw new SwarmError(Code.INTERNAL, 'the manager answered without a service');
  session.report.warnOfEach(await serviceWarnings(session, service));
  await session.print(session.flags.json ? renderJson(messageJson(ServiceSchema, service)) : service.id);
  if (detach !== true) await followService(session, service.id, { aim });
  if (detach !== true && hasHostLabel(service.spec))
    await showRoutes(session, (route) => route.service === nameOf(service));
}

function specOf(service: Service): ServiceSpec {
  if (service.spec === undefined) throw new SwarmError(Code.INTERNAL, `service ${service.id} has no spec`);
  return service.spec;
}

async function list(session: Session, flags: ListFlags): Promise<void> {
  const { services } = await session.control.listServices({}, session.call);
  const jobs = new Set(services.filter(isCronJob).map(nameOf));
  const isForScript = session.terminal.columns === undefined || flags.quiet === true || session.flags.json;
  const shown = flags.all === true || isForScript ? services : services.filter((one) => !jobs.has(runOf(one) ?? ''));
  await printServices(session, shown, flags.quiet === true);
  const hidden = services.length - shown.length;
  if (hidden > 0)
    await session.report.note(`not listed: ${counted(hidden, 'run')} of cron jobs; see swarmctl service ls --all`);
}

async function printServices(session: Session, services: readonly Service[], quiet: boolean): Promise<void> {
  const objects = services.toSorted((a, b) => compareTexts(nameOf(a), nameOf(b)));
  await session.printList(
    {
      schema: ServiceSchema,
      objects,
      columns: COLUMNS,
      rows: async () => {
        const counts = await countsOf(
          session,
          objects.map(({ id }) => id),
        );
        const around = await surroundingsOf(session, objects);
        return objects.map((service) => [
          service.id,
          nameOf(service),
          modeName(service),
          imageOfSpec(service.spec?.task),
          nextRunText(service, around, session.clock.nowMs()) ??
            replicasText(service, counts.get(service.id) ?? NO_COUNTS),
          (service.endpoint?.ports ?? service.spec?.endpoint?.ports ?? []).map(portText).join(', '),
        ]);
      },
    },
    quiet,
  );
}

async function inspect(session: Session, given: string, all: boolean): Promise<void> {
  const service = await resolveService(session, given);
  await session.printObject(ServiceSchema, service, async () => {
    const [counts, networks, { tasks }, around, skipped] = await Promise.all([
      countsOf(session, [service.id]),
      networkNames(session, networkTargets(service.spec)),
      session.control.listTasks({ filters: { serviceIds: [service.id] } }, session.call),
      surroundingsOf(session, [service]),
      skippedBy(session, service),
    ]);
    const nowMs = session.clock.nowMs();
    const cron = cronLines(service, around, skipped, nowMs);
    const lines = servicePage(service, counts.get(service.id) ?? NO_COUNTS, networks, cron, nowMs);
    const table = await tasksTable(session, [...tasks, ...around.tasks], all || around.tasks.length > 0);
    return renderPage(lines) + (table === '' ? '' : `\n${table}`);
  });
}

async function countsOf(session: Session, ids: string[]): Promise<ReadonlyMap<string, Counts>> {
  if (ids.length === 0) return new Map();
  const { statuses } = await session.control.listServiceStatuses({ services: ids }, session.call);
  return new Map(statuses.map((status) => [status.serviceId, status]));
}
