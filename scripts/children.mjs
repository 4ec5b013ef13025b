// Child processes that never outlive the script. Ctrl-C first ends each child's process group, then the script.
import { spawn } from 'node:child_process';
import { constants } from 'node:os';

/** Time until a stopping process group is killed. */
const STOP_TIMEOUT_MS = 30_000;

const running = new Set();
const cleanups = [];
let stopping;

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void stopAll(signal));

/** Registers a clean-up for interrupted runs. It runs after the children have ended. */
export function onInterrupt(cleanup) {
  cleanups.push(cleanup);
}

/**
 * Runs a program until it ends. Returns its exit status, or undefined and the error if it could not start. After
 * Ctrl-C, the script waits for programs with `isFinished`, and kills those with `isKilled` at once.
 */
export async function runChild(
  command,
  args,
  { isFinished = false, isKilled = false, stopTimeoutMs = STOP_TIMEOUT_MS, onSpawn, ...options } = {},
) {
  if (stopping !== undefined) await stopping;
  const child = spawn(command, args, { ...options, detached: true });
  const ended = new Promise((resolve) => {
    child.once('error', (error) => resolve({ status: undefined, error }));
    child.once('close', (status) => resolve({ status }));
  });
  const entry = { child, ended, isFinished, isKilled, stopTimeoutMs };
  running.add(entry);
  onSpawn?.(child);
  const result = await ended;
  running.delete(entry);
  // While the script is being stopped, it must not continue.
  return stopping === undefined ? result : new Promise(() => undefined);
}

async function stopAll(signal) {
  if (stopping !== undefined) return;
  stopping = (async () => {
    await Promise.all([...running].map((entry) => stopGroup(entry, signal)));
    for (const cleanup of cleanups) await cleanup();
    process.exit(128 + constants.signals[signal]);
  })();
  await stopping;
}

async function stopGroup({ child, ended, isFinished, isKilled, stopTimeoutMs }, signal) {
  if (isFinished) return ended;
  const kill = (how) => {
    try {
      process.kill(-child.pid, how);
    } catch {
      // The group has already ended.
    }
  };
  kill(isKilled ? 'SIGKILL' : signal);
  const late = setTimeout(kill, stopTimeoutMs, 'SIGKILL');
  await ended;
  clearTimeout(late);
  kill('SIGKILL');
}
