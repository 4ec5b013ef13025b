import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

import { Code, SwarmError } from '../../base/index.js';
import type { Router } from '../../engine-api/index.js';
import type { DockerResult, RunOptions } from '../../features/compose/client/docker-command.js';
import { HttpServer } from '../http/http-server.js';
import { endWithDescendants } from './end-with-descendants.js';

/** Settings that would lead the docker command to another engine. */
const OTHER_ENGINE = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH|API_VERSION)$/;

/** Most of what the docker command may say. */
const ERROR_CHARACTERS_MAX = 2 ** 16;

/** Runs the docker command against an Engine API in this process. */
export type RunDocker = (
  engine: Pick<Router, 'handle'>,
  args: readonly string[],
  signal: AbortSignal,
  input?: string,
) => Promise<{ readonly code: number; readonly err: string }>;

/** Serves the API on a socket that only this user can reach, as long as the docker command runs. */
export const runDocker: RunDocker = async (engine, args, signal, input) => {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !OTHER_ENGINE.test(name)));
  // Created with mode 0700.
  const directory = await mkdtemp(join(tmpdir(), 'swarmctl-'));
  const path = join(directory, 'docker.sock');
  try {
    const server = await HttpServer.listen({ kind: 'unix', path }, engine);
    try {
      return await spawnDocker(['--host', `unix://${path}`, ...args], { env, input }, signal);
    } finally {
      await server.close();
    }
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
};

/** Without `input` the command has our standard input, from which a compose file may come. */
export function spawnDocker(
  args: readonly string[],
  { env, input, isShown = false, mask }: RunOptions & { readonly env: NodeJS.ProcessEnv },
  signal: AbortSignal,
): Promise<DockerResult> {
  return new Promise((resolve, reject) => {
    const output = isShown && mask === undefined ? process.stderr.fd : 'pipe';
    signal.throwIfAborted();
    const child = spawn('docker', args, { env, stdio: [input === undefined ? 'inherit' : 'pipe', output, output] });
    const interrupt = (): void => {
      endWithDescendants(child);
      reject(signal.reason as Error);
    };
    signal.addEventListener('abort', interrupt);
    let out = '';
    let err = '';
    if (isShown && mask !== undefined) {
      for (const stream of [child.stdout, child.stderr])
        if (stream) createInterface(stream).on('line', (line) => process.stderr.write(`${mask(line)}\n`));
    } else {
      child.stdout?.setEncoding('utf8').on('data', (text: string) => {
        out += text;
      });
      child.stderr?.setEncoding('utf8').on('data', (text: string) => {
        err = (err + text).slice(-ERROR_CHARACTERS_MAX);
      });
    }
    // A command that fails early does not read its input.
    child.stdin?.on('error', () => undefined).end(input);
    child.on('error', (error) => reject(startError(error)));
    child.on('close', (code) => {
      signal.removeEventListener('abort', interrupt);
      resolve({ code: code ?? 1, out, err });
    });
  });
}

function startError(error: Error): Error {
  if (!('code' in error) || error.code !== 'ENOENT') return error;
  const text = 'there is no docker command, which reads compose files: install it, such as from the package docker-cli';
  return new SwarmError(Code.FAILED_PRECONDITION, text, { cause: error });
}
