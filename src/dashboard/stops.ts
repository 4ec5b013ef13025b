import { nameOf, stackOf } from '../api/index.js';
import { argv, Code, commandLine, SwarmError } from '../base/index.js';
import { sendVerb } from '../features/stops/client/send-verb.js';
import { selectServices, type Verb } from '../features/stops/model/verbs.js';
import { checkVersion, serviceOf, type ActionContext } from './action-context.js';
import { callOf, type Manager } from './manager.js';
import type { Action, Plan } from './model/details.js';
import { withSocket } from './model/text.js';

const VERBS = {
  stop: 'stop',
  start: 'start',
  'stop-stack': 'stop',
  'start-stack': 'start',
  'restart-stack': 'restart',
} as const;

const WORDS: Readonly<Record<Verb, { readonly title: string; readonly step: string; readonly result: string }>> = {
  stop: { title: 'Stop', step: 'stops', result: 'logs and replica counts are kept for the next start or deployment' },
  start: { title: 'Start', step: 'starts', result: 'services that run already are left alone' },
  restart: { title: 'Restart', step: 'stops', result: 'then they start in reverse order; requests fail until then' },
};

export type StopAction = Extract<Action, { readonly kind: keyof typeof VERBS }>;

export function isStopAction(action: Action): action is StopAction {
  return action.kind in VERBS;
}

export async function planStop(action: StopAction, context: ActionContext): Promise<Plan> {
  const { verb, stack, named, services, notes, version } = await context.manager.unmasked((manager) =>
    select(action, { ...context, manager }),
  );
  const { title, step, result } = WORDS[verb];
  const [name] = named.map(nameOf);
  const command =
    name === undefined ? argv`swarmctl stack ${verb} ${stack}` : argv`swarmctl stack ${verb} ${stack} ${name}`;
  return {
    title: `${title} ${name ?? stack}`,
    command: commandLine(command, withSocket('swarmctl', context.socket)),
    steps: [...services.map((service) => `${nameOf(service)} ${step}`), result],
    warnings: notes,
    version,
  };
}

export async function performStop(action: StopAction, planned: string, context: ActionContext<Manager>): Promise<void> {
  const { verb, stack, named, version } = await select(action, context);
  checkVersion(version, planned);
  const request = {
    stack,
    user: context.actor.isUser ? context.actor.name : '',
    serviceIds: named.map(({ id }) => id),
  };
  await sendVerb({ ...context.manager, call: callOf(context) }, verb, request);
}

async function select(action: StopAction, context: ActionContext<Manager>) {
  const own = 'service' in action ? await serviceOf(action, context) : undefined;
  const stack = 'stack' in action ? action.stack : stackOf(own?.spec);
  const { services } = await context.manager.control.listServices({}, callOf(context));
  const all = services.filter(({ spec }) => stackOf(spec) === stack);
  const named = all.filter(({ id }) => id === own?.id);
  if (stack === undefined || (own === undefined ? all : named).length === 0) {
    throw new SwarmError(Code.NOT_FOUND, own ? `service ${nameOf(own)} is in no stack` : `stack ${stack} not found`);
  }
  const verb = VERBS[action.kind];
  const selection = selectServices(verb, all, named);
  return { ...selection, verb, stack, named, version: String(selection.services.length) };
}
