// The user pastes what the doctor, `node rm` and `node drain` print, and each remedy must have its effect.
import { imageOfSpec, type Finding } from '../../../src/api/index.js';
import { MEMBER_OF_LABEL } from '../../../src/specs/labels.js';
import { READING } from '../careless/reasons.js';
import { remediesIn } from '../careless/remedies.js';
import type { Outcome } from '../careless/stage.js';
import { commandIn } from '../careless/tables.js';
import { flawOf, PREVIEW } from './project.js';
import type { GroupUser } from './user.js';

/** Longer than a member needs to start, to be refilled, and to count as steady. */
const EFFECT_MS = 45_000;
const EFFECT_STEP_MS = 15_000;

/** Stands for the placeholder `NODE` while commands are read from a text. */
const ANY_NODE = 'node0';

const ADDITION = 'node add HOST';

/** Joins two commands to one way. */
const THEN = 'then';

/** These commands only prepare the next one. */
const PREPARING = /^node (rm|add) /;

/** The commands of one way out of a problem, in their order. */
type Way = readonly string[];

interface Offer {
  readonly finding: string;
  readonly way: Way;
}

/** Takes one of the doctor's ways for production. */
export async function followDoctor(user: GroupUser): Promise<void> {
  user.wasDisturbed = false;
  const offers = await askDoctor(user);
  if (offers.length === 0) return;
  const { finding, way } = user.pick(offers);
  const isOffered = async (): Promise<boolean> =>
    (await askDoctor(user)).some((other) => other.finding === finding && other.way.at(-1) === way.at(-1));
  if (!(await take(user, way))) return;
  for (let waitedMs = 0; await isOffered(); waitedMs += EFFECT_STEP_MS) {
    if (waitedMs >= EFFECT_MS) user.stage.judge.breaks('remedy', `"${way.join('; ')}" has no effect on ${finding}`);
    await user.stage.pass(EFFECT_STEP_MS);
  }
}

/** Takes one of the ways in this output. */
export async function followOutput(user: GroupUser, { text }: Outcome): Promise<void> {
  const commands = text.split('\n').flatMap((line) => {
    if (line.includes(ADDITION)) return additionsFor(text);
    const remedies = remediesIn(line.replace(/\bNODE\b/g, ANY_NODE));
    return remedies.flatMap((one) => (one.kind === 'swarmctl' ? one.args.join(' ').replace(ANY_NODE, 'NODE') : []));
  });
  const ways = waysOf(user, commands);
  if (ways.length > 0) await take(user, user.pick(ways));
}

async function askDoctor(user: GroupUser): Promise<readonly Offer[]> {
  const { text } = await user.stage.swarmctl(['cluster', 'doctor', '--json']).end();
  const { findings } = JSON.parse(text.slice(0, text.lastIndexOf('\n}') + 2)) as { findings: readonly Finding[] };
  const own = findings.filter(({ subject }) => !subject.includes(PREVIEW));
  for (const { code, what, action } of own) user.habits.note?.(`${code}: ${what}; do: ${action}`);
  return own.flatMap(({ id, code, steps }) => {
    const commands = steps.flatMap(({ sentence, command: [program, ...args] = [] }) => {
      const name = program === 'swarmctl' ? commandIn(args)?.name : undefined;
      if (name === 'node add') return additionsFor(sentence);
      if (name === undefined || READING.includes(name) || name === 'stack deploy') return [];
      return sentence === THEN ? [THEN, args.join(' ')] : args.join(' ');
    });
    return waysOf(user, commands).map((way) => ({ finding: `${code} of ${id}`, way }));
  });
}

function additionsFor(text: string): readonly string[] {
  return Array.from({ length: Number(/add (\d) nodes/.exec(text)?.[1] ?? 1) }, () => ADDITION);
}

