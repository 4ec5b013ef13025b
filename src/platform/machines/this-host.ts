import { spawn } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';

import type { Host } from '../../features/machines/client/setup/host.js';
import { SystemClock } from '../clock.js';
import { DockerClient, type EngineRequest } from '../docker-client/index.js';

export function thisHost(report: Host['report'] = () => undefined): Host {
  return {
    clock: new SystemClock(),
    hasSystemd: existsSync('/run/systemd/system'),
    isRoot: process.getuid?.() === 0,
    read,
    kindOf,
    write,
    remove: (path) => rmSync(path, { force: true }),
    run,
    ask,
    report,
  };
}

function read(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}

function kindOf(path: string): ReturnType<Host['kindOf']> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  if (found.isSocket()) return 'socket';
  return found.isDirectory() && readdirSync(path).length > 0 ? 'filled directory' : 'other';
}

/** A file keeps its mode: its owner may have hidden a token in it from others. */
function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  const mode = (lstatSync(path, { throwIfNoEntry: false })?.mode ?? 0o644) & 0o644;
  try {
    writeFileSync(`${path}.new`, text, { mode, flush: true });
    renameSync(`${path}.new`, path);
  } finally {
    rmSync(`${path}.new`, { force: true });
  }
}

function run([program = '', ...args]: readonly string[], signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    // The engine looks for its helpers in PATH, and that of su or cron lacks the folders that systemd gives it.
    const env = { ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:/usr/local/sbin:/usr/sbin:/sbin` };
    // Detached, so that a second Ctrl-C does not end the commands that bring Docker back.
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true, env, signal });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    child.on('error', (error) => reject(signal.aborted ? (signal.reason as Error) : error));
    child.on('close', (code) => {
      if (code === 0) resolve(stdout);
      else reject(new Error(stderr.trim().replaceAll('\n', ' ') || `exit code ${code}`));
    });
  });
}

async function ask<T>(socket: string, request: EngineRequest, signal: AbortSignal): Promise<T> {
  const client = new DockerClient(`unix://${socket}`);
  try {
    return await client.json<T>(request, signal);
  } finally {
    client.close();
  }
}
