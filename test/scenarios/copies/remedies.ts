// The user pastes what commands print, and each remedy must have its effect.
import { DataLoss_Fate, DataLoss_Kind, type DataLoss, type Finding } from '../../../src/api/index.js';
import { remediesIn, remediesOf } from '../careless/remedies.js';
import type { Outcome } from '../careless/stage.js';
import { placeOf } from '../judge/copies.js';
import type { CopiesUser, Followed, Printed } from './user.js';

const PLACEHOLDER = /\bNODE\b/g;
const MOVE_TO_PLACEHOLDER = /(data move (\S+) --to )NODE\b/g;

interface Offer {
  readonly line: string;
  /** The user has chosen its node, or has run other commands since it was printed. So it may be refused. */
  readonly mayFail: boolean;
  /** The warning whose writes it keeps or returns to. */
  readonly loss?: DataLoss;
}

/** Follows one of the remedies of a failed command. Undefined if it has none that applies. */
export async function followRefusal(user: CopiesUser, { text }: Outcome): Promise<Followed | undefined> {
  const refusal = text.slice(Math.max(0, text.lastIndexOf('swarmctl: ')));
  const [removal, node = '', volume = ''] = /node (\w+): .* docker volume rm (\S+) there/.exec(refusal) ?? [];
  if (removal !== undefined) {
    user.removeVolume(node, volume);
    await user.run(`data forget ${volume}`);
    return { text: removal };
  }
  if (refusal.includes('to keep that volume, remove from')) {
    user.edits = { ...user.edits, folder: {} };
    return { text: 'remove from' };
  }
  // The user wants the replicas of a spread service, although each gets its own copy.
  const spreading = user.printed.at(-1)?.losses.find(({ kind }) => kind === DataLoss_Kind.OUTAGE);
  if (user.shape.kind === 'spread' && spreading !== undefined)
    return { text: spreading.id, flag: `--lose ${spreading.id}` };
  const flags = [...refusal.matchAll(/(?:\badd|, or)\s+(--large-files \w+|--[a-z-]+)/g)].map(([, flag = '']) => flag);
  const settings = refusal.includes('x-swarmkit-folders') ? [...refusal.matchAll(/\b(name|from): ([\w./-]+)/g)] : [];
  const choices: (() => Promise<Followed | undefined> | Followed)[] = [
    ...flags.map((flag) => () => ({ text: flag, flag })),
    ...settings.map(([setting, key = '', value = '']) => () => {
      user.edits = { ...user.edits, folder: { [key]: value } };
      return { text: setting };
    }),
    // The others wait for a node to come back.
    ...offersIn(user, refusal, user.missing !== undefined).map((offer) => async () => {
      return (await paste(user, offer)) ? { text: offer.line } : undefined;
    }),
  ];
  if (choices.length === 0) return undefined;
  user.seen.remedies++;
  return user.pick(choices)();
}

/** Pastes one of the commands that these have printed. If there is none, it takes one of the doctor's. */
export async function pasteAny(user: CopiesUser, printed: readonly Printed[]): Promise<void> {
  const offers = printed.flatMap(({ code, text, losses }, at) => {
    // The swarm cannot tell that the node with this name is the earlier one, and has lost its volume.
    const awaitsNamesake = /when the earlier \S+ has joined again/.test(text);
    const mayFail = at < printed.length - 1 || user.missing !== undefined || awaitsNamesake;
    const typed = losses.flatMap((loss) => {
      const isLeft = code === 0 && loss.fate !== DataLoss_Fate.DELETED;
      return offersIn(user, loss.remedyCommand, mayFail || !isLeft).map((offer) => ({ ...offer, loss }));
    });
    return [...typed, ...offersIn(user, text, mayFail).filter(({ line }) => !typed.some((one) => one.line === line))];
  });
  // What was printed about the stack's tasks is over once Compose runs.
  const valid = offers.filter(
    ({ line }) => user.side === 'stack' || !/^data (assign|restore|move)|^service/.test(line),
  );
  if (valid.length === 0) return followDoctor(user);
  user.seen.remedies++;
  await paste(user, user.pick(valid));
}

