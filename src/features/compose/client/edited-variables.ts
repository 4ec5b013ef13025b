// A stored variable overrides its env file. That is meant if the file is outdated, and a mistake if somebody has just
// written a new value into it. So each stored variable remembers the values that files are known to have had.
import { DataLoss_Kind, type DataLoss, type StackVariable, type VariableUses } from '../../../api/index.js';
import { commandLine } from '../../../base/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import { swarmctlFor } from '../../manager-address.js';
import { setWords } from '../../variables/model/set-checks.js';
import { useOf } from '../../variables/model/uses.js';
import { differing, DOT_ENV, keyOf } from '../../variables/model/variables.js';
import type { ProjectDeps } from './compose-cli.js';
import { isReadByDeployment } from './variable-uses.js';

/**
 * Finds the values of this machine's env files that were edited after the swarm had seen them, and that the stored ones
 * would silently replace. `unseen` are the values to remember once the user has agreed.
 * @param overridden the variables of the env files that stored ones may override.
 */
export async function editedVariableLosses(
  deps: Pick<ProjectDeps, 'compose' | 'machine' | 'manager' | 'services'>,
  overridden: readonly StackVariable[],
  uses: VariableUses | undefined,
): Promise<{ readonly losses: readonly DataLoss[]; readonly unseen: readonly StackVariable[] }> {
  const { compose, machine, manager } = deps;
  const { variables: stored } = await compose.known();
  const seen = new Map(stored.map((one) => [keyOf(one), one.fileDigests]));
  const isUnseen = (one: StackVariable): boolean =>
    one.fileDigests.some((digest) => seen.get(keyOf(one))?.includes(digest) === false);
  const isRead = (one: StackVariable): boolean =>
    !(one.file === DOT_ENV && one.name in machine.environment) &&
    (uses === undefined || isReadByDeployment(deps, useOf(uses.uses, one)));
  const unseen = overridden.filter((one) => isUnseen(one) && isRead(one));
  // A variable that was set, and never imported, is meant to override what the file has at first.
  const edited = differing(unseen, stored).filter((one) => seen.get(keyOf(one))?.length !== 0);
  const losses = edited.map(({ file, name }) => ({
    ...lossOfKind(
      DataLoss_Kind.SETTING,
      name,
      `${file} has a new value for ${name}, but the services would keep the stored one`,
      'to deploy the new one, first store it',
    ),
    remedyCommand: commandLine([...setWords(compose.invocation.stack, file), name], swarmctlFor(manager)),
  }));
  return { losses, unseen };
}

/** Tells the swarm that env files have these values, so that later deployments take them for outdated. */
export async function rememberSeen(
  { connection, compose, isPreview }: Pick<ProjectDeps, 'connection' | 'compose' | 'isPreview'>,
  unseen: readonly StackVariable[],
): Promise<void> {
  // Before its first deployment, a preview does not belong to its user, who may thus not write its variables.
  if (unseen.length === 0 || isPreview === true) return;
  const seen = unseen.map((one) => ({ ...one, value: '' }));
  await connection.variables.updateVariables({ stack: compose.invocation.stack, seen }, connection.call);
}
