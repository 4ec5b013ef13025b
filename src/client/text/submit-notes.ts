import type { Deployment } from '../../api/index.js';
import { oneLine, shellWord, type Clock } from '../../base/index.js';
import type { Report } from '../../features/connection.js';
import type { SubmitEvent } from '../../features/deployments/client/submit.js';
import { deployedBy } from '../../features/stacks/model/index.js';
import { ago } from './age.js';

/** Where notes go: the standard error of swarmctl, or `onNote` of the exported client. */
export interface NoteWriter {
  readonly clock: Clock;
  /** How a hint begins. */
  readonly command: string;
  note(text: string): Promise<void>;
}

export function submitNotes(writer: NoteWriter, stack: string): Report<SubmitEvent> {
  const textOf = (event: SubmitEvent): string => {
    switch (event.kind) {
      case 'plan-outdated':
        return `${stack} has changed since the plan was made; this is the new plan`;
      case 'waiting-for-turn':
        return `waiting for ${describeDeployment(writer, event.other)}; --replace-running would replace it`;
      case 'stopped-waiting':
        return 'swarmctl: stopped waiting; no service was changed';
      case 'answer-lost':
        return `swarmctl: the swarm may have received the deployment, and will then continue: see ${writer.command} stack follow ${shellWord(stack)}`;
      case 'volume-stays-assigned':
        return `swarmctl: volume ${event.volume} was assigned to ${event.node}, and stays so`;
    }
  };
  return (event) => writer.note(oneLine(textOf(event)));
}

export function describeDeployment({ clock }: Pick<NoteWriter, 'clock'>, other: Deployment): string {
  return `the deployment that ${deployedBy(other) || 'somebody'} began ${ago(other.startedAt, clock.nowMs())}`;
}
