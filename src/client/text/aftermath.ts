import { Deployment_State } from '../../api/index.js';
import { listOf } from '../../base/index.js';
import type { Aftermath } from '../../features/deployments/client/index.js';
import { isFinished } from '../../features/stacks/model/index.js';

/** Says what the swarm has done about a failed deployment. Undefined if there is nothing to say. */
export function aftermathText(stack: string, aftermath: Aftermath): string | undefined {
  if (aftermath.kind === 'nothing') return undefined;
  if (aftermath.kind === 'refused') return `${stack} is not rolled back: ${aftermath.why}`;
  const { state, reason, wentBack } = aftermath.rollback;
  const revision = `revision ${wentBack?.revision}`;
  if (!isFinished(aftermath.rollback)) return `${stack} is being rolled back to ${revision}`;
  if (state !== Deployment_State.SUCCEEDED) return `the rollback to ${revision} has not succeeded either: ${reason}`;
  const added = wentBack?.addedServices ?? [];
  const sentences = [
    `${stack} is back on ${revision}.`,
    wentBack?.keepsMigration === true && 'The migration stays.',
    added.length > 0 && `${listOf(added)} ${added.length === 1 ? 'is new, and stays' : 'are new, and stay'}.`,
  ];
  return sentences.filter(Boolean).join(' ');
}
