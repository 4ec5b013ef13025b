import { access } from 'node:fs/promises';

import { TemporaryError, type FetchWatcher } from '../../../agent/exec/index.js';
import type { Clock, Logger } from '../../../base/index.js';
import { Code, OneAtATime, SwarmError, errorText, isSwarmError, within } from '../../../base/index.js';
import {
  jsonMessages,
  type ContainerInspect,
  type DockerClient,
  type EngineInfo,
  type EngineRequest,
} from '../../../platform/docker-client/index.js';
import { ATTACHMENT_EVENTS, CHANGE_EVENTS, EventHub, NETWORK_EVENTS, PLUGIN_EVENTS, TASK_EVENTS } from './event-hub.js';
import { RefusedLogins } from '../images/refused-logins.js';
import { ContainerEnds } from './signals.js';
import { StalledPulls, type PullMessage } from '../images/stalled-pulls.js';

/**
 * Prefixes under which this process may find the engine's files. The second works in a container that shares the host's
 * PID namespace.
 */
const ROOTS = ['', '/proc/1/root'];

/** The first API version at which `/info` names the firewall backend. Source: Docker Engine. */
const INFO_VERSION = '1.49';

/** Timeout for a container's last events. The engine waits for more if its clock was set back. */
const LAST_EVENTS_MS = 20_000;

/** The engine, shared by the controllers of one executor. */
export class Engine {
  /** Events of task containers, by container name. */
  readonly events: EventHub;
  readonly #ends = new ContainerEnds();
  /** Events of plugins, by plugin id. */
  readonly pluginEvents: EventHub;
  /** Events of containers without a service, by attachment and by container id. */
  readonly attachmentEvents: EventHub;
  /** Events of networks, by name. */
  readonly networkEvents: EventHub;
  /** Events that outdate cached answers: `daemon` and `container`. */
  readonly changeEvents: EventHub;

  readonly stalledPulls: StalledPulls;
  readonly refusedLogins: RefusedLogins;

  /** Tasks that share a folder fill it one after the other. */
  readonly folderTurns = new OneAtATime();

  /** The engine's data directory. `/` until the engine has reported it. */
  dataDir = '/';

  #architecture: string | undefined;

  aroundPull: FetchWatcher = (_name, pull) => pull();

