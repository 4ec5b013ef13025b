import type { ContainerConfig, HostConfig, PortBindings } from '../model/index.js';
import type { FakeEndpoint } from './fake-networks.test-helper.js';

/** Go's zero time, which engines send for "never". */
const NEVER = '0001-01-01T00:00:00Z';

export interface FakeContainer {
  readonly id: string;
  name: string;
  readonly config: ContainerConfig;
  hostConfig: HostConfig;
  readonly imageId: string;
  readonly createdMs: number;
  status: 'created' | 'running' | 'paused' | 'exited';
  startedMs: number | undefined;
  finishedMs: number | undefined;
  exitCode: number;
  isOomKilled: boolean;
  health: string | undefined;
  /** By network name. */
  networks: Record<string, FakeEndpoint>;
  ports: PortBindings;
}

/** A container as container lists show it. */
export function summary(container: FakeContainer, names: readonly string[], nowMs: number): Record<string, unknown> {
  const { id, config, hostConfig, imageId, createdMs, status, networks, ports } = container;
  return {
    Id: id,
    Names: names,
    Image: config.Image,
    ImageID: imageId,
    Command: ((config['Cmd'] ?? ['sh']) as readonly string[]).join(' '),
    Created: Math.floor(createdMs / 1000),
    Ports: Object.entries(ports).flatMap(([port, bindings]) => {
      const [PrivatePort, Type] = port.split('/');
      return (bindings ?? []).map(({ HostIp, HostPort }) => ({
        IP: HostIp,
        PrivatePort: Number(PrivatePort),
        PublicPort: Number(HostPort),
        Type,
      }));
    }),
    Labels: config.Labels,
    State: status,
    Status: statusText(container, nowMs),
    HostConfig: { NetworkMode: hostConfig.NetworkMode },
    NetworkSettings: { Networks: networks },
    Mounts: mounts(container),
  };
}

/** A container as `docker inspect` shows it. */
export function details(container: FakeContainer, nowMs: number): Record<string, unknown> {
  const { id, name, config, hostConfig, imageId, createdMs, status, networks, ports } = container;
  const health =
    container.health === undefined ? {} : { Health: { Status: container.health, FailingStreak: 0, Log: [] } };
  return {
    Id: id,
    Created: time(createdMs),
    Path: 'sh',
    Args: [],
    State: {
      Status: status,
      Running: status === 'running' || status === 'paused',
      Paused: status === 'paused',
      Restarting: false,
      OOMKilled: container.isOomKilled,
      Dead: false,
      Pid: status === 'running' ? 1 + (nowMs % 1000) : 0,
      ExitCode: container.exitCode,
      Error: '',
      StartedAt: time(container.startedMs),
      FinishedAt: time(container.finishedMs),
      ...health,
    },
    Image: imageId,
    Name: `/${name}`,
    RestartCount: 0,
    Driver: 'overlay2',
    HostConfig: hostConfig,
    Config: config,
    Mounts: mounts(container),
    NetworkSettings: { Ports: ports, Networks: networks },
  };
}

function time(ms: number | undefined): string {
  return ms === undefined ? NEVER : new Date(ms).toISOString();
}

function statusText({ status, startedMs, finishedMs, exitCode, health }: FakeContainer, nowMs: number): string {
  const since = (ms = 0): string => `${Math.floor((nowMs - ms) / 1000)} seconds`;
  if (status === 'created') return 'Created';
  if (status === 'exited') return `Exited (${exitCode}) ${since(finishedMs)} ago`;
  if (status === 'paused') return `Up ${since(startedMs)} (Paused)`;
  if (health === undefined) return `Up ${since(startedMs)}`;
  return `Up ${since(startedMs)} (${health === 'starting' ? 'health: starting' : health})`;
}

/** The named volumes of `Binds` and `Mounts`, and the anonymous ones of `Volumes`. */
function mounts({ id, config, hostConfig }: FakeContainer): readonly object[] {
  const requested = (hostConfig['Mounts'] ?? []) as readonly { readonly Source: string; readonly Target: string }[];
  const pairs = [
    ...((hostConfig['Binds'] ?? []) as readonly string[]).map((bind) => bind.split(':')),
    ...requested.map(({ Source, Target }) => [Source, Target]),
    ...Object.keys(config['Volumes'] ?? {}).map((target) => [id, target]),
  ];
  return pairs.map(([source = '', Destination, mode]) =>
    source.startsWith('/')
      ? { Type: 'bind', Source: source, Destination, RW: mode !== 'ro' }
      : { Type: 'volume', Name: source, Destination },
  );
}
