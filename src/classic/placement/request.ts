import { Code, SwarmError, invalid, readJson } from '../../base/index.js';
import type { ContainerConfig, HostConfig } from '../model/index.js';
import type { PlacementRequest } from './types.js';

const LABEL_PREFIX = 'com.docker.swarm.';
const CONSTRAINTS_LABEL = `${LABEL_PREFIX}constraints`;
const POLICIES_LABEL = `${LABEL_PREFIX}reschedule-policies`;

/** Labels that hold each kind of rule as a JSON array. The environment may hold rules, too: `constraint:node==n1`. */
const LABELS = {
  constraint: CONSTRAINTS_LABEL,
  affinity: `${LABEL_PREFIX}affinities`,
  whitelist: `${LABEL_PREFIX}whitelists`,
  reschedule: POLICIES_LABEL,
} as const;

type Kind = keyof typeof LABELS;
type Rules = Readonly<Record<Kind, readonly string[]>>;

const RESCHEDULE_POLICIES = ['off', 'on-node-failure'];

/**
 * Reads the placement rules of a container. Expressions are not checked until an engine is chosen.
 * @param config from a client, or from a container that is created again. The result's is the one to send on: it
 * has the rules in labels, where the next call finds them.
 * @throws SwarmError Unknown for an invalid reschedule policy, InvalidArgument for a label that is not a list.
 */
export function readPlacement(name: string, config: ContainerConfig, hostConfig: HostConfig): PlacementRequest {
  const env = splitRules(config.Env ?? [], (entry) => entry);
  const labels = { ...config.Labels };
  const rules = mapKinds((kind) => [...readList(labels, LABELS[kind]), ...env.rules[kind]]);
  checkPolicies(rules.reschedule);
  for (const kind of Object.keys(LABELS) as Kind[]) {
    if (rules[kind].length > 0) labels[LABELS[kind]] = JSON.stringify(rules[kind]);
  }
  const own = env.rest.length === (config.Env ?? []).length ? config : { ...config, Env: env.rest };
  const read = withoutOldFields({ ...own, Labels: labels }, hostConfig);
  return requestOf(name, read, rules);
}

/** Reads the placement rules of a build. @returns also the build arguments to send on. */
export function readBuildPlacement(
  buildArgs: Readonly<Record<string, string | null>>,
  hostConfig: HostConfig,
): { readonly request: PlacementRequest; readonly buildArgs: Readonly<Record<string, string | null>> } {
  const { rules, rest } = splitRules(Object.entries(buildArgs), ([key, value]) => `${key}=${value ?? ''}`);
  return {
    request: requestOf('', { config: { Image: '' }, hostConfig }, rules),
    buildArgs: Object.fromEntries(rest),
  };
}

/** Whether a container's labels ask for it to be started elsewhere when its engine fails. */
export function isRescheduled(config: Pick<ContainerConfig, 'Labels'>): boolean {
  const text = config.Labels?.[POLICIES_LABEL];
  return text !== undefined && (parseList(text)?.includes('on-node-failure') ?? false);
}

/** Adds a constraint that the container keeps when it is created again. */
export function withConstraint(request: PlacementRequest, constraint: string): PlacementRequest {
  const constraints = [...request.constraints, constraint];
  const labels = { ...request.config.Labels, [CONSTRAINTS_LABEL]: JSON.stringify(constraints) };
  return { ...request, constraints, config: { ...request.config, Labels: labels } };
}

/** Restricts a container to engines with these operating systems (`linux`, `windows`), unless it names some itself. */
export function withOsTypes(request: PlacementRequest, osTypes: Iterable<string>): PlacementRequest {
  const [first, ...others] = [...new Set(osTypes)].filter((osType) => osType !== '').sort();
  if (first === undefined || request.constraints.some((text) => text.includes('ostype'))) return request;
  const value = others.length === 0 ? first : `/${[first, ...others].map((osType) => `(${osType})`).join('|')}/`;
  return withConstraint(request, `ostype==${value}`);
}

/** Restricts a container, this time only, to engines that already have its image. */
export function withImageAffinity(request: PlacementRequest): PlacementRequest {
  const image = request.config.Image;
  const isComplete = /^(?:sha256:)?[0-9a-f]{6,64}$/.test(image) || image.includes('@') || /:[^/]*$/.test(image);
  return { ...request, affinities: [...request.affinities, `image==${isComplete ? image : `${image}:latest`}`] };
}

/** Whether a container is restricted to engines that it names. */
export function hasNodeConstraint(request: PlacementRequest): boolean {
  return request.constraints.some((text) => text.startsWith('node==') && !text.startsWith('node==~'));
}

function requestOf(
  name: string,
  read: { readonly config: ContainerConfig; readonly hostConfig: HostConfig },
  rules: Rules,
): PlacementRequest {
  return {
    name,
    ...read,
    constraints: rules.constraint,
    affinities: rules.affinity,
    whitelists: rules.whitelist,
  };
}

/** Separates `constraint:…` and the other kinds of rules from the rest of a list. */
function splitRules<T>(entries: readonly T[], textOf: (entry: T) => string): { rules: Rules; rest: readonly T[] } {
  const rules: Record<Kind, string[]> = { constraint: [], affinity: [], whitelist: [], reschedule: [] };
  const rest = entries.filter((entry) => {
    const text = textOf(entry);
    const colon = text.indexOf(':');
    const kind = text.slice(0, Math.max(colon, 0));
    if (!Object.hasOwn(rules, kind)) return true;
    rules[kind as Kind].push(text.slice(colon + 1));
    return false;
  });
  return { rules, rest };
}

function mapKinds(rulesOf: (kind: Kind) => readonly string[]): Rules {
  return {
    constraint: rulesOf('constraint'),
    affinity: rulesOf('affinity'),
    whitelist: rulesOf('whitelist'),
    reschedule: rulesOf('reschedule'),
  };
}

function readList(labels: Readonly<Record<string, string>>, label: string): readonly string[] {
  const text = labels[label];
  if (text === undefined || text === '') return [];
  const list = parseList(text);
  if (list !== undefined) return list;
  const example = JSON.stringify([label === POLICIES_LABEL ? 'on-node-failure' : 'node==n1']);
  throw invalid(`Label ${label} must hold a JSON array of strings, such as ${example}`);
}

function parseList(text: string): readonly string[] | undefined {
  const value = readJson(text);
  if (value === null) return [];
  return Array.isArray(value) && value.every((item) => typeof item === 'string') ? value : undefined;
}

function checkPolicies(policies: readonly string[]): void {
  const [policy] = policies;
  if (policies.length > 1) throw new SwarmError(Code.UNKNOWN, 'too many reschedule policies');
  if (policy === undefined || RESCHEDULE_POLICIES.includes(policy)) return;
  throw new SwarmError(Code.UNKNOWN, `invalid reschedule policy: ${policy}`);
}

/** Clients before API 1.18 send limits at the top level instead of in `HostConfig`. */
function withoutOldFields(
  config: ContainerConfig,
  hostConfig: HostConfig,
): { readonly config: ContainerConfig; readonly hostConfig: HostConfig } {
  const { Memory, MemorySwap, CpuShares, Cpuset, ...rest } = config;
  const old = { Memory, MemorySwap, CpuShares, CpusetCpus: Cpuset };
  const set = Object.entries(old).filter(([, value]) => Boolean(value));
  return { config: rest, hostConfig: set.length === 0 ? hostConfig : { ...hostConfig, ...Object.fromEntries(set) } };
}
