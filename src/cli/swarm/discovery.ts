import type { Logger } from '../../base/index.js';
import { openDiscovery, parseDiscoveryUrl, type OpenDiscovery } from '../../classic/discovery/index.js';
import { FatalError, keyValues } from './flags.js';
import type { SwarmWorld } from './world.js';

/** How long ZooKeeper keeps a session without hearing from us. Source: classic Swarm. */
export const SESSION_MS = 10_000;

/** A command's settings for discovery. */
export interface DiscoveryOptions {
  readonly heartbeatMs: number;
  readonly ttlMs?: number;
  readonly sessionMs?: number;
  /** Values of `--discovery-opt`. */
  readonly discoveryOpt?: readonly string[];
}

/** The discovery argument, or else its environment variable. @throws FatalError if neither is given. */
export function discoveryText(
  args: readonly string[],
  environment: SwarmWorld['environment'],
  command: 'list' | 'join' | 'manage',
): string {
  if (args.length > 1) {
    throw new FatalError(
      `only one discovery argument is allowed, and these are ${args.length}: ${args.join(' ')}. See 'swarm ${command} --help'.`,
    );
  }
  const text = args[0] ?? environment['SWARM_DISCOVERY'] ?? '';
  if (text !== '') return text;
  throw new FatalError(`discovery required to ${command} a cluster. See 'swarm ${command} --help'.`);
}

/** Opens the discovery that the text names. @throws FatalError or SwarmError naming what is wrong. */
export function openNamedDiscovery(
  text: string,
  { heartbeatMs, ttlMs = 0, sessionMs = SESSION_MS, discoveryOpt = [] }: DiscoveryOptions,
  world: SwarmWorld,
  log: Logger,
): Promise<OpenDiscovery> {
  const settings = keyValues('--discovery-opt', discoveryOpt);
  const consulToken = world.environment['CONSUL_HTTP_TOKEN'];
  const options = { heartbeatMs, ttlMs, sessionMs, settings, ...(consulToken === undefined ? {} : { consulToken }) };
  return openDiscovery(parseDiscoveryUrl(text), options, { ...world, log });
}

/** The text without its token, because anybody who knows the token can join the cluster. */
export function withoutToken(text: string): string {
  return text.replace(/^(token:\/\/.*\/).*$/, '$1…');
}