/** The user removes no node that has its power back. */
function waysOf(user: GroupUser, commands: readonly string[]): readonly Way[] {
  const ways: string[][] = [[]];
  for (const [at, line] of commands.entries()) {
    if (line === THEN) continue;
    ways.at(-1)?.push(line);
    if (!PREPARING.test(line) && commands[at + 1] !== THEN) ways.push([]);
  }
  const isUnwanted = (line: string): boolean =>
    line.includes(PREVIEW) || (line.startsWith('node rm') && user.nodesOn.some((node) => line.endsWith(` ${node}`)));
  return ways.filter((way) => way.length > 0 && !way.some(isUnwanted));
}

/** Nothing fails meanwhile. Returns whether the way should have solved the problem. */
async function take(user: GroupUser, way: Way): Promise<boolean> {
  const { isCalm } = user;
  const mayBeOutdated = user.wasDisturbed || user.hasUnnoticedChange;
  user.seen.remedies++;
  user.isCalm = true;
  let isDone = true;
  for (const line of way) {
    if (line === ADDITION) await user.addNode();
    else if (!(await paste(user, line, mayBeOutdated))) isDone = false;
  }
  user.isCalm = isCalm;
  return isDone && !mayBeOutdated;
}

/** For `NODE`, a hurried user takes any other node. If no node is free, no warning excuses the advice. */
async function paste(user: GroupUser, printed: string, mayBeOutdated: boolean): Promise<boolean> {
  const { stage } = user;
  const [member = ''] = user.membersIn(printed);
  const group = stage.groups.find(({ members }) => members.includes(member));
  const hasChoice = printed.includes('NODE') && group !== undefined && user.freeNodes(group).length > 0;
  const others = user.activeNodes.filter((node) => node !== stage.containers.lastOf(member)?.node);
  const line = printed.replace('NODE', user.pick(others) ?? 'w1');
  let outcome = await user.run(line, hasChoice);
  const consent = outcome.code === 0 ? undefined : withConsent(line, outcome.text);
  if (consent !== undefined) outcome = await user.run(consent, hasChoice);
  if (consent?.startsWith('data move') === true && outcome.code === 0) outcome = await user.run(line, hasChoice);
  if (line.includes(`--label-rm ${MEMBER_OF_LABEL}`)) await labelAgain(user, line);
  if (meetsBadVersion(user, line, outcome)) return false;
  if (outcome.code !== 0 && !hasChoice && !mayBeOutdated && !outcome.text.includes('gave up waiting'))
    stage.judge.breaks('remedy', `"${printed}" is printed, but fails: ${outcome.text}`);
  return outcome.code === 0;
}

/** The command with which the user agrees to a loss, if that is what a refusal asks for. */
function withConsent(line: string, refusal: string): string | undefined {
  const [command] = remediesIn(refusal).flatMap((remedy) => {
    if (remedy.kind === 'flag') return `${line} ${remedy.flag}`;
    return remedy.kind === 'swarmctl' && remedy.args.includes('--replace') ? remedy.args.join(' ') : [];
  });
  return command;
}

async function labelAgain(user: GroupUser, line: string): Promise<void> {
  const service = serviceIn(user, line);
  const group = user.stage.groups.find(({ members }) => members.some((member) => member.startsWith(service)));
  await user.succeed(`service update ${service} --label-add ${MEMBER_OF_LABEL}=${group?.shape.name} --detach`);
}

/** The swarm cannot know that a version will fail again. */
function meetsBadVersion(user: GroupUser, line: string, { text }: Outcome): boolean {
  const failed = /swarmctl: service (\S+): (?:update|rollback|\d+ tasks? cannot start)/.exec(text)?.[1] ?? '';
  const service = user.stage.service(line.startsWith('service ') ? serviceIn(user, line) : failed);
  return flawOf(imageOfSpec(service?.spec?.task)) !== undefined;
}

function serviceIn({ stage }: GroupUser, line: string): string {
  return line.split(/[ =]/).find((word) => stage.service(word) !== undefined) ?? '';
}
