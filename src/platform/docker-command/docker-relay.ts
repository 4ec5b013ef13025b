import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { oneLine } from '../../base/index.js';
import type { Environment } from '../../features/compose/client/docker-command.js';
import { sshArguments, sshTargetOf, type SshTarget } from '../../features/machines/client/ssh-target.js';

/** Most of what the docker command may say about a connection. */
const ERROR_CHARACTERS_MAX = 2_000;

const DIAL = ['docker', 'system', 'dial-stdio'];

/** The machine of a context that uses ssh. Undefined for any other. */
export function contextTarget(environment: Environment, signal: AbortSignal): Promise<SshTarget | undefined> {
  const inspect = ['context', 'inspect', '--format={{.Endpoints.docker.Host}}'];
  return new Promise((resolve) => {
    execFile('docker', inspect, { env: environment, signal }, (_error, out) =>
      resolve(out.startsWith('ssh://') ? sshTargetOf(out.trim()) : undefined),
    );
  });
}

/** The command that connects to the engine of a context. With ssh, docker would log in twice: first only to greet it. */
export function dialCommand(target: SshTarget | undefined, options: readonly string[] = []): readonly string[] {
  if (target === undefined) return DIAL;
  // Docker gives the same timeout.
  const all = ['ConnectTimeout=30', 'RemoteCommand=none', ...options].flatMap((option) => ['-o', option]);
  return ['ssh', ...all, '-T', ...sshArguments(target), ...DIAL];
}

/** A socket that is open only to this user, and leaves no file behind. */
export class PrivateSocket implements Disposable {
  readonly path: string;
  readonly #server: Server;
  readonly #connections = new Set<Socket>();
  readonly #remove: () => void;

  constructor(serve: (socket: Socket) => void, onError: (error: Error) => void = () => undefined) {
    // Created with mode 0700.
    const directory = mkdtempSync(join(tmpdir(), 'swarmctl-'));
    this.#remove = () => rmSync(directory, { recursive: true, force: true });
    process.on('exit', this.#remove);
    this.path = join(directory, 'docker.sock');
    this.#server = createServer({ allowHalfOpen: true }, (socket) => {
      this.#connections.add(socket);
      serve(socket.on('error', () => undefined).on('close', () => this.#connections.delete(socket)));
    });
    this.#server.on('error', onError).listen(this.path);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#connections) socket.destroy();
    process.off('exit', this.#remove);
    this.#remove();
  }
}

/**
 * A socket that goes to the engine which the docker command uses with these variables. Each connection runs
 * `docker system dial-stdio`, so docker deals with contexts, ssh and TLS.
 */
export class DockerRelay implements Disposable {
  readonly path: string;
  /** What the docker command said when it last failed. */
  problem: string | undefined;
  readonly #socket: PrivateSocket;

  constructor(
    environment: Environment,
    private readonly command: readonly string[] = DIAL,
  ) {
    this.#socket = new PrivateSocket(
      (socket) => this.#relay(socket, environment),
      (error) => (this.problem = error.message),
    );
    this.path = this.#socket.path;
  }

  [Symbol.dispose](): void {
    this.#socket[Symbol.dispose]();
  }

  #relay(socket: Socket, env: Environment): void {
    // In a process group of its own, so that a command can still clean up after Ctrl-C.
    const [program = '', ...args] = this.command;
    const child = spawn(program, args, { env, detached: true });
    let said = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (said = (said + text).slice(-ERROR_CHARACTERS_MAX)));
    child.on('error', (error: NodeJS.ErrnoException) => {
      const remedy = `install it, such as ${program === 'ssh' ? 'OpenSSH' : 'docker-cli'}`;
      said = error.code === 'ENOENT' ? `there is no ${program} command: ${remedy}` : error.message;
    });
    child.stdin.on('error', () => undefined);
    socket.pipe(child.stdin);
    // The connection ends after the command, so that its reason is known by then.
    child.stdout.pipe(socket, { end: false });
    child.on('close', (code) => {
      if (code !== 0 && !socket.destroyed) this.problem = oneLine(said.trim());
      socket.end(() => socket.destroy());
    });
    socket.on('close', () => stop(child));
  }
}

/** Also stops the ssh that docker has started. */
function stop({ spawnfile, pid, exitCode, signalCode, stdout, stderr }: ChildProcess): void {
  stdout?.destroy();
  stderr?.destroy();
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  try {
    // An ssh that is the user's master has a socket to remove.
    process.kill(-pid, spawnfile === 'ssh' ? 'SIGTERM' : 'SIGKILL');
  } catch {
    // It has ended meanwhile.
  }
}
