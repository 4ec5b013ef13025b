import type { DescMethod } from '@bufbuild/protobuf';

import {
  Images,
  Operator,
  SwarmBackups,
  Tunnels,
  Variables,
  type Annotations,
  type ExamineRequest,
  type TunnelMessage,
  type UpdateVariablesRequest,
} from '../../../api/index.js';
import type { RequestDetails } from './audit-log.js';

/** Fields of requests that name their object, and hold nothing secret. */
const NAMING =
  /^(name|prefix|stack|volumes?|image|reference|(service|node|task|network|secret|config|volume|cluster|resource|extension)Ids?)$/;

/** Calls whose own names would mean little to the user of the command. */
const COMMANDS = new Map<DescMethod, string>([
  [Images.method.offerImage, 'image push'],
  [Operator.method.backup, 'cluster backup'],
  [SwarmBackups.method.backUpSwarm, 'cluster backup'],
  [Operator.method.examine, 'cluster doctor'],
  [Operator.method.listFindings, 'cluster doctor'],
]);

interface Subject {
  readonly action: string;
  /** Names or ids. */
  readonly objects: readonly string[];
}

/** `UpdateService` is the action `service update`. */
export function actionOf(method: DescMethod): string {
  const [verb, ...noun] = wordsOf(method.name);
  return COMMANDS.get(method) ?? [...(noun.length > 0 ? noun : wordsOf(method.parent.name)), verb].join(' ');
}

/** Whether the call opens a tunnel only to read about a container. */
export function isInspection(method: DescMethod, request: object): boolean {
  const { part } = request as TunnelMessage;
  if (method.parent !== Tunnels || part.case !== 'start') return false;
  return part.value.kind.case === 'task' && part.value.kind.value.action.case === 'inspect';
}

/** Whether the call asks only about the manager itself, as every client does by itself to learn its release. */
export function isGreeting(method: DescMethod, request: object): boolean {
  return method === Operator.method.examine && !(request as ExamineRequest).askMembers;
}

/** What a call does, and to what. */
export function subjectOf(method: DescMethod, request: object): Subject {
  if (method.parent === Tunnels) return tunnelSubject(request as TunnelMessage);
  const action = actionOf(method);
  const { spec = request } = request as { readonly spec?: object };
  const { annotations } = spec as { readonly annotations?: Annotations };
  const names = Object.entries(request).flatMap(([field, value]: [string, unknown]) =>
    NAMING.test(field) ? value : [],
  );
  const objects = names.filter((name): name is string => typeof name === 'string' && name !== '');
  const isDryRun = 'dryRun' in request && request.dryRun === true;
  return {
    action: isDryRun ? `${action} (dry run)` : action,
    objects: objects.length > 0 ? objects : [annotations?.name ?? ''],
  };
}

export function detailsOf(method: DescMethod, request: object): RequestDetails {
  if (method === Variables.method.updateVariables) {
    const { stack, set, remove } = request as UpdateVariablesRequest;
    return { stack, variables: { set: set.map(({ name }) => name), removed: remove.map(({ name }) => name) } };
  }
  const { stack, volume, volumes } = request as Readonly<Record<string, unknown>>;
  const isName = (value: unknown): value is string => typeof value === 'string' && value !== '';
  return { ...(isName(stack) && { stack }), volumes: [volume, volumes].flat().filter(isName) };
}

function tunnelSubject({ part }: TunnelMessage): Subject {
  const start = part.case === 'start' ? part.value : undefined;
  if (start?.kind.case !== 'task') return { action: 'tunnel open', objects: [start?.nodeId ?? ''] };
  const { action, taskId } = start.kind.value;
  return { action: ['task', ...wordsOf(action.case ?? '')].join(' '), objects: [taskId] };
}

function wordsOf(name: string): readonly string[] {
  return name.split(/(?=[A-Z])/).map((word) => word.toLowerCase());
}
