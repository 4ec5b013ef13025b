import { isObject } from '../base/index.js';
import { LEASE_TTL_MS } from '../features/coordination/model/write-terms.js';
import { ClientError } from './types.js';

import type * as calls from './objects/calls.js';
import type * as types from './types.js';

const KINDS = {
  'a text': (value: unknown) => typeof value === 'string',
  'a list of strings': (value: unknown) => Array.isArray(value) && value.every((item) => typeof item === 'string'),
  'a number of 0 or more': (value: unknown) => typeof value === 'number' && value >= 0,
  'a number above 0': (value: unknown) => typeof value === 'number' && value > 0,
  'a whole number of 0 or more': (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0,
  'a whole number from 1000 to 3600000': (value: unknown) =>
    Number.isInteger(value) && (value as number) >= LEASE_TTL_MS.min && (value as number) <= LEASE_TTL_MS.max,
  'an object': isObject,
  'an object of strings': (value: unknown) =>
    isObject(value) && !(value instanceof Map) && Object.values(value).every((item) => typeof item === 'string'),
  'a Date': (value: unknown) => value instanceof Date && !Number.isNaN(value.getTime()),
  'true or false': (value: unknown) => typeof value === 'boolean',
  'a function': (value: unknown) => typeof value === 'function',
  'an AbortSignal': (value: unknown) => value instanceof AbortSignal,
};

type Fields<T> = Readonly<Record<keyof T, keyof typeof KINDS>>;

const SIGNAL: Fields<calls.SignalOptions> = { signal: 'an AbortSignal' };
const LEAD: Fields<calls.LeadOptions> = { ...SIGNAL, ttlMs: 'a whole number from 1000 to 3600000' };
const FOLLOW: Fields<types.FollowOptions> = { ...SIGNAL, onProgress: 'a function', timeoutMs: 'a number of 0 or more' };
const CHANGE: Fields<types.ChangeOptions> = {
  ...FOLLOW,
  confirm: 'a function',
  lose: 'a list of strings',
  detach: 'true or false',
};
const FILTER: Fields<calls.Filter> = { name: 'a text', namePrefix: 'a text', labels: 'an object of strings' };

const FIELDS: {
  readonly connect: Fields<types.ConnectOptions>;
  readonly source: Fields<types.ComposeProject & types.StackFiles>;
  readonly deploy: Fields<types.DeployOptions>;
  readonly follow: Fields<types.FollowOptions>;
  readonly rollBack: Fields<types.RollbackOptions>;
  readonly filter: Fields<calls.Filter>;
  readonly 'filter of tasks': Fields<calls.TaskFilter>;
  readonly 'filter of nodes': Fields<calls.NodeFilter>;
  readonly watch: Fields<calls.WatchOptions>;
  readonly logs: Fields<calls.LogOptions>;
  readonly update: Fields<{ edit: unknown }>;
  readonly options: Fields<calls.SignalOptions>;
  readonly remove: Fields<calls.RemoveOptions & { force: unknown }>;
  readonly lead: Fields<calls.LeadOptions>;
  readonly 'lead(name, run)': Fields<{ name: unknown; run: unknown }>;
  readonly control: Fields<calls.ControlOptions>;
  readonly 'control(kind, reconcile)': Fields<{ kind: unknown; reconcile: unknown }>;
  readonly sleep: Fields<{ ms: unknown; signal: unknown }>;
} = {
  connect: { socket: 'a text', context: 'a text', signal: 'an AbortSignal', onNote: 'a function' },
  source: {
    stack: 'a text',
    composeFiles: 'a list of strings',
    profiles: 'a list of strings',
    envFiles: 'a list of strings',
    stackFiles: 'a list of strings',
    prune: 'true or false',
    push: 'true or false',
    previewMs: 'a number of 0 or more',
  },
  deploy: { ...CHANGE, takeOver: 'true or false' },
  follow: FOLLOW,
  rollBack: { ...CHANGE, revision: 'a number of 0 or more', prune: 'true or false' },
  filter: FILTER,
  'filter of tasks': { service: 'a text', node: 'a text', desiredState: 'a text' },
  'filter of nodes': { ...FILTER, role: 'a text' },
  watch: { periodMs: 'a number above 0', signal: 'an AbortSignal' },
  logs: {
    service: 'a text',
    task: 'a text',
    node: 'a text',
    follow: 'true or false',
    tail: 'a whole number of 0 or more',
    since: 'a Date',
    signal: 'an AbortSignal',
  },
  update: { edit: 'a function' },
  options: SIGNAL,
  remove: { force: 'true or false', version: 'a whole number of 0 or more', ...SIGNAL },
  lead: LEAD,
  'lead(name, run)': { name: 'a text', run: 'a function' },
  control: { name: 'a text', filter: 'an object', periodMs: 'a number above 0', ...LEAD },
  'control(kind, reconcile)': { kind: 'a text', reconcile: 'a function' },
  sleep: { ms: 'a number of 0 or more', signal: 'an AbortSignal' },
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
