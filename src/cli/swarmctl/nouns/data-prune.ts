import { Option } from 'commander';

import { explainStockLeader, OldCopySchema, type DataLoss, type OldCopies, type OldCopy } from '../../../api/index.js';
import { argv, Code, commandLine, humanSize, isSwarmError, oneLine, SwarmError } from '../../../base/index.js';
import { resolveReadyNode } from '../../../features/resolve.js';
import { confirm } from '../confirm.js';
import { ReportedFailure, type Noun } from '../program.js';
import { ago } from '../render/human.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';

const COLUMNS: readonly Column[] = [
  { title: 'Old Copy', weight: 9 },
  { title: 'Node', weight: 8 },
  { title: 'Size', weight: 5, widthMin: 9 },
  { title: 'Since', weight: 4 },
  { title: 'Content', weight: 1 },
];

interface PruneFlags {
  readonly node?: string;
  readonly yes?: boolean;
}

export function addPruneCommand(noun: Noun): void {
  noun.command(
    {
      usage: 'prune [copies...]',
      description: 'Delete old copies on any node; without names, spare those with writes of their own',
      options: [
        new Option('--node <node>', 'only those on this node'),
        new Option('-y, --yes', 'do not prompt for confirmation'),
      ],
    },
    prune,
  );
}

/** For `data ls --old`. */
export async function printOldCopies(session: Session, found: OldCopies, isQuiet: boolean): Promise<void> {
  const objects = found.copies.map((copy) => ({ ...copy, id: copy.name }));
  const rows = async () => rowsOf(session, found.copies);
  await session.printList({ schema: OldCopySchema, objects, columns: COLUMNS, rows }, isQuiet);
  warnOfFailures(session, found.failures);
}

/** Follows the table of `data ls`. It goes to standard error, so that a pipe gets only the current volumes. */
export async function noteOldCopies(session: Session, { copies, failures }: OldCopies): Promise<void> {
  if (copies.length > 0) {
    await session.terminal.writeError(`\n${session.table(COLUMNS, rowsOf(session, copies))}`);
    await session.report.note('to delete old copies: swarmctl data prune');
  }
  warnOfFailures(
    session,
    failures.filter(({ isEarlierNode }) => isEarlierNode),
  );
}

function rowsOf({ clock }: Session, copies: readonly OldCopy[]): readonly (readonly string[])[] {
  return copies.map((copy) => [
    copy.name,
    copy.hostname,
    sizeText(copy),
    ago(copy.since, clock.nowMs()) || 'unknown',
    copy.content,
  ]);
}

function warnOfFailures(session: Session, failures: OldCopies['failures']): void {
  const texts = failures.map(({ hostname, reason }) => `old copies on ${hostname} cannot be listed: ${reason}`);
  session.report.warnOfEach(texts);
}

/** Lists the copies, asks, and deletes only those that it has listed. A copy with a warning must be named. */
async function prune(session: Session, names: readonly string[], flags: PruneFlags): Promise<void> {
  const nodeId = flags.node === undefined ? '' : (await resolveReadyNode(session, flags.node)).id;
  const { copies, gone, failures } = await session.data.listOldCopies({ nodeId }, session.stream).catch(explain);
  warnOfFailures(session, failures);
  const areNamed = names.length > 0;
  const forgotten = gone.filter(({ name }) => names.includes(name) && !copies.some((copy) => copy.name === name));
  for (const copy of forgotten) await forgetAndTell(session, copy);
  const left = names.filter((name) => !forgotten.some((copy) => copy.name === name));
  if (areNamed && left.length === 0) return;
  const listed = areNamed ? namedCopies(copies, left, flags) : copies;
  const isChosen = ({ keepReason, warning }: OldCopy): boolean => keepReason === '' && (areNamed || warning === '');
  const chosen = listed.filter(isChosen);
  for (const copy of listed)
    await (isChosen(copy) ? session.report.note(oneLine(deleteLine(session, copy))) : noteKept(session, copy));
  await session.report.warnOfLosses(chosen.flatMap((copy) => lossWith(copy, flags.yes !== true) ?? []));
  if (listed.length === 0) await session.report.note('found no old copies');
  const count = chosen.length === 1 ? '1 old copy' : `${chosen.length} old copies`;
  if (chosen.length > 0 && flags.yes !== true) await confirm(session, `Permanently delete ${count}?`);
  let hasFailed = areNamed && chosen.length < listed.length;
  // A copy that is contained in another goes first, because it would be the last one after that.
  const ordered = chosen.toSorted((a, b) => Number(a.loss !== undefined) - Number(b.loss !== undefined));
  for (const copy of ordered) if (!(await deleteAndTell(session, copy))) hasFailed = true;
  if (hasFailed) throw new ReportedFailure();
}

