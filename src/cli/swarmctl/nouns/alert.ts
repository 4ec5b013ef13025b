import { Option } from 'commander';

import {
  AlertTargetSchema,
  explainStockLeader,
  minuteText,
  msFromTimestamp,
  type AlertTarget,
  type MuteAlertsResponse,
} from '../../../api/index.js';
import { Code, decodeText, isSwarmError, refusal } from '../../../base/index.js';
import { forEach } from '../each.js';
import type { Program } from '../program.js';
import { ago } from '../render/human.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseDuration } from '../values/duration.js';

/** Space for the longest URL in UTF-16. */
const URL_FILE_BYTES_MAX = 32 * 1024;

/** The leader is stock, or there is none. */
const NO_ABLE_LEADER: readonly Code[] = [Code.UNIMPLEMENTED, Code.UNAVAILABLE, Code.UNKNOWN];

const COLUMNS: readonly Column[] = [
  { title: 'Name', weight: 9 },
  { title: 'Host', weight: 7 },
  { title: 'Format', weight: 3 },
  { title: 'Min', weight: 2, widthMin: 8 },
  { title: 'Firing', weight: 4 },
  { title: 'Pending', weight: 5 },
  { title: 'Last Sent', weight: 1 },
  { title: 'Last Error', weight: 8, widthMin: 30 },
];

interface AddFlags {
  readonly urlFile?: string;
  readonly format?: string;
  readonly min?: string;
  readonly heartbeat?: string;
}

const explain = explainStockLeader('set alerts');

export function addAlertCommands(program: Program): void {
  const noun = program.noun('alert', 'Get a message when a problem begins, and when it ends');
  const options = [
    new Option('--url-file <file>', 'file that holds the URL of the receiver; - for standard input'),
    new Option('--format <format>', 'message format (default: detected from the host, otherwise json)').choices([
      'json',
      'slack',
      'ntfy',
    ]),
    new Option('--min <severity>', 'lowest severity to send (default warning)').choices(['warning', 'critical']),
    new Option('--heartbeat <duration>', 'send no messages, but request the URL this often, such as 1m').conflicts([
      'format',
      'min',
    ]),
  ];
  noun.command({ usage: 'add <name>', description: 'Add a target, or change the one with this name', options }, add);
  const quiet = new Option('-q, --quiet', 'only print names');
  noun.command(
    { usage: 'ls', aliases: ['list'], description: 'List targets, with their last error', options: [quiet] },
    list,
  );
  noun.command({ usage: 'remove <name...>', aliases: ['rm'], description: 'Remove targets' }, (session, names) =>
    forEach(session, names, async (name) => {
      await session.settings.removeAlert({ name }, session.call).catch(explain);
      await session.print(name);
    }),
  );
  noun.command({ usage: 'test <name>', description: 'Send a test message now' }, test);
  noun.command({ usage: 'mute <duration>', description: 'Mute alerts for a while, such as 2h' }, mute);
  noun.command({ usage: 'unmute', description: 'Resume alerts' }, mute);
}

async function add(session: Session, [name = '']: readonly string[], flags: AddFlags): Promise<void> {
  const beats =
    flags.heartbeat === undefined
      ? {}
      : { format: 'heartbeat', heartbeat: parseDuration('--heartbeat', flags.heartbeat) };
  const url = flags.urlFile === undefined ? '' : await readUrl(session, flags.urlFile);
  const request = { name, url, format: flags.format ?? '', minSeverity: flags.min ?? '', ...beats };
  const { target, created } = await session.settings.setAlert(request, session.call).catch(explain);
  await session.print(name);
  const done = `${created ? 'Added' : 'Changed'}: ${target?.format} to ${target?.host}.`;
  await session.report.note(`${done} To try it: swarmctl alert test ${name}`);
}

async function readUrl({ terminal, signal }: Session, file: string): Promise<string> {
  if (file.includes('://')) {
    throw new UsageError('--url-file: name a file that holds the URL, or - to type it; the URL is a secret');
  }
  const where = `--url-file ${file}`;
  const read = (): Promise<Uint8Array> =>
    file === '-' ? terminal.readInput(URL_FILE_BYTES_MAX) : terminal.readFile(file, URL_FILE_BYTES_MAX);
  const isTyped = file === '-' && terminal.isInputTyped;
  const text = isTyped ? await terminal.readHidden('URL: ', signal) : decodeText(await read(), where);
  // The echo of Windows keeps the quotes.
  const url = text.trim().replace(/^(["'])(.*)\1$/, '$2');
  if (url === '') throw new UsageError(`${where}: is empty, and must hold the URL of the receiver`);
  return url;
}

async function list(session: Session, _args: readonly string[], flags: { readonly quiet?: boolean }): Promise<void> {
  const { targets, mutedUntil } = await atLeaderOrHere(session, (manager) => manager.listAlerts({}, session.call));
  const objects = targets.map((target) => ({ ...target, id: target.name }));
  const rows = async () => targets.map((target) => rowOf(target, session.clock.nowMs()));
  await session.printList({ schema: AlertTargetSchema, objects, columns: COLUMNS, rows }, flags.quiet === true);
  if (mutedUntil !== undefined) await session.report.note(mutedText(mutedUntil));
}

function rowOf(target: AlertTarget, nowMs: number): readonly string[] {
  const { name, host, heartbeat, minSeverity, firing, pending, lastSent, lastError } = target;
  const format = heartbeat === undefined ? target.format : `heartbeat ${heartbeat.seconds}s`;
  return [name, host, format, minSeverity, `${firing.length}`, `${pending.length}`, ago(lastSent, nowMs), lastError];
}

async function test(session: Session, [name = '']: readonly string[]): Promise<void> {
  const { error } = await atLeaderOrHere(session, (manager) => manager.testAlert({ name }, session.call));
  if (error !== '') {
    const text = `not delivered: ${error} (to correct the target: swarmctl alert add ${name} --url-file FILE)`;
    throw refusal(text);
  }
  await session.report.note('The receiver accepted the message.');
}

async function mute(session: Session, [text = '0']: readonly string[]): Promise<void> {
  const duration = parseDuration('duration', text);
  const { mutedUntil } = await session.settings.muteAlerts({ duration }, session.call).catch(explain);
  await session.report.note(mutedUntil === undefined ? 'Alerts are not muted.' : mutedText(mutedUntil));
}

function mutedText(until: MuteAlertsResponse['mutedUntil']): string {
  return `Muted until ${minuteText(msFromTimestamp(until))}. To unmute sooner: swarmctl alert unmute`;
}

async function atLeaderOrHere<T>(
  { settings, alertSender }: Session,
  call: (manager: Pick<Session['settings'], 'listAlerts' | 'testAlert'>) => Promise<T>,
): Promise<T> {
  try {
    return await call(settings);
  } catch (error) {
    if (!isSwarmError(error) || !NO_ABLE_LEADER.includes(error.code)) throw error;
    return await call(alertSender).catch(explain);
  }
}
