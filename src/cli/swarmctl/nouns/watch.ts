import type { MessageInitShape } from '@bufbuild/protobuf';
import { Option } from 'commander';

import {
  NodeSpec_Availability,
  NodeStatus_State,
  ObjectSchema,
  taskName,
  taskState,
  taskStateName,
  WatchActionKind,
  type SelectBySchema,
  type WatchMessage,
  type WatchMessage_Event,
} from '../../../api/index.js';
import { Code, isSwarmError, oneLine } from '../../../base/index.js';
import { listOption, type Program } from '../program.js';
import { messageJson } from '../render/json.js';
import { resolveNode, resolveService } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { badValue, UsageError } from '../usage-error.js';

/** Built-in kinds. Extensions can declare more. */
const KINDS = [
  'cluster',
  'config',
  'extension',
  'network',
  'node',
  'resource',
  'secret',
  'service',
  'task',
  'volume',
] as const;

const ACTIONS = {
  create: WatchActionKind.WATCH_ACTION_CREATE,
  update: WatchActionKind.WATCH_ACTION_UPDATE,
  remove: WatchActionKind.WATCH_ACTION_REMOVE,
} as const;

interface WatchFlags {
  readonly kind?: readonly string[];
  readonly action?: readonly string[];
  readonly id?: string;
  readonly name?: string;
  readonly service?: string;
  readonly node?: string;
  readonly resumeFrom?: string;
  readonly old?: boolean;
}

type Filters = MessageInitShape<typeof SelectBySchema>[];

export function addWatchCommand(program: Program): void {
  program.command<WatchFlags>(
    {
      usage: 'watch',
      description: 'Show every change of the cluster as it happens',
      options: [
        listOption('--kind <list>', `only these kinds of objects: ${KINDS.join(', ')}, or the name of an extension`),
        listOption('--action <list>', 'only these changes: create, update, remove'),
        new Option('--id <id>', 'only the object with this id'),
        new Option('--name <name>', 'only objects of this name'),
        new Option('--service <service>', 'only tasks of this service'),
        new Option('--node <node>', 'only tasks on this node'),
        new Option('--resume-from <version>', 'begin with the changes after this version'),
        new Option('--old', 'with --json: also show each object as it was before an update'),
      ],
    },
    watch,
  );
}

async function watch(session: Session, _args: readonly string[], flags: WatchFlags): Promise<void> {
  const from = versionOf(flags.resumeFrom);
  const action = actionsOf(flags.action ?? Object.keys(ACTIONS));
  const ofTasks = flags.service !== undefined || flags.node !== undefined;
  const kinds = flags.kind?.map(kindOf) ?? (ofTasks ? ['task'] : KINDS);
  if (ofTasks && kinds.some((kind) => kind !== 'task')) {
    throw new UsageError('watch: --service and --node select tasks: leave out --kind, or use --kind task');
  }
  const filters = await filtersOf(session, flags);
  const request = {
    entries: kinds.map((kind) => ({ kind, action, filters })),
    includeOldObject: flags.old === true,
    ...(from === undefined ? {} : { resumeFrom: { index: from } }),
  };
  let last = from;
  try {
    for await (const message of session.watch.watch(request, session.stream)) {
      await show(session, message);
      last = message.version?.index ?? last;
    }
  } catch (error) {
    const isGone = isSwarmError(error, Code.OUT_OF_RANGE);
    if (last !== undefined && !isGone) await session.report.note(`to continue: swarmctl watch --resume-from ${last}`);
    throw error;
  }
}

async function show(session: Session, { events, version }: WatchMessage): Promise<void> {
  const index = version === undefined ? '' : version.index.toString();
  for (const event of events) {
    await session.print(session.flags.json ? jsonLine(event, index) : line(event, index));
  }
}

function line({ action, object }: WatchMessage_Event, version: string): string {
  const chosen = object?.Object;
  const fields = [version, actionName(action), chosen?.case ?? '', chosen?.value?.id ?? '', ...description(object)];
  return oneLine(fields.join('  ').trimEnd());
}

/** Name and, for some kinds, state of an object. */
function description(object: WatchMessage_Event['object']): readonly string[] {
  const chosen = object?.Object;
  switch (chosen?.case) {
    case 'task': {
      const { status, desiredState } = chosen.value;
      const state = `${taskStateName(taskState(chosen.value))} (desired ${taskStateName(desiredState)})`;
      const reason = status?.err === undefined || status.err === '' ? [] : [status.err];
      return [taskName(chosen.value), state, ...reason];
    }
    case 'node': {
      const { status, spec, description } = chosen.value;
      const availability = NodeSpec_Availability[spec?.availability ?? 0] ?? '';
      return [description?.hostname ?? '', `${NodeStatus_State[status?.state ?? 0] ?? ''} ${availability}`];
    }
    case 'resource':
      return [chosen.value.annotations?.name ?? '', chosen.value.kind];
    case 'extension':
      return [chosen.value.annotations?.name ?? ''];
    case undefined:
      return [];
    default:
      return [chosen?.value.spec?.annotations?.name ?? ''];
  }
}

/** One JSON object per line, so that other programs can read line by line. */
function jsonLine({ action, object, oldObject }: WatchMessage_Event, version: string): string {
  const json = (value: WatchMessage_Event['object']): unknown =>
    value === undefined ? undefined : Object.values(messageJson(ObjectSchema, value))[0];
  return JSON.stringify({
    version: version === '' ? undefined : Number(version),
    action: actionName(action),
    kind: object?.Object.case,
    object: json(object),
    oldObject: json(oldObject),
  });
}

function actionName(action: WatchActionKind): string {
  return Object.entries(ACTIONS).find(([, value]) => value === action)?.[0] ?? String(action);
}

/**
 * Accepts any name, as it may be an extension. But a misspelt built-in kind, such as a plural, is refused: otherwise
 * the command would wait forever.
 */
function kindOf(given: string): string {
  const meant = KINDS.find((kind) => [kind, `${kind}s`].includes(given.toLowerCase()));
  if (meant !== undefined && meant !== given) throw badValue('--kind', given, `write ${meant}`);
  return given;
}

function actionsOf(given: readonly string[]): number {
  return given.reduce((mask, name) => {
    const action = Object.entries(ACTIONS).find(([key]) => key === name)?.[1];
    if (action === undefined) throw badValue('--action', name, 'write create, update or remove');
    return mask | action;
  }, 0);
}

function versionOf(given: string | undefined): bigint | undefined {
  if (given === undefined) return undefined;
  if (!/^\d{1,19}$/.test(given)) throw badValue('--resume-from', given, 'write the version of a change');
  return BigInt(given);
}

async function filtersOf(session: Session, { id, name, service, node }: WatchFlags): Promise<Filters> {
  const filters: Filters = [];
  if (id !== undefined) filters.push({ By: { case: 'id', value: id } });
  if (name !== undefined) filters.push({ By: { case: 'name', value: name } });
  if (service !== undefined) {
    filters.push({ By: { case: 'serviceId', value: (await resolveService(session, service)).id } });
  }
  if (node !== undefined) filters.push({ By: { case: 'nodeId', value: (await resolveNode(session, node)).id } });
  return filters;
}