  constructor(
    readonly client: DockerClient,
    readonly runtimeDir: string,
    /** Whether the user has set the directory. */
    readonly runtimeDirChosen: boolean,
    readonly clock: Clock,
    readonly log: Logger,
  ) {
    this.stalledPulls = new StalledPulls(clock);
    this.refusedLogins = new RefusedLogins(clock);
    this.events = new EventHub(client, clock, log, TASK_EVENTS, this.#ends);
    this.pluginEvents = new EventHub(client, clock, log, PLUGIN_EVENTS);
    this.attachmentEvents = new EventHub(client, clock, log, ATTACHMENT_EVENTS);
    this.networkEvents = new EventHub(client, clock, log, NETWORK_EVENTS);
    this.changeEvents = new EventHub(client, clock, log, CHANGE_EVENTS);
  }

  /** Whether the engine sees this machine's files under the same paths. */
  get sharedFiles(): boolean {
    return this.client.address.kind === 'unix';
  }

  /** Where this process finds a path of the engine. Undefined if it is absent or out of reach, but not if it is damaged. */
  async localPath(path: string): Promise<string | undefined> {
    for (const root of this.sharedFiles ? ROOTS : []) {
      const code = await access(root + path).catch((error: NodeJS.ErrnoException) => error.code);
      if (code !== 'ENOENT' && code !== 'EACCES' && code !== 'EPERM') return root + path;
    }
    return undefined;
  }

  /** Whether a path of the engine is absent, and not only out of reach. Root sees all if it sees the engine's directory. */
  async lacks(path: string): Promise<boolean> {
    if (process.getuid?.() !== 0 || (await this.localPath(path)) !== undefined) return false;
    return (await this.localPath(this.dataDir)) !== undefined;
  }

  /** Calls the engine. An unreachable engine is a temporary failure. */
  async call<T = void>(request: EngineRequest, signal: AbortSignal): Promise<T> {
    try {
      return await this.client.json<T>(request, signal);
    } catch (error) {
      if (isSwarmError(error, Code.UNAVAILABLE)) throw new TemporaryError(error.message, error);
      throw error;
    }
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    const info = await this.call<EngineInfo>({ method: 'GET', path: '/info', version: INFO_VERSION }, signal);
    this.dataDir = info.DockerRootDir ?? this.dataDir;
    this.#architecture = info.Architecture;
    return info;
  }

  /** The engine's processor, such as `x86_64`. */
  async architecture(signal: AbortSignal): Promise<string> {
    return this.#architecture ?? (await this.info(signal)).Architecture ?? '';
  }

  /** Makes a call that reports its progress, and returns its lines of text. Throws if the engine reports an error. */
  async progress(
    request: EngineRequest,
    signal: AbortSignal,
    onMessage?: (message: PullMessage) => void,
  ): Promise<readonly string[]> {
    try {
      const lines: string[] = [];
      const messages = jsonMessages<PullMessage & { readonly error?: string; readonly stream?: string }>(
        this.client.stream(request, signal),
      );
      for await (const message of messages) {
        const { error, stream } = message;
        if (error !== undefined) throw new SwarmError(Code.UNKNOWN, error);
        if (stream !== undefined) lines.push(stream.trim());
        onMessage?.(message);
      }
      return lines;
    } catch (error) {
      const isAway = isSwarmError(error, Code.UNAVAILABLE) && error.details['status'] === undefined;
      throw isAway ? new TemporaryError(error.message, error) : error;
    }
  }

  /** Like {@link call}, but ignores NotFound. Returns whether the object existed. */
  async callIfPresent(request: EngineRequest, signal: AbortSignal): Promise<boolean> {
    try {
      await this.call(request, signal);
      return true;
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return false;
      throw error;
    }
  }

  /** Like {@link call}, but returns undefined for NotFound. */
  async find<T>(path: string, signal: AbortSignal): Promise<T | undefined> {
    try {
      return await this.call<T>({ method: 'GET', path }, signal);
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
      throw error;
    }
  }

  /** Containers or networks (by their API path) with a label, given as `key` or `key=value`. */
  labelled<T>(path: string, label: string, signal: AbortSignal): Promise<readonly T[]> {
    const query = { all: true, filters: JSON.stringify({ label: [label] }) };
    return this.call<readonly T[]>({ method: 'GET', path, query }, signal);
  }

  connect(network: string, container: string, endpoint: object, signal: AbortSignal): Promise<void> {
    const path = `${networkPath(network)}/connect`;
    return this.call({ method: 'POST', path, body: { Container: container, EndpointConfig: endpoint } }, signal);
  }

  /** Disconnects a container from a network, even if it does not run. */
  async disconnect(network: string, container: string, signal: AbortSignal): Promise<void> {
    const path = `${networkPath(network)}/disconnect`;
    await this.callIfPresent({ method: 'POST', path, body: { Container: container, Force: true } }, signal);
  }

  /** Throws NotFound when there is no such container. */
  inspect(name: string, signal: AbortSignal): Promise<ContainerInspect> {
    return this.call<ContainerInspect>({ method: 'GET', path: `${containerPath(name)}/json` }, signal);
  }

  /**
   * Whether an ended container is known to have exited by itself.
   * @throws TemporaryError if the engine cannot be asked now.
   */
  async hasEndedByItself(container: ContainerInspect, signal: AbortSignal): Promise<boolean> {
    try {
      return await within(this.clock, LAST_EVENTS_MS, signal, (limited) =>
        this.#ends.isByItself(this.client, container, limited),
      );
    } catch (error) {
      throw new TemporaryError(`cannot read how the container ended: ${errorText(error)}`, error);
    }
  }

  close(): void {
    this.events.close();
    this.pluginEvents.close();
    this.attachmentEvents.close();
    this.networkEvents.close();
    this.changeEvents.close();
    this.client.close();
  }
}

/** The API path of a container. */
export function containerPath(name: string): string {
  return `/containers/${encodeURIComponent(name)}`;
}

export function networkPath(name: string): string {
  return `/networks/${encodeURIComponent(name)}`;
}
