import { argv, Code, commandLine, SwarmError } from '../base/index.js';
import type { Denial } from './messages.js';

/** Refuses a spec because of some of its fields. A plan passes `denials` on to the client. */
export class FieldsDenied extends SwarmError {
  constructor(
    message: string,
    readonly denials: readonly Denial[],
  ) {
    super(Code.PERMISSION_DENIED, message);
  }
}

/** The one command with which an admin grants all that can be granted. Undefined if nothing can. */
export function grantCommand(denials: readonly Denial[]): string | undefined {
  const grantable = denials.filter(({ grantFlag }) => grantFlag !== '');
  const flags = [...Map.groupBy(grantable, ({ grantFlag }) => grantFlag)].flatMap(([flag, alike]) => [
    flag,
    [...new Set(alike.map(({ grantValue }) => grantValue))].join(','),
  ]);
  const [first] = grantable;
  return first && commandLine([...argv`swarmctl user update ${first.user}`, ...flags]);
}
