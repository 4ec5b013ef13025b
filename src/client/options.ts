import { isObject } from '../base/index.js';
import { ClientError } from './types.js';

import type * as types from './types.js';

const KINDS = {
  'a text': (value: unknown) => typeof value === 'string',
  'a list of strings': (value: unknown) => Array.isArray(value) && value.every((item) => typeof item === 'string'),
  'a number of 0 or more': (value: unknown) => typeof value === 'number' && value >= 0,
  'true or false': (value: unknown) => typeof value === 'boolean',
  'a function': (value: unknown) => typeof value === 'function',
  'an AbortSignal': (value: unknown) => value instanceof AbortSignal,
};

type Fields<T> = Readonly<Record<keyof T, keyof typeof KINDS>>;

const FOLLOW: Fields<types.FollowOptions> = { onProgress: 'a function', timeoutMs: 'a number of 0 or more' };
const CHANGE: Fields<types.ChangeOptions> = { ...FOLLOW, confirm: 'a function', detach: 'true or false' };

const FIELDS: {
  readonly connect: Fields<types.ConnectOptions>;
  readonly source: Fields<types.ComposeProject & types.StackFiles>;
  readonly deploy: Fields<types.DeployOptions>;
  readonly follow: Fields<types.FollowOptions>;
  readonly rollBack: Fields<types.RollbackOptions>;
} = {
  connect: { socket: 'a text', context: 'a text', signal: 'an AbortSignal', onNote: 'a function' },
  source: {
    stack: 'a text',
    composeFiles: 'a list of strings',
    profiles: 'a list of strings',
    envFiles: 'a list of strings',
    stackFiles: 'a list of strings',
    prune: 'true or false',
    previewMs: 'a number of 0 or more',
  },
  deploy: { ...CHANGE, takeOver: 'true or false' },
  follow: FOLLOW,
  rollBack: { ...CHANGE, revision: 'a number of 0 or more', prune: 'true or false' },
};

/** JavaScript checks no types, and a mistyped option would deploy other files, or to another swarm. */
export function checkOptions(of: keyof typeof FIELDS, given: unknown): void {
  const kinds = new Map(Object.entries(FIELDS[of]));
  const allowed = [...kinds.keys()].join(', ');
  if (!isObject(given)) throw new ClientError('refused', `${of}: give an object with some of ${allowed}`);
  for (const [field, value] of Object.entries(given)) {
    const kind = kinds.get(field);
    if (kind === undefined) throw new ClientError('refused', `${of}: there is no option ${field}, only ${allowed}`);
    if (value !== undefined && !KINDS[kind](value)) throw new ClientError('refused', `${of}: ${field} must be ${kind}`);
  }
}
