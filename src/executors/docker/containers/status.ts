import {
  ExitError,
  HEALTH_DEFAULTS,
  outOfMemoryExit,
  unexplainedExit,
  unhealthyExit,
} from '../../../agent/exec/index.js';
import {
  create,
  ContainerStatusSchema,
  PortConfigSchema,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  PortStatusSchema,
} from '../../../api/index.js';
import type { ContainerStatus, FailedProbe, PortConfig, PortStatus, Task } from '../../../api/index.js';
import type { ContainerInspect, PortMap } from '../../../platform/docker-client/index.js';

const PROTOCOLS: ReadonlyMap<string, PortConfig_Protocol> = new Map([
  ['tcp', PortConfig_Protocol.TCP],
  ['udp', PortConfig_Protocol.UDP],
  ['sctp', PortConfig_Protocol.SCTP],
]);

/** The container's part of a task status. */
export function containerStatusOf({ Id, State }: ContainerInspect): ContainerStatus {
  return create(ContainerStatusSchema, { containerId: Id, pid: State.Pid, exitCode: State.ExitCode });
}

/**
 * Why an ended container has failed; undefined if it has not.
 * @param unhealthy the container as it was when its health check made the agent stop it.
 */
export function failureOf(
  task: Task,
  { State }: ContainerInspect,
  unhealthy: ContainerInspect | undefined,
): ExitError | undefined {
  if (unhealthy !== undefined) return unhealthyExit(State.ExitCode, lastProbeOf(unhealthy));
  if (State.ExitCode === 0) return undefined;
  if (State.OOMKilled === true) return outOfMemoryExit(State.ExitCode, task);
  return State.Error ? new ExitError(State.ExitCode, State.Error) : unexplainedExit(State.ExitCode, task);
}

export function lastProbeOf({ State, Config }: ContainerInspect): FailedProbe | undefined {
  const last = State.Health?.Log?.at(-1);
  const test = Config.Healthcheck?.Test ?? [];
  return last && { test, exitCode: last.ExitCode < 0 ? undefined : last.ExitCode, output: last.Output };
}

/** The ports bound on the host, sorted. A port that is bound for both address families appears once. */
export function portStatusOf({ NetworkSettings, HostConfig }: ContainerInspect): PortStatus {
  return create(PortStatusSchema, { ports: boundPorts(NetworkSettings?.Ports ?? {}, HostConfig?.PortBindings ?? {}) });
}

function boundPorts(ports: PortMap, requested: PortMap): PortConfig[] {
  const bound = new Map<string, PortConfig>();
  for (const [key, bindings] of Object.entries(ports)) {
    const [target = '', protocolName = ''] = key.split('/');
    const protocol = PROTOCOLS.get(protocolName);
    const isPrivate = requested[key]?.every(({ HostIp = '' }) => !['', '0.0.0.0'].includes(HostIp)) ?? false;
    for (const { HostIp = '', HostPort } of protocol === undefined ? [] : (bindings ?? [])) {
      const port = {
        name: isPrivate ? HostIp : '',
        protocol: protocol ?? PortConfig_Protocol.TCP,
        targetPort: Number(target),
        publishedPort: Number(HostPort),
      };
      bound.set(
        `${key} ${port.name} ${HostPort}`,
        create(PortConfigSchema, { ...port, publishMode: PortConfig_PublishMode.HOST }),
      );
    }
  }
  return [...bound.values()].sort(
    (a, b) => a.targetPort - b.targetPort || a.protocol - b.protocol || a.publishedPort - b.publishedPort,
  );
}

/**
 * The engine calls a container unhealthy from a pause until a probe succeeds, and has no event if the probes fail
 * instead. Its health is `unknown` in that time.
 */
export function healthOf({
  State: { Health },
  Config,
}: ContainerInspect): 'none' | 'starting' | 'healthy' | 'unhealthy' | 'unknown' {
  const { Status = 'none', FailingStreak = Infinity } = Health ?? {};
  const retries = Config.Healthcheck?.Retries || HEALTH_DEFAULTS.retries;
  return Status === 'unhealthy' && FailingStreak < retries ? 'unknown' : Status;
}

/** Under other runtimes, such as gVisor, this kernel does not have a container's sockets and unwritten data. */
export const PLAIN_RUNTIME = /runc|crun|nvidia/;

export function hasEnded(status: ContainerInspect['State']['Status']): boolean {
  return status === 'exited' || status === 'dead' || status === 'removing';
}
