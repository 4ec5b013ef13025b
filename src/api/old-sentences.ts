// Reads state that has no note: releases up to 0.9.0 store only these sentences, and stock managers drop notes.
// The sentences here never change, whatever the current ones say.

interface OldWait {
  readonly state: 'waiting' | 'blocked' | 'failed';
  readonly obstacle: 'busy' | 'deployment' | 'missing' | 'cycle' | 'cron' | 'outdated' | 'failed' | 'updateFailed';
  readonly service: string;
  readonly text: string;
}

interface OldCause {
  readonly kind: 'rollback' | 'data' | 'other';
  readonly isExempt: boolean;
  readonly reason: string;
}

const UPDATE = /^update (?:paused: it )?(waits for .*)$/s;
const ROLLBACK = /^(?:update rolled back|rollback completed): it waited for (.*)$/s;
const WAIT = /^waits for (?:job |service )?(.*?)(?:, (.*))?$/s;

const ENDINGS = new Map<string | undefined, Pick<OldWait, 'state' | 'obstacle'>>([
  ['which does not exist', { state: 'blocked', obstacle: 'missing' }],
  ['which waits for itself', { state: 'blocked', obstacle: 'cycle' }],
  ['which is a cron job', { state: 'blocked', obstacle: 'cron' }],
  ['which still has the old image', { state: 'blocked', obstacle: 'outdated' }],
  ['which failed', { state: 'failed', obstacle: 'failed' }],
  ['whose update failed', { state: 'failed', obstacle: 'updateFailed' }],
]);

export function waitInOldLabel(text: string): OldWait {
  if (text === 'waits for the rest of the deployment') {
    return { state: 'waiting', obstacle: 'deployment', service: '', text };
  }
  const [, service = '', ending] = WAIT.exec(text) ?? [];
  return { state: 'waiting', obstacle: 'busy', ...ENDINGS.get(ending), service, text };
}

export function waitInOldMessage(message: string): OldWait | undefined {
  const inVain = ROLLBACK.exec(message)?.[1];
  const text = inVain === undefined ? UPDATE.exec(message)?.[1] : `waits for ${inVain}`;
  return text === undefined ? undefined : waitInOldLabel(text);
}

export function causeInOldReason(reason: string): OldCause {
  if (reason.includes('back to revision')) {
    return { kind: 'rollback', isExempt: !reason.endsWith('; the start order applies'), reason };
  }
  return { kind: reason.includes('new data of') ? 'data' : 'other', isExempt: false, reason };
}

/** Agents up to 0.11.0 end a tunnel with the same code for what they cannot do as for what fails. */
export function isUnsupportedInOldOutcome(error: string): boolean {
  return [
    'the node cannot do this: its swarmd is older, or has no engine',
    'it runs processes, and has no volumes',
    'its swarmd is too old for this: upgrade it',
  ].includes(error);
}
