import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';

import { runCommand } from '../engines/docker-cli.js';
import { Dockerd } from '../engines/dockerd.js';
import type { EngineAnswer } from '../engines/engine-client.js';
import { DOCKERD, engineMajor } from '../engines/engine-programs.js';
import type { Lab } from '../lab/lab.js';
import { noteNetwork } from '../runner/scratch.js';
import type { Swarmd } from '../lab/swarmd.js';

const REQUEST_TIMEOUT_MS = 40_000;
const HOSTNAME = 'machine';
/** Disables the container networks of the Docker engine. */
const STOCK_ARGS = [
  '--bridge=none',
  '--iptables=false',
  '--ip6tables=false',
  '--ip-forward=false',
  '--userland-proxy=false',
  '--storage-driver=vfs',
];

/** Engine 29 otherwise refuses the rows for old clients. */
const STOCK_ENV = { DOCKER_MIN_API_VERSION: '1.24' };

/** The API of Engine 28.0. Later versions of 28 add nothing to swarm mode. */
export const TODAYS_API = '1.48';

/** Whether the tests have fallen back to an engine before 28. */
export function isStockOld(): boolean {
  return existsSync(DOCKERD) && engineMajor() < 28;
}

/** The address of both engines. Each has its own network namespace, so that their responses are comparable. */
export const ENGINE_ADDRESS = '10.77.0.2';

/**
 * Creates a namespace with exactly one address, so that the engine's choice is known. Forwarding must be on, because a
 * Docker engine warns otherwise.
 */
const MAKE_NETWORK = `
  ip netns add "$0"
  ip -n "$0" link set lo up
  ip -n "$0" link add eth0 type veth peer name eth9
  ip -n "$0" address add ${ENGINE_ADDRESS}/24 dev eth0
  ip -n "$0" link set eth0 up
  ip -n "$0" link set eth9 up
  nsenter --net="/run/netns/$0" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'`;

/** A request. `$name` in path and body stands for a value from an earlier response of the same engine. */
export interface Call {
  readonly method: string;
  readonly path: string;
  /** A string is sent unchanged, anything else as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export class ComparedEngine {
  constructor(
    readonly daemon: Dockerd | Swarmd,
    readonly netns: string,
    /** Values that rows remember. */
    readonly values: Map<string, string>,
  ) {}

  /** Sends a request and reads the complete response. */
  send({ method, path, body, headers = {} }: Call): Promise<EngineAnswer> {
    const text = body === undefined || typeof body === 'string' ? body : JSON.stringify(body);
    return this.daemon.engine.request(method, this.#expand(path), {
      headers,
      timeoutMs: REQUEST_TIMEOUT_MS,
      ...(text === undefined ? {} : { body: this.#expand(text) }),
    });
  }

  #expand(text: string): string {
    return text.replace(/\$([a-z][A-Za-z0-9]*)/g, (whole, name: string) =>
      name === 'now' ? (Date.now() / 1000).toFixed(3) : (this.values.get(name) ?? whole),
    );
  }
}

export type ComparedPair = readonly [stock: ComparedEngine, ours: ComparedEngine];

/** Starts both engines. If there is a first pair, the new one shares its networks and remembered values. */
export async function startPair(lab: Lab, first?: ComparedPair): Promise<ComparedPair> {
  const [stockPlace, oursPlace] = first ?? [await newPlace(lab), await newPlace(lab)];
  const directory = lab.makeDirectory('e');
  // Not through the lab, which would add an image: our engine has none either.
  const stock = new Dockerd({ name: HOSTNAME, directory, netns: stockPlace.netns, args: STOCK_ARGS, env: STOCK_ENV });
  lab.keepKilled(stock.program);
  const ours = lab.swarmd(HOSTNAME, { netns: oursPlace.netns });
  await Promise.all([stock.start(), ours.start()]);
  return [
    new ComparedEngine(stock, stockPlace.netns, stockPlace.values),
    new ComparedEngine(ours, oursPlace.netns, oursPlace.values),
  ];
}

async function newPlace(lab: Lab): Promise<Pick<ComparedEngine, 'netns' | 'values'>> {
  const name = `swk-${randomUUID().slice(0, 8)}`;
  noteNetwork(lab.directory, 'namespaces', name);
  const { code, stderr } = await runCommand('sh', ['-ec', MAKE_NETWORK, name]);
  if (code !== 0) throw new Error(`cannot make a network: ${stderr}`);
  return { netns: name, values: new Map() };
}

/** Patterns for values that always differ between engines, with their replacements. The order matters. */
const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}/g, '<token>'],
  [/SWMKEY-1-[A-Za-z0-9+/]{43}/g, '<key>'],
  [/\b(?!0001-01-01)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z/g, '<time>'],
  [/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\n/g, '<certificate>'],
  [/(?<![A-Za-z0-9])[0-9a-z]{25}(?![A-Za-z0-9])/g, '<id>'],
];

/** Replaces values that always differ between engines. */
export function normalizeText(text: string): string {
  return REPLACEMENTS.reduce((result, [pattern, replacement]) => result.replace(pattern, replacement), text);
}

/** For these keys, only the presence of a value is compared. */
const OPAQUE_KEYS = new Set(['CertIssuerPublicKey', 'EngineVersion', 'Plugins', 'Index', 'timeNano', 'time']);

/** Engine 28 and ours show these empty values at every API version. Older engines may leave them out. */
const NEWER_EMPTY_VALUES: Readonly<Record<string, unknown>> = { Warnings: null, Volumes: null, NoNewPrivileges: false };

/** Normalises a response: JSON, or other text. JSON lines become a list. */
export function normalizeBody(text: string): unknown {
  try {
    return normalizeJson(JSON.parse(text));
  } catch {
    return normalizeText(text);
  }
}

/** Replaces values in JSON that always differ between engines. */
export function normalizeJson(value: unknown, key = ''): unknown {
  if (OPAQUE_KEYS.has(key)) return `<${key}>`;
  if (typeof value === 'string') return normalizeText(value);
  if (Array.isArray(value)) return value.map((item) => normalizeJson(item));
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([name, item]) => NEWER_EMPTY_VALUES[name] !== item || !isStockOld());
  const isOnlyOurs = (name: string, item: unknown): boolean =>
    name === 'com.swarmkit.keep-images' || (key === 'Engine' && name === 'Labels' && areAbilities(item));
  const compared = entries.filter(([name, item]) => !isOnlyOurs(name, item));
  return Object.fromEntries(compared.map(([name, item]) => [name, normalizeJson(item, name)]));
}

/** Only our nodes announce abilities. */
function areAbilities(labels: unknown): boolean {
  return Object.keys(labels ?? {}).every((label) => label.startsWith('com.swarmkit.can.'));
}
