import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';

import { executorProblem } from '../agent/custom/index.js';
import { ABILITY_LABEL_PREFIX } from '../api/index.js';
import { isObject, isUnspecifiedHost, splitHostPort } from '../base/index.js';
import { joinTokenIn, parseJoinToken, parseUnlockKey } from '../ca/index.js';
import { ClientError } from '../client/types.js';
import { checkSocketPath } from '../daemon/socket-path.js';
import type { DaemonSettings } from '../daemon/settings.js';
import { NETWORK_PROGRAM } from '../platform/product.js';
import type { NodeOptions } from './types.js';

const DEFAULT_ENGINE = 'unix:///var/run/docker.sock';

/** Whoever listens at a peer's address can test guesses of the secret. */
const SECRET_LENGTH_MIN = 16;

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

type Rule = readonly [allowed: string, isAllowed: (value: unknown) => boolean];

const PATH: Rule = ['a path', (value) => isText(value) && !value.includes('\0') && !value.includes('://')];

const RULES: Readonly<Record<keyof NodeOptions, Rule>> = {
  stateDir: PATH,
  executor: [
    "'process', 'docker', or an object with the functions start, wait and stop",
    (value) => value === 'process' || value === 'docker' || isObject(value),
  ],
  join: ['{ address, token }, as invite() of a manager returns it', isObject],
  peers: ["a list of different addresses, such as ['a.example.org:2377', '10.0.0.2:2377']", arePeers],
  secret: [
    `a random text of at least ${SECRET_LENGTH_MIN} characters, as from openssl rand -hex 16`,
    (value) => isText(value) && value.length >= SECRET_LENGTH_MIN,
  ],
  listen: ['IP:port, such as 0.0.0.0:2377', (value) => isIP(hostIn(value) ?? '') !== 0],
  advertise: ['an IP address or a DNS name that other nodes can reach, with or without a port', isAdvertisable],
  encrypt: ['true or false', (value) => typeof value === 'boolean'],
  hostname: ['a text that is not empty', isText],
  labels: [`an object of texts, whose keys have no "=" and do not begin with ${ABILITY_LABEL_PREFIX}`, areLabels],
  controlSocket: PATH,
  dockerSocket: PATH,
  engineAddr: ['unix:///path or tcp://host:port', (value) => isText(value) && /^(unix:\/\/\/|tcp:\/\/)./.test(value)],
  unlockKey: ['SWMKEY-1-…, as swarmctl cluster unlock-key prints it', (value) => parses(value, parseUnlockKey)],
  forceNewCluster: ['true or false', (value) => typeof value === 'boolean'],
  logger: [
    `an object with the functions ${LOG_LEVELS.join(', ')}`,
    (value) => isObject(value) && LOG_LEVELS.every((level) => typeof value[level] === 'function'),
  ],
  signal: ['an AbortSignal', (value) => value instanceof AbortSignal],
};

/** JavaScript checks no types, and a mistyped `join` would create a second swarm. No error quotes a value: it may be secret. */
export function checkNodeOptions(options: NodeOptions): void {
  const problem = shapeProblem(options) ?? peersProblem(options) ?? combinationProblem(options);
  if (problem !== undefined) throw new ClientError('refused', `startNode: ${problem}`);
  checkSocketPath(controlSocketOf(options), 'controlSocket');
  if (options.dockerSocket !== undefined) checkSocketPath(resolve(options.dockerSocket), 'dockerSocket');
}

export function controlSocketOf({ stateDir, controlSocket = `${stateDir}/swarmd.sock` }: NodeOptions): string {
  return resolve(controlSocket);
}

/** The options as swarmd's flags would give them. */
export function settingsOf({
  stateDir,
  executor = 'process',
  hostname,
  labels,
  engineAddr,
}: NodeOptions): DaemonSettings {
  return {
    stateDir: resolve(stateDir),
    ...(hostname === undefined ? {} : { hostname }),
    executor: typeof executor === 'string' ? executor : 'custom',
    engineAddr: engineAddr ?? DEFAULT_ENGINE,
    label: Object.entries(labels ?? {}).map((pair) => pair.join('=')),
    csiPlugin: [],
    raftTiming: 'auto',
    gossipRelay: 'unless on loopback',
    exec: true,
    overlayNetworks: true,
  };
}

