import { posix } from 'node:path';

import type { HandbackPlan } from '../../../api/index.js';
import { argv, commandLine, errorText, isSwarmError } from '../../../base/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { askForOtherWrites } from '../../data/manager/other-writes.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { judgeDeletion } from '../../data/model/index.js';
import { storedVariables } from '../../variables/model/records.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import { variableWarnings } from '../model/handback-variables.js';

/**
 * A handback moves volumes to the project's node. That node may still have outdated copies of them, which the moves
 * replace. This function asks the node whether anything has written to those copies, and returns the plan with the
 * answers. An unchanged copy is listed as such, and will be deleted. A changed copy gets a note for the user. The node
 * checks again during the move.
 */
export async function withCopiesChecked(
  plan: HandbackPlan,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<HandbackPlan> {
  const unchanged = new Set<string>();
  const notes: string[] = [];
  for (const volume of plan.moves.flatMap(({ replaced }) => replaced)) {
    const otherWrites = await askForOtherWrites(new RemoteVolume(volume, plan.nodeId, deps, signal));
    if (judgeDeletion({ origin: 'given', otherWrites }).action === 'delete') unchanged.add(volume);
    if (otherWrites !== 'some') continue;
    notes.push(
      `${volume} on ${plan.hostname} was written to after its data had moved: Compose will not see those writes`,
    );
  }
  const moves = plan.moves.map((move) => ({ ...move, unchanged: move.replaced.filter((name) => unchanged.has(name)) }));
  return { ...plan, moves, notes: [...notes, ...plan.notes] };
}

/**
 * Compares the variables that the swarm stores for the stack with the env files on the project's node, and returns
 * warnings about the differences. After the handback, Compose reads only those files.
 */
export async function compareVariables(
  stack: string,
  { nodeId, hostname, directory }: HandbackPlan,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<string[]> {
  const stored = deps.store.view((tx) => storedVariables(tx, stack));
  if (stored.length === 0) return [];
  const list = commandLine(argv`swarmctl stack env ls ${stack} --print`);
  const manualAdvice = (why: string) => [
    `Compose reads no stored variables, and ${why}: compare its env files with ${list}`,
  ];
  if (directory === '') return manualAdvice("the project's folder is unknown");
  // Every request to the node names a volume. This one is about no volume, so `all` is only a placeholder.
  const node = new RemoteVolume('all', nodeId, deps, signal);
  const texts = new Map<string, string>();
  try {
    for (const file of new Set([DOT_ENV, ...stored.map((variable) => variable.file)])) {
      const { envFile } = await node.ask({ case: 'readEnvFile', value: posix.resolve(directory, file) });
      texts.set(file, new TextDecoder().decode(envFile));
    }
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return manualAdvice(`its files cannot be read (${errorText(error)})`);
  }
  return variableWarnings(stored, { stack, hostname, texts });
}
