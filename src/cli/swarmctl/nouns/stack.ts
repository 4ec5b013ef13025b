import { Option } from 'commander';

import { msFromTimestamp, timestampFromMs, STACK_ROLLBACK_LABEL, type Service } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import {
  askByLabel,
  nameOf,
  noRevisions,
  planRestore,
  presentRevision,
  readStack,
  readStacks,
  rollbackTarget,
  type StackRevision,
} from '../../../manager/automation/index.js';
import type { DeployWorld } from '../compose/deploy-project.js';
import { historyText, restoreText } from '../pages/stack.js';
import type { Program } from '../program.js';
import { ago } from '../render/human.js';
import { renderJson } from '../render/json.js';
import { resolveService } from '../resolve.js';
import { followService } from '../service/follow.js';
import { WAIT_OPTIONS } from '../service/options.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { parseCount } from '../values/amounts.js';
import { addDeployCommand } from './stack-deploy.js';

interface RollbackFlags extends WaitFlags {
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly prune?: boolean;
}

export function addStackCommands(program: Program, world: DeployWorld): void {
  const noun = program.noun('stack', 'Stacks, as docker stack deploy makes them');
  noun.command({ usage: 'ls', aliases: ['list'], description: 'List stacks' }, list);
  noun.command(
    { usage: 'history <stack>', description: 'Show the revisions of a stack, and what changed in each' },
    (session, [name = '']) => history(session, name),
  );
  addDeployCommand(noun, world);
  noun.command<RollbackFlags>(
    {
      usage: 'rollback <stack>',
      description: 'Roll all services of a stack back to an earlier revision',
      options: [
        new Option(
          '--to <revision>',
          'number of the revision; a new one that has run counts as good (default: the newest good one before the present)',
        ),
        new Option('--dry-run', 'only show what would change'),
        new Option('--prune', 'remove services that the revision lacks'),
        ...WAIT_OPTIONS(),
      ],
    },
    (session, [name = ''], flags) => rollback(session, name, flags),
  );
}

async function list(session: Session): Promise<void> {
  const stacks = await readStacks(session);
  const facts = stacks.map(({ name, services, revisions, names }) => ({
    name,
    services: services.length,
    revisions: revisions.length,
    present: presentRevision({ name, services, revisions, names }),
  }));
  if (session.flags.json) {
    const rows = facts.map(({ present, ...rest }) => ({ ...rest, revision: present?.number, state: present?.state }));
    return session.print(renderJson(rows));
  }
  const columns = [
    { title: 'Stack', weight: 4, widthMin: 8 },
    { title: 'Services', weight: 2 },
    { title: 'Revisions', weight: 1 },
    { title: 'Present', weight: 3 },
  ];
  const rows = facts.map(({ name, services, revisions, present }) => [
    name,
    String(services),
    String(revisions),
    present === undefined ? '' : `${present.number} (${present.state})`,
  ]);
  await session.print(session.table(columns, rows));
}

async function history(session: Session, name: string): Promise<void> {
  const { revisions, services, names } = await readStack(session, name);
  if (revisions.length === 0) throw noRevisions(name);
  const present = presentRevision({ name, services, revisions, names });
  const rows = revisions.map((revision, at) => ({
    revision: revision.number,
    created: new Date(msFromTimestamp(revision.resource.meta?.createdAt)).toISOString(),
    state: revision.state,
    present: revision === present,
    changes: historyText(revisions[at - 1], revision),
  }));
  if (session.flags.json) return session.print(renderJson(rows));
  const columns = [
    { title: 'Revision', weight: 5 },
    { title: 'Created', weight: 3 },
    { title: 'State', weight: 4 },
    { title: 'Changes', weight: 1, widthMin: 16 },
  ];
  const table = rows
    .toReversed()
    .map(({ revision, created, state, present: isNow, changes }) => [
      `${revision}${isNow ? ' *' : ''}`,
      ago(timestampFromMs(Date.parse(created)), session.clock.nowMs()),
      state,
      changes,
    ]);
  await session.print(session.table(columns, table));
}

async function rollback(session: Session, name: string, flags: RollbackFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const number = flags.to === undefined ? undefined : Number(parseCount('--to', flags.to));
  const stack = await readStack(session, name);
  const { services, names } = stack;
  const target = rollbackTarget(stack, number);
  const plan = planRestore(names, target, services);
  await session.print(restoreText(names, target, plan, flags.prune === true));
  if (flags.dryRun === true) return;
  await send(session, services, target);
  if (flags.prune === true) {
    for (const { id } of plan.kept) await session.control.removeService({ serviceId: id }, session.call);
  }
  if (flags.detach === true) return;
  for (const service of [...plan.changed.map(({ now }) => now), ...plan.created]) {
    const { id } = await resolveService(session, nameOf(service));
    await followService(session, id, { aim: 'forward', timeoutMs });
  }
}

/** Requests the rollback through a label on one service. The leader then changes all services of the stack at once. */
async function send(session: Session, services: readonly Service[], target: StackRevision): Promise<void> {
  const [first] = services;
  if (first === undefined) throw new SwarmError(Code.FAILED_PRECONDITION, 'the stack has no service any more');
  await askByLabel(session, () => resolveService(session, first.id), {
    label: STACK_ROLLBACK_LABEL,
    value: String(target.number),
  });
}
