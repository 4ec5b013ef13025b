import { basename } from 'node:path';

import { Code, errorText, isSwarmError, NEVER, within } from '../../../../base/index.js';
import { runningContainers, type RunningContainer } from './containers.js';
import { engineObstacle, engineStart, mtuWarning, socketObstacle, stopTimeoutWarning } from './engine-settings.js';
import { refused, type Host } from './host.js';
import type { HostState } from './plan.js';
import { dependentsOfDocker, propertiesOf } from './systemd.js';
import { API_SOCKET, ENGINE_SOCKET, UNIT_FILES, type SocketAccess, type Units } from './units.js';

/** How long to wait for the engine to answer. The first request may have to start it. */
const ENGINE_TIMEOUT_MS = 30_000;

/** A machine before it is changed. */
export interface Survey extends HostState {
  readonly containers: readonly RunningContainer[];
}

export function unitsOf(host: Pick<Host, 'read'>): Units {
  return Object.fromEntries(Object.entries(UNIT_FILES).map(([name, path]) => [name, host.read(path)]));
}

/** Inspects the unit files and the socket path, without asking the engine. */
export function surveyFiles(host: Host): Survey {
  const units = unitsOf(host);
  const hasApiSocket = host.kindOf(API_SOCKET) === 'socket';
  return { units, isMoved: units.engineSocket !== undefined, hasApiSocket, dependents: [], containers: [] };
}

/**
 * Inspects the files and asks the engine, because a killed setup leaves files that are not in effect yet.
 * @throws SwarmError if the engine is to run tasks, and is in a swarm.
 */
export async function survey(isDocker: boolean, host: Host): Promise<Survey> {
  const files = surveyFiles(host);
  if (!isDocker && (files.units.socket ?? files.units.engineSocket) === undefined) return files;
  const socket = files.isMoved && host.kindOf(ENGINE_SOCKET) === 'socket' ? ENGINE_SOCKET : API_SOCKET;
  const info = await within(host.clock, ENGINE_TIMEOUT_MS, NEVER, (signal) =>
    host.ask<{ readonly Swarm?: { readonly LocalNodeState?: string } }>(
      socket,
      { method: 'GET', path: '/info' },
      signal,
    ),
  ).catch((error: unknown) => {
    // The setup restarts the engine. One that is only slow may be in a swarm, or have containers to start again.
    if (!isDocker || files.isMoved || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) return undefined;
    throw refused('the Docker Engine of this machine does not answer: try again when "docker info" works');
  });
  const state = info?.Swarm?.LocalNodeState ?? 'inactive';
  if (isDocker && state !== 'inactive' && (socket === ENGINE_SOCKET || !files.isMoved)) {
    throw refused(
      `the Docker Engine of this machine is in a swarm itself (${state}): let it leave with "docker swarm leave", or ` +
        'take its place as docs/operate/from-docker.md says ("Take the place of a Docker manager")',
    );
  }
  return {
    ...files,
    isMoved: socket === ENGINE_SOCKET && info !== undefined,
    dependents: await dependentsOfDocker(host),
    containers: info === undefined ? [] : await runningContainers(socket, host),
  };
}

/** Throws if the engine's socket cannot move. Returns who may use it. */
export async function checkEngine(host: Host): Promise<SocketAccess> {
  const service = await propertiesOf('docker.service', host);
  const socket = await propertiesOf('docker.socket', host);
  const read = (path: string): string | undefined => host.read(path);
  const obstacle = engineObstacle(service, read) ?? socketObstacle(socket, read);
  if (obstacle !== undefined) throw refused(obstacle);
  const filled = [API_SOCKET, ENGINE_SOCKET].find((path) => host.kindOf(path) === 'filled directory');
  if (filled !== undefined)
    throw refused(`${filled} is a directory with files, and must become a socket: move it away`);

  const start = engineStart(service, read);
  const { program, configFile } = start;
  for (const warning of [mtuWarning(start, read), stopTimeoutWarning(start, read)])
    if (warning !== undefined) host.report({ kind: 'setting ignored', warning });
  if (basename(program) === 'dockerd' && read(configFile) !== undefined) {
    await host.run([program, '--validate', '--config-file', configFile], NEVER).catch((error: unknown) => {
      // Engines before 23 lack the flag.
      if (errorText(error).includes('unknown flag')) return;
      throw refused(`the engine would not start again (${errorText(error)}): correct ${configFile}`);
    });
  }
  return {
    user: socket('SocketUser')[0] ?? '',
    group: socket('SocketGroup')[0] ?? '',
    mode: socket('SocketMode')[0] ?? '0660',
  };
}