export async function followDoctor(user: CopiesUser): Promise<void> {
  const { text } = await user.stage.swarmctl(['cluster', 'doctor', '--json']).end();
  const { findings } = JSON.parse(text.slice(0, text.lastIndexOf('\n}') + 2)) as { findings: readonly Finding[] };
  for (const { code, what, action } of findings) user.habits.note?.(`${code}: ${what}; do: ${action}`);
  const offers = findings.flatMap(({ steps, action }) =>
    steps.flatMap((step) => {
      const { command = [] } = step;
      const filled = command.map((word) => word.replace(PLACEHOLDER, () => nodeFor(user)));
      const mayFail = command.includes('NODE') || user.missing !== undefined;
      const lines = linesOf(remediesOf({ steps: [{ ...step, command: filled }] }));
      return lines.map((line) => ({ line, mayFail: mayFail || lacksNamedBackup(user, action, line) }));
    }),
  );
  if (offers.length === 0) return;
  user.seen.remedies++;
  await paste(user, user.pick(offers));
}

function offersIn(user: CopiesUser, text: string, mayFail: boolean): readonly Offer[] {
  // Such a command is a later step, and is refused without the first.
  const isLater = (line: string): boolean => text.includes(`remove the stack, and run swarmctl ${line}`);
  const named = linesOf(remediesIn(text)).filter((line) => !isLater(line));
  const filled = linesOf(remediesIn(withNodes(user, text)));
  return [...new Set(filled)].map((line) => ({
    line,
    mayFail: mayFail || !named.includes(line) || lacksNamedBackup(user, text, line),
  }));
}

/** The leader cannot see the repository. Where it advises a restore only "if it has a backup", there may be none. */
function lacksNamedBackup(user: CopiesUser, text: string, line: string): boolean {
  const isConditional = text.replaceAll(/\s+/g, ' ').includes(`if it has a backup: swarmctl ${line}`);
  return isConditional && !user.stage.repository.volumes.includes(line.split(' ').at(-1) ?? '');
}

/** The way back to Compose is an action of its own, and further managers are not this simulator's subject. */
function linesOf(remedies: ReturnType<typeof remediesIn>): readonly string[] {
  const lines = remedies.flatMap((remedy) => (remedy.kind === 'swarmctl' ? remedy.args.join(' ') : []));
  return lines.filter((line) => !/--to-compose|^node promote|^cluster /.test(line));
}

/** Nobody moves a volume to the node that has it. */
function withNodes(user: CopiesUser, text: string): string {
  return text
    .replace(MOVE_TO_PLACEHOLDER, (_, move: string, volume: string) => move + user.otherNode(volume))
    .replace(PLACEHOLDER, () => nodeFor(user));
}

function nodeFor(user: CopiesUser): string {
  return user.pick([user.rejoined, user.rejoined, undefined]) ?? user.pick(user.nodesUp);
}

/** Returns whether the command has succeeded. */
async function paste(user: CopiesUser, { line, mayFail, loss }: Offer): Promise<boolean> {
  const { judge } = user.stage;
  const first = await user.run(line);
  // At a terminal the command asks. With the `--yes` that this user adds, the answer is a flag.
  const isEmpty = first.text.includes('add --allow-empty');
  // Only the move sees a copy of which the leader has no record.
  const meetsCopy = user.hasUsedCompose && first.code !== 0 && first.text.includes(`swarmctl ${line} --replace`);
  const consent = isEmpty ? '--allow-empty' : meetsCopy && '--replace';
  const { code, text } = consent ? await user.run(`${line} ${consent}`) : first;
  // A restore also waits for the other replicas, which may need remedies of their own.
  if (code !== 0 && !mayFail && !text.includes('gave up waiting'))
    judge.breaks('remedy', `"${line}" is printed, but fails: ${text}`);
  if (code !== 0) return false;
  await user.rest();
  if (loss !== undefined && !mayFail) user.checkServed(loss.name, judge.filesOf(loss), line);
  checkEffect(user, line, text);
  return true;
}

function checkEffect(user: CopiesUser, line: string, output: string): void {
  const { judge, writers, swarm } = user.stage;
  const [, verb, names = '', node] = /^data (assign|move|prune) (.*?) --(?:node|to) (\S+)/.exec(line) ?? [];
  if (node === undefined) return;
  for (const name of names.split(' ')) {
    const servers = writers.served.filter((server) => server.name === name);
    const isElsewhere = user.side === 'stack' && user.isAtRest && servers.length === 1 && servers[0]?.node !== node;
    const isInVain = verb === 'prune' ? swarm.files(node, name) !== undefined : isElsewhere;
    if (isInVain) judge.breaks('remedy', `"${line}" has no effect on ${placeOf({ name, node })}: ${output}`);
  }
}
