import { spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { oneLine } from './render/text.js';

/** Most of what the docker command may say about a connection. */
const ERROR_CHARACTERS_MAX = 2_000;

/** Settings that would lead the docker command to another engine. */
const OTHER_ENGINE = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH)$/;

export type Environment = Readonly<Record<string, string | undefined>>;

/** Variables with which the docker command and its plugins use this context. Only `default` heeds `DOCKER_HOST`. */
export function withContext(environment: Environment, context: string): Environment {
  return { ...(context === 'default' ? environment : withoutEngine(environment)), DOCKER_CONTEXT: context };
}

/** Variables with which the docker command uses the usual socket of this machine. */
export function withoutEngine(environment: Environment): Environment {
  const others = Object.entries(environment).filter(([name]) => !OTHER_ENGINE.test(name));
  return { ...Object.fromEntries(others), DOCKER_CONTEXT: 'default' };
}

/**
 * A socket, open only to this user, that leads to the engine which the docker command uses with these variables. Each
 * connection runs `docker system dial-stdio`, so docker deals with contexts, ssh and TLS.
 */
export class DockerRelay implements Disposable {
  readonly path: string;
  /** What the docker command said when it last failed. */
  problem: string | undefined;
  readonly #server: Server;
  readonly #connections = new Map<Socket, ChildProcess>();
  readonly #remove: () => void;

  constructor(environment: Environment) {
    // Created with mode 0700.
    const directory = mkdtempSync(join(tmpdir(), 'swarmctl-'));
    this.#remove = () => rmSync(directory, { recursive: true, force: true });
    process.on('exit', this.#remove);
    this.path = join(directory, 'docker.sock');
    this.#server = createServer({ allowHalfOpen: true }, (socket) => this.#relay(socket, environment));
    this.#server.on('error', (error) => (this.problem = error.message)).listen(this.path);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#connections.keys()) socket.destroy();
    process.off('exit', this.#remove);
    this.#remove();
  }

  #relay(socket: Socket, env: Environment): void {
    // In a process group of its own, so that a command can still clean up after Ctrl-C.
    const child = spawn('docker', ['system', 'dial-stdio'], { env, detached: true });
    this.#connections.set(socket, child);
    let said = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (said = (said + text).slice(-ERROR_CHARACTERS_MAX)));
    child.on('error', (error: NodeJS.ErrnoException) => {
      said = error.code === 'ENOENT' ? 'there is no docker command: install it, such as docker-cli' : error.message;
    });
    child.stdin.on('error', () => undefined);
    socket.pipe(child.stdin);
    // The connection ends after the command, so that its reason is known by then.
    child.stdout.pipe(socket, { end: false });
    child.on('close', (code) => {
      if (code !== 0 && !socket.destroyed) this.problem = oneLine(said.trim());
      socket.end(() => socket.destroy());
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#connections.delete(socket);
      stop(child);
    });
  }
}

/** Also stops the ssh that docker has started. */
function stop({ pid, exitCode, signalCode, stdout, stderr }: ChildProcess): void {
  stdout?.destroy();
  stderr?.destroy();
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // It has ended meanwhile.
  }
}
