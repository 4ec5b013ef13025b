import { isDeepStrictEqual } from 'node:util';

import { swarmctlInside } from '../lab/swarmctl.js';
import type { Swarmd } from '../lab/swarmd.js';

/** The visible state of each object, by its kind and name, such as `service web`. */
export type StoredObjects = Readonly<Record<string, unknown>>;

/** Fields of objects in the Engine API and in swarmctl. */
interface Shown {
  readonly ID?: string;
  readonly Name?: string;
  readonly Spec?: { readonly Name?: string };
  readonly Description?: {
    readonly Hostname: string;
    readonly TLSInfo: unknown;
    readonly Engine: { readonly Labels?: unknown };
    readonly Resources: { readonly GenericResources?: unknown };
  };
  readonly Status?: { readonly State: string };
  readonly spec?: { readonly annotations: { readonly name: string } };
  readonly annotations?: { readonly name: string };
  readonly kind?: string;
}

type Listed = Partial<Record<'name' | 'prefix' | 'state', string>>;

interface Alert {
  readonly name: string;
  readonly pending?: readonly string[];
}

/** Fields that change at a restart. */
const CHANGING = new Set(['Version', 'UpdatedAt', 'meta', 'ManagerStatus', 'DesiredState']);

/** Maximum length of a value in a reported difference. */
const SHOWN_CHARS = 120;

/**
 * All objects of a swarm, as shown by the Engine API and by swarmctl. swarmctl cannot list extensions, so the id is
 * needed.
 */
export async function storedObjects(manager: Swarmd, extensionId: string): Promise<StoredObjects> {
  const { engine } = manager;
  const objects: Record<string, unknown> = {
    swarm: await engine.json('GET', '/swarm'),
    'unlock key': await engine.json('GET', '/swarm/unlockkey'),
    'swarmctl extension': await shownBySwarmctl(manager, 'extension', 'inspect', extensionId),
  };
  for (const kind of ['node', 'service', 'network', 'secret', 'config', 'volume', 'task']) {
    const answer = await engine.json<readonly Shown[] | { readonly Volumes: readonly Shown[] }>('GET', `/${kind}s`);
    for (const object of 'Volumes' in answer ? answer.Volumes : answer) {
      // Includes the defaults for fields that the service does not set.
      const whole =
        kind === 'service' ? await engine.json<Shown>('GET', `/services/${object.ID}?insertDefaults=1`) : object;
      objects[`${kind} ${nameOf(object)}`] = lasting(whole);
    }
  }
  for (const kind of ['cluster', 'service', 'network', 'secret', 'config', 'volume', 'resource']) {
    const list = (await shownBySwarmctl(manager, kind, 'ls')) as readonly Shown[];
    for (const object of list) objects[`swarmctl ${kind} ${nameOf(object)}`] = withoutLedger(object);
  }
  for (const { pending = [], ...target } of (await shownBySwarmctl(manager, 'alert', 'ls')) as readonly Alert[]) {
    // Later problems add to the list.
    objects[`alert ${target.name}`] = { ...target, pending: pending.filter((id) => id === 'service:impossible') };
  }
  for (const kind of ['user', 'registry', 'data']) {
    // The state of a volume is that of its node.
    for (const { state: _, ...record } of (await shownBySwarmctl(manager, kind, 'ls')) as readonly Listed[])
      objects[`${kind} ${record.name ?? record.prefix}`] = record;
  }
  return JSON.parse(
    JSON.stringify(objects, (name, value: unknown) => (CHANGING.has(name) ? undefined : value)),
  ) as StoredObjects;
}

/**
 * Missing and changed values, one per line, such as `service web.Spec.Labels.tier: "front" is now gone`. Additions are
 * allowed.
 */
export function differences(before: unknown, now: unknown, path: string): readonly string[] {
  if (isDeepStrictEqual(before, now)) return [];
  const isSameList = Array.isArray(before) && Array.isArray(now) && before.length === now.length;
  if (isSameList || (isObject(before) && isObject(now))) {
    const later = now as Readonly<Record<string, unknown>>;
    return Object.entries(before).flatMap(([name, value]) => differences(value, later[name], `${path}.${name}`));
  }
  return [`${path}: ${short(before)} is now ${short(now)}`];
}

async function shownBySwarmctl(manager: Swarmd, ...args: readonly string[]): Promise<unknown> {
  const { code, stdout, stderr } = await swarmctlInside(['--socket', manager.controlSocket, ...args, '--json']);
  if (code !== 0) throw new Error(`swarmctl ${args.join(' ')}: exit code ${code}\n${stderr}`);
  return JSON.parse(stdout);
}

/** The ledger of an alert and the records of stacks and cron jobs change with the swarm's problems, and with the date. */
function withoutLedger(object: Shown): unknown {
  const changes = /^com\.swarmkit\.(alert|(stack|cron)\.record)$/.test(object.kind ?? '');
  return changes ? { ...object, payload: undefined } : object;
}

function nameOf({ Spec, Name, Description, ID, spec, annotations }: Shown): string {
  return String(Spec?.Name ?? Name ?? Description?.Hostname ?? ID ?? (spec?.annotations ?? annotations)?.name);
}

/** Omits parts of a node that depend on its machine. Of a task's status, it keeps only the state. */
function lasting({ Description, Status, ...object }: Shown): unknown {
  if (Description === undefined) return { ...object, State: Status?.State };
  const { Hostname, TLSInfo, Engine, Resources } = Description;
  return { ...object, Hostname, TLSInfo, Labels: Engine.Labels, GenericResources: Resources.GenericResources };
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function short(value: unknown): string {
  return value === undefined ? 'gone' : JSON.stringify(value).slice(0, SHOWN_CHARS);
}