function shapeProblem(given: unknown): string | undefined {
  if (!isObject(given) || given['stateDir'] === undefined)
    return "stateDir is missing: name a directory for the node's state";
  if (typeof given['executor'] === 'function') {
    return 'executor is a function: call it if it makes an executor, or pass it to inProcessExecutor if it runs a task';
  }
  const rules = new Map(Object.entries(RULES));
  for (const [name, value] of Object.entries(given)) {
    const [allowed, isAllowed] = rules.get(name) ?? [];
    if (isAllowed === undefined) return `there is no option ${name}, only ${[...rules.keys()].join(', ')}`;
    if (value !== undefined && !isAllowed(value)) return `${name} must be ${allowed}`;
  }
  const { executor, join } = given;
  if (isObject(join) && !hostIn(join['address'])) return "join.address must be a manager's host:port";
  if (isObject(join) && !parses(join['token'], (text) => parseJoinToken(joinTokenIn(text)))) {
    return 'join.token must be SWMTKN-1-…, as invite() or docker swarm join-token gives it';
  }
  return isObject(executor) ? executorProblem(executor) : undefined;
}

function peersProblem({ peers, secret, join, advertise, listen }: NodeOptions): string | undefined {
  if (peers === undefined) return secret === undefined ? undefined : 'secret is only for peers: list their addresses';
  if (secret === undefined) return 'peers need a secret, the same in each process';
  if (join !== undefined) return 'join and peers exclude each other: peers find their swarm by themselves';
  if (listen !== undefined && splitHostPort(listen).port === 0) return 'listen needs a port above 0 with peers';
  return advertise === undefined || peers.includes(advertise) ? undefined : 'advertise must be one of peers';
}

function combinationProblem(options: NodeOptions): string | undefined {
  const { engineAddr, executor, dockerSocket } = options;
  if (engineAddr !== undefined && executor !== 'docker') return "engineAddr is only for the executor 'docker'";
  if (executor === 'docker' && !existsSync(NETWORK_PROGRAM))
    return "the executor 'docker' starts programs of this package, which a bundle lacks: mark swarmkit-ts as external";
  if (options.encrypt !== undefined && options.join !== undefined)
    return 'encrypt is only for a new swarm: leave it out with join';
  if (dockerSocket === undefined) return undefined;
  if (resolve(dockerSocket) === controlSocketOf(options))
    return 'dockerSocket and controlSocket must be different paths';
  const isEngine = executor === 'docker' && `unix://${resolve(dockerSocket)}` === (engineAddr ?? DEFAULT_ENGINE);
  return isEngine ? 'dockerSocket must not be the socket of the engine itself' : undefined;
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '';
}

function areLabels(value: unknown): boolean {
  const isKey = (key: string): boolean => /^[^=]+$/.test(key) && !key.startsWith(ABILITY_LABEL_PREFIX);
  return isObject(value) && Object.entries(value).every(([key, text]) => isKey(key) && typeof text === 'string');
}

function isAdvertisable(value: unknown): boolean {
  return isText(value) && isHost(hostIn(value) ?? value);
}

function arePeers(value: unknown): boolean {
  const isPeer = (one: unknown): boolean => isText(one) && isHost(hostIn(one) ?? '') && splitHostPort(one).port > 0;
  return Array.isArray(value) && value.length > 0 && value.every(isPeer) && new Set(value).size === value.length;
}

function isHost(text: string): boolean {
  return isIP(text) === 0 ? /^[\w.-]*[a-z][\w.-]*$/i.test(text) : !isUnspecifiedHost(text);
}

/** The host of `host:port`; undefined for anything else. */
function hostIn(value: unknown): string | undefined {
  return isText(value) && parses(value, splitHostPort) ? splitHostPort(value).host : undefined;
}

function parses(value: unknown, parse: (text: string) => unknown): boolean {
  if (!isText(value)) return false;
  try {
    parse(value);
    return true;
  } catch {
    return false;
  }
}