function namedCopies(copies: readonly OldCopy[], names: readonly string[], { node }: PruneFlags): readonly OldCopy[] {
  const unknown = names.find((name) => !copies.some((copy) => copy.name === name));
  if (unknown === undefined) return copies.filter(({ name }) => names.includes(name));
  const where = node === undefined ? '' : ` on ${node}`;
  throw new SwarmError(Code.NOT_FOUND, `found no old copy ${unknown}${where}: see swarmctl data ls --old`);
}

async function forgetAndTell(session: Session, { name, nodeId, hostname }: OldCopy): Promise<void> {
  await session.data.pruneData({ volume: name, nodeId }, session.stream);
  await session.print(oneLine(`${name} on ${hostname} was removed already`));
}

/** Returns whether the copy is gone. */
async function deleteAndTell(session: Session, copy: OldCopy): Promise<boolean> {
  const request = { volume: copy.name, nodeId: copy.nodeId, acceptedWarning: copy.warning, copyId: copy.copyId };
  try {
    await session.data.pruneData(request, session.stream);
  } catch (error) {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
    const failure = new SwarmError(error.code, `cannot delete ${titleOf(copy)}: ${error.message}`);
    await session.report.failure(failure);
    return false;
  }
  await session.print(oneLine(`deleted ${titleOf(copy)}`));
  return true;
}

function deleteLine({ clock }: Session, copy: OldCopy): string {
  const size = copy.sizeBytes === undefined ? '' : sizeText(copy);
  const facts = [copy.content, size, ago(copy.since, clock.nowMs())].filter((fact) => fact !== '');
  const line = `delete ${titleOf(copy)} (${facts.join(', ')})`;
  return copy.warning === '' ? line : `${line}, although ${copy.warning}`;
}

/** @param isAsked whether a question follows. Otherwise the command that returns to the copy would come too late. */
function lossWith({ loss }: OldCopy, isAsked: boolean): DataLoss | undefined {
  return loss === undefined || isAsked ? loss : { ...loss, remedy: '', remedyCommand: '' };
}

function noteKept(session: Session, copy: OldCopy): Promise<void> {
  const { name, hostname, keepReason, warning, loss } = copy;
  if (keepReason !== '') return session.report.note(oneLine(`keep ${titleOf(copy)}: ${keepReason}`));
  return session.report.note(
    oneLine(`keep ${titleOf(copy)}: ${warning}`),
    ...(loss?.remedyCommand ? [{ text: loss.remedy, command: loss.remedyCommand }] : []),
    { text: 'to delete it anyway', command: commandLine(argv`swarmctl data prune ${name} --node ${hostname}`) },
  );
}

function titleOf({ name, hostname }: OldCopy): string {
  return `${name} on ${hostname}`;
}

function sizeText({ sizeBytes }: OldCopy): string {
  return sizeBytes === undefined ? 'unknown' : humanSize(sizeBytes);
}

function explain(error: unknown): never {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) return explainStockLeader('delete old copies')(error);
  throw new SwarmError(error.code, 'nothing was deleted: data prune needs the role admin');
}
