import { aroundReports, withoutHealthReport } from './health-report.js';
import {
  HIDDEN,
  isSecretName,
  linesOf,
  maskedCommand,
  maskedSettings,
  maskedText,
  withoutValues,
  type Hide,
} from './hidden-text.js';
import { Mount_Type, type ContainerSpec, type TaskSpec } from './messages.js';
import { containerOfSpec } from './task.js';

type Fields = Readonly<Record<string, unknown>>;
type Texts = Readonly<Record<string, string>>;

/** Replacements for the general rules, by the name of a message's type. */
export type MaskRules = Readonly<Record<string, (message: never) => unknown>>;

interface Masking {
  readonly hide: Hide;
  readonly rules: MaskRules;
}

const NO_BYTES = new Uint8Array();

/** Fields with rules of their own, in whichever message. */
const FIELDS = new Map(
  Object.entries<(value: never, hide: Hide) => unknown>({
    env: (entries: readonly string[], hide) =>
      entries.map((entry) => entry.replace(/(?<==).+$/s, (value) => hide(value))),
    labels: (labels: Texts, hide) =>
      mapped(labels, (value, key) => (isSecretName(key) ? hide(value) : maskedCommand([value], hide).join(''))),
    constraints: (rules: readonly string[], hide) => rules.map((rule) => maskedSettings(rule, hide)),
    mountFlags: (flags: readonly string[], hide) => flags.map((flag) => hide(flag)),
    registryAuth: (value: string, hide) => hide(value),
    indices: () => [],
    $unknown: () => undefined,
  }),
);

/**
 * A copy of messages, or of lists and plain objects with messages, without the values that may be credentials. Bytes
 * and the values of maps other than labels are hidden in every message, so a new field of these kinds needs no rule.
 * The copy is only for showing: stored, it would destroy those values.
 */
export function masked<T>(value: T, rules: MaskRules = {}): T {
  return walk(value, { hide: placeholder, rules }) as T;
}

/**
 * Returns a function that takes out of a text whatever {@link masked} hides in these messages.
 * @param spec its image stays readable: `postgres:17` is no quote of `POSTGRES_USER=postgres`. So do the names of its
 * volumes, and the paths of its mounts.
 */
export function textMask(messages: unknown, spec?: TaskSpec): (text: string) => string {
  const mask = valueMask(messages, spec === undefined ? [] : [spec]);
  return (text) => mask(withoutHealthReport(text));
}

/**
 * As {@link textMask}, for those who may see the values, and only must not spread them: the report of a health check
 * stays, without the values in it.
 * @param more further values to hide, and further names that stay readable.
 */
export function valueMask(
  messages: unknown,
  specs: readonly TaskSpec[],
  more: { readonly values?: readonly string[]; readonly names?: readonly string[] } = {},
): (text: string) => string {
  const values = new Set<string>();
  const note: Hide = (value) => {
    values.add(value);
    return HIDDEN;
  };
  // An error may quote only the password that is part of a value.
  const hide: Hide = (value) => {
    maskedSettings(value, note);
    for (const [, password = ''] of value.matchAll(/(?:^|\/\/)[\w.-]*:([^@/\s]+)(?:@|$)/g)) note(password);
    for (const line of linesOf(value)) note(line);
    return note(value);
  };
  walk(messages, { hide, rules: {} });
  for (const value of more.values ?? []) hide(value);
  const containers = specs.flatMap((spec) => containerOfSpec(spec) ?? []);
  // The engine quotes a program that it cannot find, and that may be a whole command line.
  for (const { command, args } of containers) note((command[0] ?? args[0] ?? '').replace(/^\S*\s*/, ''));
  const mounts = containers.flatMap((container) => container.mounts);
  const mounted = mounts.flatMap(({ type, source }) => (type === Mount_Type.VOLUME && source !== '' ? source : []));
  // Anybody may see the paths of mounts, and remedies name them.
  const isPath = (value: string): boolean =>
    /^\/[^/]/.test(value) &&
    mounts.some(({ source, target }) => `${source}/ ${target}/`.includes(value.replace(/\/?$/, '/')));
  // A backup job has the name of its volume in a variable.
  const isName = (value: string): boolean =>
    mounted.includes(value) || isPath(value) || containers.some(({ image }) => image.includes(value));
  const known = [...values].filter((value) => !isName(value));
  const volumes = mounted.filter((volume) => !known.some((value) => value.includes(volume)));
  // A name within a value would keep the value from being recognized.
  const others = (more.names ?? []).filter((name) => !known.some((value) => value !== name && value.includes(name)));
  const names = [...volumes, ...others];
  const mask = (text: string): string => maskedSettings(withoutValues(text, known, names), placeholder);
  // Masking a whole text would drop its report.
  return (text) => aroundReports(text, mask);
}

