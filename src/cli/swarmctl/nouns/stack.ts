import { Option } from 'commander';

import {
  Deployment_Origin,
  Deployment_State,
  HIDDEN,
  msFromTimestamp,
  timestampFromMs,
  type Deployment,
} from '../../../api/index.js';
import { argv, Code, commandLine, ignoreMissing, oneLine, SwarmError } from '../../../base/index.js';
import { readTakeover } from '../../../features/adoption/client/takeovers.js';
import { isLatest } from '../../../features/adoption/model/takeovers.js';
import { followingRecord, readDeployments } from '../../../features/deployments/client/index.js';
import {
  noRevisions,
  currentRevision,
  readStack,
  readStacks,
  rollbackTarget,
  type Stack,
} from '../../../features/deployments/manager/index.js';
import { deployedBy, isFinished, releaseLines } from '../../../features/stacks/model/index.js';
import { isStopped } from '../../../specs/stops.js';
import { loseOption } from '../losses.js';
import { historySummary, historyText } from '../pages/revision-changes.js';
import { listOption, type Program, type World } from '../program.js';
import { ago } from '../render/human.js';
import { renderJson } from '../render/json.js';
import { showValuesOption, WAIT_OPTIONS } from '../service/options.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { conflictsCommand, type ConflictFlags } from '../stack/conflicts.js';
import { followStack } from '../stack/follow-stack.js';
import { followAdoption, tellOldCopies } from '../stack/follow-takeover.js';
import { expiryText, listPreviews } from '../stack/previews.js';
import { rollBack, type RollbackFlags } from '../stack/rollback.js';
import { parseCount } from '../values/amounts.js';
import { addStackAccessCommands } from './stack-access.js';
import { addDailyCommands } from './stack-daily.js';
import { addDeployCommand } from './stack-deploy.js';
import { addEnvCommands } from './stack-env.js';
import { addStopCommands } from './stack-stop.js';

export function addStackCommands(program: Program, world: World): void {
  const noun = program.noun('stack', 'Stacks: deploy a Compose project, follow it, roll it back');
  noun.command({ usage: 'ls', aliases: ['list'], description: 'List stacks' }, list);
  noun.command(
    {
      usage: 'history <stack>',
      description: 'Show the revisions of a stack, and what changed in each; --json names every field',
    },
    (session, [name = '']) => history(session, name),
  );
  addDeployCommand(noun, world);
  noun.command<WaitFlags>(
    {
      usage: 'follow <stack>',
      description: 'Follow the last deployment of a stack to its end; exit with 1 unless it has succeeded',
      options: WAIT_OPTIONS().filter(({ long }) => long === '--timeout'),
    },
    (session, [name = '']) => follow(session, name),
  );
  addDailyCommands(noun, world);
  addStopCommands(noun);
  addEnvCommands(program.noun('env', "Keep a stack's variables in the swarm, in place of .env", [], noun), world);
  addStackAccessCommands(noun);
  noun.command<ConflictFlags>(
    {
      usage: 'conflicts <stack>',
      description: 'List the files that both a service and the project have changed, and choose between their versions',
      options: [
        listOption('--take <ids>', 'use the version that was kept aside, and keep the current one aside instead'),
        listOption('--discard <ids>', 'delete the version that was kept aside'),
      ],
    },
    (session, [name = ''], flags) => conflictsCommand(session, name, flags),
  );
  noun.command<RollbackFlags>(
    {
      usage: 'rollback <stack>',
      description: 'Roll the services of a stack, except its jobs, back to an earlier revision',
      options: [
        new Option(
          '--to <revision>',
          'number of the revision; a new one that has run counts as good (default: the newest good one before the present)',
        ),
        new Option('--plan', 'only show what would change'),
        showValuesOption(),
        new Option('--prune', 'remove services that are not in the revision'),
        new Option('-y, --yes', 'do not prompt after a warning (prompts appear only on a terminal)'),
        loseOption(),
        ...WAIT_OPTIONS(),
      ],
    },
    (session, [name = ''], flags) => rollback(session, name, flags, world),
  );
}

async function list(session: Session): Promise<void> {
  const [deployed, previews] = await Promise.all([readStacks(session), listPreviews(session)]);
  const emptied = [...previews.keys()].filter((stack) => deployed.every(({ name }) => name !== stack));
  const stacks = [
    ...deployed,
    ...emptied.sort().map((name) => ({ name, services: [], revisions: [], deployments: [] })),
  ];
  const facts = stacks.map((stack) => ({
    name: stack.name,
    services: stack.services.length,
    stopped: stack.services.filter(isStopped).length || undefined,
    revisions: hidesRevisions(session, stack) ? undefined : stack.revisions.length,
    present: currentRevision(stack),
    preview: previews.get(stack.name),
  }));
  if (session.flags.json) {
    const rows = facts.map(({ present, preview, ...rest }) => ({
      ...rest,
      revision: present?.number,
      state: present?.state,
      preview: preview && {
        expires: new Date(preview.expiresMs).toISOString(),
        removing: preview.isRemoving,
        urls: preview.urls,
      },
    }));
    return session.print(renderJson(rows));
  }
  const columns = [
    { title: 'Stack', weight: 4, widthMin: 8 },
    { title: 'Services', weight: 2 },
    { title: 'Revisions', weight: 1 },
    { title: 'Current', weight: 3 },
    ...(previews.size === 0 ? [] : ['Expires', 'URL'].map((title) => ({ title, weight: 3.5 }))),
  ];
  const rows = facts.map(({ name, services, stopped, revisions, present, preview }) => [
    name,
    stopped === undefined ? String(services) : `${services} (${stopped} stopped)`,
    String(revisions ?? HIDDEN),
    present === undefined ? '' : `${present.number} (${present.state})`,
    ...(preview === undefined ? [] : [expiryText(preview, session.clock.nowMs()), preview.urls[0] ?? '']),
  ]);
  await session.print(session.table(columns, rows));
}

