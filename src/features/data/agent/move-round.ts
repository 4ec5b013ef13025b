// What the source of a move does: it sends a round, and its volumes may then become the standbys.
import type { LocalVolumes, OpenVolume, PassProgress, RoundVolume, StandbyFiles } from '../../../agent/exec/index.js';
import { canceled, refusal } from '../../../base/index.js';
import type { TunnelPart } from '../../../rpc/index.js';
import { STANDBY_OF_LABEL, standbyName } from '../model/index.js';
import { checkAlone, openSource } from './volume-copy.js';
import { removeUnused } from './volume-swap.js';

export interface SourceContext {
  readonly volumes: LocalVolumes;
  readonly files: StandbyFiles;
  readonly input: AsyncIterable<TunnelPart>;
  readonly send: (data: Uint8Array) => Promise<void>;
  readonly onProgress: (progress: PassProgress) => void;
  /** Reports the end of a pass. On the source, that pushes out the data which the tunnel holds back. */
  readonly onPass: () => void;
  /** The volumes that this node has completely sent to another node. A name stays here until the volume is stamped. */
  readonly sent: Set<string>;
  readonly signal: AbortSignal;
}

/** Makes the passes for which the input asks. It ends with the input, and fails if the copy lacks a container's writes. */
export async function sendMove(sources: readonly RoundVolume[], context: SourceContext): Promise<void> {
  const { volumes, files, signal } = context;
  await using open = new AsyncDisposableStack();
  const watched = new Map<string, OpenVolume>();
  for (const { name } of sources) watched.set(name, open.use(await openSource(name, volumes, signal)));
  const round = open.use(await files.beginMove(sources, context.onProgress, signal));
  const sendChanges = async (): Promise<void> => {
    for await (const data of round.changes) await context.send(data);
  };
  const pass = async (isFinal: boolean): Promise<void> => {
    if (isFinal) for (const volume of watched.values()) await volume.forgetUsers();
    await round.pass(isFinal);
    for (const [name, volume] of watched)
      await (isFinal ? checkAlone(volume, name) : checkStoppable(volume, name, context));
    await round.endPass(isFinal);
    context.onPass();
  };
  const followInput = async (): Promise<void> => {
    for await (const part of context.input) {
      if (part.case === 'endOfInput') return;
      if (part.case === 'copyPass') await pass(part.value.isFinal);
    }
    throw canceled('the input');
  };
  await Promise.all([sendChanges(), followInput()]);
  for (const [name, volume] of watched) await checkAlone(volume, name);
  for (const name of watched.keys()) context.sent.add(name);
}

/** Checks for problems that would fail the final pass, so that the move fails before its tasks are stopped. */
async function checkStoppable(volume: OpenVolume, name: string, { volumes, signal }: SourceContext): Promise<void> {
  // This throws if the engine was restarted.
  await volume.otherUser();
  const user = (await volumes.stamps.usersOf(name, signal)).find(({ isRunning, isTask }) => isRunning && !isTask);
  if (user !== undefined) throw refusal(`container ${user.name} uses volume ${name}: stop it first`);
}

/**
 * Makes the copy that a move has left here the volume's standby. Its files are only renamed. The caller knows that
 * nothing has written to them since.
 */
export async function becomeStandby({ name, next }: RoundVolume, stack: string, context: SourceContext): Promise<void> {
  const { volumes, files, signal } = context;
  const standby = standbyName(name);
  if ((await volumes.inspect(standby, signal)) !== undefined) throw refusal(`volume ${standby} exists already`);
  await volumes.turns.run(() => volumes.create(standby, { [STANDBY_OF_LABEL]: stack }, signal));
  await volumes.transfer(name, standby, signal);
  await files.adopt(standby, next, signal);
  await removeUnused(name, volumes, signal);
}
