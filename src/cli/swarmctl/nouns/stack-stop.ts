import { createdMs, hasFailed, isDown, isOnNode, nameOf, shownNodeName, type Service } from '../../../api/index.js';
import { argv, Code, commandLine, errorText, listOf, oneLine, SwarmError } from '../../../base/index.js';
import { backedUpBy } from '../../../features/backups/model/index.js';
import { readService } from '../../../features/connection.js';
import { awaitService } from '../../../features/deployments/client/follow-service.js';
import { HiddenValues } from '../../../features/deployments/client/hidden-values.js';
import { endOfLog } from '../../../features/logs/model/end-of-log.js';
import { sendVerb } from '../../../features/stops/client/send-verb.js';
import type { Verb } from '../../../features/stops/model/verbs.js';
import { memberOf } from '../../../specs/members.js';
import { isStopped } from '../../../specs/stops.js';
import { asStep } from '../as-step.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import { WAIT_OPTIONS } from '../service/options.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { shortName } from '../stack/plan-summary.js';
import { readServices, serviceIn } from './stack-daily.js';

const DESCRIPTIONS: readonly (readonly [Verb, string])[] = [
  ['stop', 'Stop the services of a stack, or some, and keep their logs and replica counts'],
  ['start', 'Start the stopped services of a stack, or some, after those that they depend on'],
  ['restart', 'Stop the services of a stack, or some, and start them again; service restart replaces tasks one by one'],
];

const RESULTS = { stop: 'stopped', start: 'started', restart: 'restarted' } as const;

/** Adds `stack stop`, `start` and `restart`. */
export function addStopCommands(noun: Noun): void {
  for (const [verb, description] of DESCRIPTIONS) {
    noun.command<WaitFlags>(
      { usage: `${verb} <stack> [services...]`, description, options: WAIT_OPTIONS() },
      async (session, [stack = '', ...names], flags) => {
        const { services } = await readServices(session, stack);
        const named = names.map((name) => serviceIn(services, stack, name).id);
        const { serviceIds, notes } = await sendVerb(session, verb, { stack, serviceIds: named });
        for (const note of notes) await session.report.note(`note: ${oneLine(note)}`);
        const chosenIds = new Set(serviceIds);
        const chosen = services.filter(({ id }) => chosenIds.has(id));
        if (serviceIds.length === 0)
          await session.report.result(`stack ${stack} has only jobs, so there is nothing to ${verb}`);
        else if (flags.detach !== true) {
          await follow(session, verb, stack, chosen);
          const what = names.length === 0 ? stack : `${listOf(names)} of ${stack}`;
          const start = { text: 'to start again', command: commandLine(argv`swarmctl stack start ${stack} ${names}`) };
          await session.report.result(`${RESULTS[verb]} ${what}`, { next: verb === 'stop' ? [start] : [] });
        }
        if (session.flags.json) await session.print(renderJson({ stack, serviceIds, notes }));
      },
    );
  }
}

async function follow(session: Session, verb: Verb, stack: string, services: readonly Service[]): Promise<void> {
  const { report } = session;
  const labelOf = (service: Service): string => shortName(stack, nameOf(service));
  const wait = (service: Service): Promise<void> => {
    const words = {
      label: labelOf(service),
      prefix: `${nameOf(service)}: `,
      isMinor: backedUpBy(service) !== undefined,
    };
    const aim = verb === 'restart' && memberOf(service) !== undefined ? 'rollback' : 'restart';
    return asStep(session, words, async (show) => {
      await awaitService(session, service.id, { aim }, ({ headline, reasons }) =>
        show(headline, { problem: reasons.join('; ') }),
      );
      if (isStopped(await readService(session, service.id)) === (verb === 'stop')) return;
      const text = `service ${nameOf(service)} was ${verb === 'stop' ? 'started' : 'stopped'} again meanwhile`;
      throw new SwarmError(Code.ABORTED, text);
    });
  };
  await report.step(
    ...services
      .filter((one) => backedUpBy(one) === undefined)
      .map((one) => ({ label: labelOf(one), state: 'waiting' as const })),
  );
  const ends = await Promise.allSettled(services.map(wait));
  if (session.signal.aborted) report.explain({ interruption: `stopped waiting; the swarm continues the ${verb}` });
  session.signal.throwIfAborted();
  const errors = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason as unknown] : []));
  if (errors.length === 0)
    return verb === 'stop'
      ? warnOfLostNodes(
          session,
          services.map(({ id }) => id),
        )
      : undefined;
  const failed = services.filter((_, at) => ends[at]?.status === 'rejected');
  const others = services.filter((one) => !failed.includes(one) && backedUpBy(one) === undefined).map(labelOf);
  report.explain({
    logs: await Promise.all(
      failed.map(async (one) => ({ of: labelOf(one), lines: await lastLines(session, stack, one) })),
    ),
    standing: others.length === 0 ? [] : [`${RESULTS[verb]} ${listOf(others)}`],
    next: { text: 'to see what runs now', command: commandLine(argv`swarmctl stack ps ${stack}`) },
  });
  throw errors.length === 1 ? errors[0] : new SwarmError(Code.ABORTED, errors.map(errorText).join('; '));
}

/** Of the task that has failed last. None if they cannot be read, so that the cause is told all the same. */
async function lastLines(session: Session, stack: string, { id }: Service): Promise<readonly string[]> {
  try {
    const { tasks } = await session.control.listTasks({ filters: { serviceIds: [id] } }, session.call);
    const last = tasks.filter(hasFailed).sort((a, b) => createdMs(b) - createdMs(a))[0];
    if (last === undefined) return [];
    return await new HiddenValues(stack).lines(
      session,
      (await endOfLog(session.logs, last.id, session.signal)).lastLines,
    );
  } catch {
    return [];
  }
}

async function warnOfLostNodes(session: Session, serviceIds: string[]): Promise<void> {
  const { control, call } = session;
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  for (const node of (await control.listNodes({}, call)).nodes) {
    if (!isDown(node) || !tasks.some((task) => task.nodeId === node.id && isOnNode(task))) continue;
    session.report.warn(`node ${shownNodeName(node)} is down: its tasks may run until it is back`);
  }
}
