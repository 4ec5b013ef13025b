import { SwarmError } from '../../../base/index.js';
import { describeDeployment, submitNotes, type NoteWriter } from '../../../client/text/submit-notes.js';
import {
  StackBusy,
  submitDeployment,
  type Following,
  type Submission,
} from '../../../features/deployments/client/index.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';

export interface SubmitFlags extends WaitFlags {
  readonly yes?: boolean;
  readonly replaceRunning?: boolean;
}

export function noteWriter({ clock, command, report }: Session): NoteWriter {
  return { clock, command, note: (text) => report.note(text) };
}

export async function submitAgreed(
  session: Session,
  { flags, ...rest }: Pick<Submission, 'stack' | 'order' | 'agree' | 'backUp'> & { readonly flags: SubmitFlags },
): Promise<Following> {
  const how = { takeOver: flags.replaceRunning === true, asks: flags.yes !== true };
  try {
    return await submitDeployment(session, { ...rest, ...how }, submitNotes(noteWriter(session), rest.stack));
  } catch (error) {
    if (!(error instanceof StackBusy)) throw error;
    const text = `gave up waiting for ${describeDeployment(session, error.other)}, and changed no service`;
    throw new SwarmError(error.code, `${text}: add --replace-running to replace it`);
  }
}