function placeholder(value: string): string {
  return value === '' ? '' : HIDDEN;
}

function walk(value: unknown, masking: Masking): unknown {
  if (typeof value === 'string') return maskedText(value, masking.hide);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => walk(item, masking));
  if (value instanceof Uint8Array) return NO_BYTES;
  const fields = value as Fields;
  const type = fields['$typeName'];
  if (typeof type !== 'string') return mapped(fields, (field) => walk(field, masking));
  const rule = masking.rules[type];
  if (rule !== undefined) return rule(value as never);
  const copy = maskedFields(fields, masking);
  if (type === 'docker.swarmkit.v1.VolumeSecret') return { ...copy, secret: masking.hide(fields['secret'] as string) };
  if (type !== 'docker.swarmkit.v1.ContainerSpec') return copy;
  return { ...copy, ...maskedCommands(value as ContainerSpec, masking.hide) };
}

/** Most messages hide nothing, and need no copy. */
function maskedFields(fields: Fields, masking: Masking): Fields {
  let copy: Record<string, unknown> | undefined;
  for (const name in fields) {
    const value = fields[name];
    if (!value || name === '$typeName' || (Array.isArray(value) && value.length === 0)) continue;
    const shown = maskedField(name, value, masking);
    if (shown === value) continue;
    copy ??= { ...fields };
    copy[name] = shown;
  }
  return copy ?? fields;
}

function maskedField(name: string, value: unknown, masking: Masking): unknown {
  const rule = FIELDS.get(name);
  if (rule !== undefined) return rule(value as never, masking.hide);
  return isTextMap(value) ? mapped(value, (text) => masking.hide(text)) : walk(value, masking);
}

function isTextMap(value: unknown): value is Texts {
  if (typeof value !== 'object' || value === null || '$typeName' in value || 'byteLength' in value) return false;
  const isOneOf = 'case' in value && 'value' in value;
  return !Array.isArray(value) && !isOneOf && Object.values(value).every((text) => typeof text === 'string');
}

/** Commands often repeat a password of the environment, in places that no pattern knows. */
function maskedCommands({ command, args, env, healthcheck }: ContainerSpec, hide: Hide): Fields {
  const passwords = env.flatMap((entry) => {
    const at = entry.indexOf('=');
    return at > 0 && isSecretName(entry.slice(0, at)) ? [entry.slice(at + 1)] : [];
  });
  const mask = (words: readonly string[]): string[] =>
    maskedCommand(words, hide).map((word) => (passwords.includes(word) ? HIDDEN : withoutValues(word, passwords)));
  const words = mask([...command, ...args]);
  return {
    command: words.slice(0, command.length),
    args: words.slice(command.length),
    healthcheck: healthcheck && { ...healthcheck, test: mask(healthcheck.test) },
  };
}

function mapped<T>(fields: Readonly<Record<string, T>>, change: (value: T, name: string) => T): Record<string, T> {
  const copy = { ...fields };
  for (const name in copy) copy[name] = change(copy[name] as T, name);
  return copy;
}
