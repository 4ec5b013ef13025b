import { isAbsolute, resolve } from 'node:path';
import { engineArchitecture, USER_PATH, type ToldUser } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import type { ImageSource } from '../../images/client/image-source.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { isSamePlace } from '../model/project-disk.js';
import type { ComposeDeps, Toolchain } from './deps.js';
import { withContext, withoutEngine, type DockerCommand, type EngineAccess } from './docker-command.js';
import { checkDocker, checkEngine } from './environment-checks.js';

/** Maps the architectures that engines report to BuildKit's names for them. */
const PLATFORMS: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64', armv7l: 'arm/v7' };

const NO_ENGINE = 'no Docker Engine answers on this machine, so it has no images';

/**
 * Checks the docker command, and connects to the engine that builds. The command either runs on a manager, or reaches a
 * manager through a docker context.
 */
export async function openToolchain(given: ComposeDeps): Promise<Toolchain & Disposable> {
  const { manager, machine } = given;
  using opened = new DisposableStack();
  const docker = opened.use(await machine.openDocker());
  const deps = { ...given, machine: inShellsFolder(machine, docker) };
  const toolchain = await (manager.context === undefined
    ? onManager(deps, docker, opened)
    : throughContext(deps, docker, manager.context, opened));
  const kept = opened.move();
  return { ...toolchain, [Symbol.dispose]: () => kept.dispose() };
}

/**
 * Makes relative paths start at the shell's `PWD`, as Compose does. That path keeps the symbolic links through which the
 * shell has reached the folder, and the working directory of a process does not. If the two differed, the paths that
 * Compose prints would seem to be outside the project.
 */
function inShellsFolder(machine: ComposeDeps['machine'], docker: DockerCommand): ComposeDeps['machine'] {
  const { files, environment } = machine;
  const { PWD = '' } = environment;
  if (!isAbsolute(PWD) || !isSamePlace(docker, PWD, files.absolute('.'))) return machine;
  return { ...machine, files: { random: files.random, absolute: (path) => resolve(PWD, path) } };
}

async function onManager(deps: ComposeDeps, docker: DockerCommand, opened: DisposableStack): Promise<Toolchain> {
  const address = await checkDocker(deps, docker);
  checkEngine(deps, address);
  return { ...deps, docker, engine: opened.use(deps.machine.openEngine(address)), address, isAdmin: true };
}

/**
 * Opens the toolchain for a docker context. An admin builds on the manager's engine. Other users build on their own
 * machine, for the manager's architecture.
 */
async function throughContext(
  deps: ComposeDeps,
  docker: DockerCommand,
  context: string,
  opened: DisposableStack,
): Promise<Toolchain> {
  const { connection, machine } = deps;
  const { signal } = connection;
  const { environment } = machine;
  const inspect = ['context', 'inspect', '--format={{.Endpoints.docker.Host}}', '--', context];
  // Logging in to the manager takes longest, so it starts first. If the context is broken, the login's error is also
  // the clearest.
  const login = Promise.all([connection.health.check({}, connection.call), tunnelsEngine(connection)]);
  login.catch(() => undefined);
  const [usual, inspected] = await Promise.all([checkDocker(deps, docker), docker.run(inspect, {}, signal)]);
  const [, canTunnel] = await login;
  const address = inspected.out.trim();
  const tunnelled =
    canTunnel && address.startsWith('ssh://') ? docker.carry?.(connection, environment, context) : undefined;
  const manager = opened.use(tunnelled ?? docker.reach(withContext(environment, context)));
  const { Role } = tunnelled
    ? { Role: 'admin' }
    : await manager.engine.json<ToldUser>({ method: 'GET', path: USER_PATH }, signal);
  if (Role === 'admin') return { ...deps, docker: manager.docker, engine: manager.engine, address, isAdmin: true };
  const variables = usual === address ? withoutEngine(environment) : environment;
  const own = opened.use(docker.reach(variables));
  const [swarmArchitecture, localArchitecture] = await Promise.all([
    architectureOf(manager, signal),
    architectureOf(own, signal),
  ]);
  // The manager's platform becomes the default for builds. Otherwise a laptop with another processor would build images
  // that no node can run.
  const platform =
    swarmArchitecture && localArchitecture && swarmArchitecture !== localArchitecture
      ? `linux/${PLATFORMS[swarmArchitecture] ?? swarmArchitecture}`
      : undefined;
  const builder = platform ? opened.use(docker.reach({ ...variables, DOCKER_DEFAULT_PLATFORM: platform })) : own;
  const engineFor = (path: string): ImageSource => (path.startsWith('/images/') ? own : manager).engine;
  const engine: ImageSource = {
    json: async (request, inner) => {
      const asked = engineFor(request.path);
      if (asked === own.engine && localArchitecture === undefined) throw new SwarmError(Code.NOT_FOUND, NO_ENGINE);
      return asked.json(request, inner);
    },
    stream: (request, inner) => engineFor(request.path).stream(request, inner),
    [Symbol.dispose]: () => undefined,
  };
  return { ...deps, docker: builder.docker, engine, address, isAdmin: false };
}

/**
 * Whether the manager can tunnel its Engine API through this connection. No manager does that for a user
 * who logs in with a certificate.
 */
async function tunnelsEngine({ engineConnections, call }: Connection): Promise<boolean> {
  const attempt = async (): Promise<true> => {
    for await (const _ of engineConnections.connect(ReadableStream.from([]), call));
    return true;
  };
  return (await attempt().catch(unlessUnknown)) ?? false;
}

/**
 * The architecture of an engine. Undefined if the engine does not answer, which is no error, because a project without
 * builds needs no local engine.
 */
function architectureOf({ engine }: EngineAccess, signal: AbortSignal): Promise<string | undefined> {
  return engine.json<{ readonly Architecture: string }>({ method: 'GET', path: '/info' }, signal).then(
    ({ Architecture }) => engineArchitecture(Architecture),
    () => undefined,
  );
}