/** A manager leaves out the revisions of stacks that are not the user's, because they hold specs. */
function hidesRevisions({ flags }: Session, { revisions, deployments }: Omit<Stack, 'names'>): boolean {
  return flags.context !== undefined && revisions.length === 0 && deployments.some(({ revision }) => revision > 0);
}

async function readWithRevisions(session: Session, name: string): Promise<Stack> {
  const stack = await readStack(session, name);
  if (!hidesRevisions(session, stack)) return stack;
  const text = `the revisions of stack ${name} are only for admins and those who may deploy it: ${commandLine(argv`swarmctl stack follow ${name}`)} tells about its last deployment`;
  throw new SwarmError(Code.PERMISSION_DENIED, text);
}

async function history(session: Session, name: string): Promise<void> {
  const stack = await readWithRevisions(session, name);
  const { revisions, deployments } = stack;
  if (revisions.length === 0) throw noRevisions(name);
  const present = currentRevision(stack);
  const rows = revisions.map((revision, at) => ({
    revision: revision.number,
    created: new Date(msFromTimestamp(revision.resource.meta?.createdAt)).toISOString(),
    state: revision.state,
    present: revision === present,
    changes: historyText(revisions[at - 1], revision),
    ...verdictsOf(deployments, revision.number),
    ...deploymentFacts(deployments.findLast((deployment) => deployment.revision === revision.number)),
  }));
  if (session.flags.json) return session.print(renderJson(rows));
  const isDeployed = deployments.some(({ origin }) => origin === Deployment_Origin.DEPLOY);
  const columns = [
    { title: 'Revision', weight: 5 },
    { title: 'Created', weight: 3 },
    { title: 'State', weight: 4 },
    ...(isDeployed ? ['Deployment', 'By', 'Commit'].map((title) => ({ title, weight: 2 })) : []),
    { title: 'Changes', weight: 1, widthMin: 16 },
  ];
  const summaries = revisions.map((revision, at) => historySummary(name, revisions[at - 1], revision));
  const table = rows.map(({ revision, created, state, present: isNow, deployment = '', by = '', commit = '' }, at) => [
    `${revision}${isNow ? ' *' : ''}`,
    ago(timestampFromMs(Date.parse(created)), session.clock.nowMs()),
    state,
    ...(isDeployed ? [deployment, by, commit] : []),
    summaries[at] ?? '',
  ]);
  await session.print(session.table(columns, table.toReversed()));
  for (const { revision, state, present: isNow, verdicts = [] } of rows.toReversed()) {
    if (isNow || state === 'failed')
      for (const line of verdicts) await session.report.note(`revision ${revision}, ${line}`);
  }
}

/** What the requests have said about the new versions in a revision. */
function verdictsOf(deployments: readonly Deployment[], revision: number): { verdicts?: readonly string[] } {
  const all = deployments.filter((one) => one.revision === revision).map((one) => releaseLines(one));
  const verdicts = all.findLast(({ length }) => length > 0);
  return verdicts === undefined ? {} : { verdicts };
}

/** Of the last deployment that led to a revision. */
function deploymentFacts(deployment: Deployment | undefined): { deployment?: string; by?: string; commit?: string } {
  if (deployment === undefined) return {};
  const { state, order } = deployment;
  return { deployment: Deployment_State[state].toLowerCase(), by: deployedBy(deployment), commit: order?.commit ?? '' };
}

async function follow(session: Session, name: string): Promise<void> {
  const [deployments, takeover] = await Promise.all([readDeployments(session, name), readTakeover(session, name)]);
  const last = deployments.at(-1);
  if (takeover !== undefined && isLatest(takeover, deployments)) return followAdoption(session, name);
  if (last === undefined) {
    const stack = await readStack(session, name).catch(ignoreMissing);
    const text =
      stack === undefined
        ? `stack ${name} not found: no deployment or adoption has begun; if you have interrupted one, run it again`
        : `stack ${name} has no recorded deployment: swarmctl stack deploy makes one; see its tasks with stack ps`;
    throw new SwarmError(Code.NOT_FOUND, text);
  }
  const since = `began ${ago(last.startedAt, session.clock.nowMs())}`;
  const by = deployedBy(last) === '' ? '' : ` by ${oneLine(deployedBy(last))}`;
  await session.report.note(`the last deployment${by} ${since}${isFinished(last) ? ', and has ended as follows' : ''}`);
  const closing = async () => {
    if (takeover !== undefined && takeover.orderId === last.order?.id) await tellOldCopies(session, takeover);
    return [];
  };
  await followStack(session, followingRecord(session, last), { printsRecord: session.flags.json, closing });
}

async function rollback(session: Session, name: string, flags: RollbackFlags, world: World): Promise<void> {
  const number = flags.to === undefined ? undefined : Number(parseCount('--to', flags.to));
  const target = rollbackTarget(await readWithRevisions(session, name), number);
  await rollBack(session, { stack: name, revision: target.number }, flags, world);
}
