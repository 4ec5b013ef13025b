import { isDown, isOnNode, shownNodeName } from '../../../api/index.js';
import { Code, oneLine, SwarmError } from '../../../base/index.js';
import { readService } from '../../../features/connection.js';
import { awaitService } from '../../../features/deployments/client/follow-service.js';
import { sendVerb } from '../../../features/stops/client/send-verb.js';
import type { Verb } from '../../../features/stops/model/verbs.js';
import { memberOf } from '../../../specs/members.js';
import { isStopped } from '../../../specs/stops.js';
import type { Progress } from '../../../specs/service-progress.js';
import { forEach } from '../each.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import { WAIT_OPTIONS } from '../service/options.js';
import { ProgressView } from '../service/progress-view.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { readServices, serviceIn } from './stack-daily.js';

const DESCRIPTIONS: readonly (readonly [Verb, string])[] = [
  ['stop', 'Stop the services of a stack, or some, and keep their logs and replica counts'],
  ['start', 'Start the stopped services of a stack, or some, after those that they depend on'],
  ['restart', 'Stop the services of a stack, or some, and start them again; service restart replaces tasks one by one'],
];

/** Adds `stack stop`, `start` and `restart`. */
export function addStopCommands(noun: Noun): void {
  for (const [verb, description] of DESCRIPTIONS) {
    noun.command<WaitFlags>(
      { usage: `${verb} <stack> [services...]`, description, options: WAIT_OPTIONS() },
      async (session, [stack = '', ...names], flags) => {
        const { services } = await readServices(session, stack);
        const named = names.map((name) => serviceIn(services, stack, name).id);
        const { serviceIds, notes } = await sendVerb(session, verb, { stack, serviceIds: named });
        for (const note of notes) await session.note(`note: ${oneLine(note)}`);
        if (serviceIds.length === 0) await session.note(`stack ${stack} has only jobs, so there is nothing to ${verb}`);
        else if (flags.detach !== true) await follow(session, verb, serviceIds);
        if (session.flags.json) await session.print(renderJson({ stack, serviceIds, notes }));
      },
    );
  }
}

async function follow(session: Session, verb: Verb, ids: string[]): Promise<void> {
  const [view, shown] = [new ProgressView(session.terminal), new Map<string, Progress>()];
  const wait = async (id: string): Promise<void> => {
    const isUpdated = verb === 'restart' && memberOf(await readService(session, id)) !== undefined;
    await awaitService(session, id, { aim: isUpdated ? 'rollback' : 'restart' }, (now) =>
      view.show(...shown.set(id, now).values()),
    );
    if (isStopped(await readService(session, id)) === (verb === 'stop')) return;
    const text = `service ${shown.get(id)?.name ?? id} was ${verb === 'stop' ? 'started' : 'stopped'} again meanwhile`;
    throw new SwarmError(Code.ABORTED, text);
  };
  const waits = new Map(ids.map((id) => [id, wait(id)]));
  await Promise.allSettled(waits.values());
  if (session.signal.aborted) await session.note(`swarmctl: stopped waiting; the swarm continues the ${verb}`);
  session.signal.throwIfAborted();
  await forEach(session, ids, async (id) => waits.get(id), { haveBegun: true });
  if (verb === 'stop') await warnOfLostNodes(session, ids);
}

async function warnOfLostNodes(session: Session, serviceIds: string[]): Promise<void> {
  const { control, call } = session;
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  for (const node of (await control.listNodes({}, call)).nodes) {
    if (!isDown(node) || !tasks.some((task) => task.nodeId === node.id && isOnNode(task))) continue;
    await session.note(`warning: node ${oneLine(shownNodeName(node))} is down: its tasks may run until it is back`);
  }
}
