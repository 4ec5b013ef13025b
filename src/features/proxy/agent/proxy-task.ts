import type { Controller } from '../../../agent/exec/index.js';
import type { Worker } from '../../../agent/worker.js';
import { create, TaskExecSchema, TaskState, taskState } from '../../../api/index.js';
import { AsyncQueue, within, type Clock } from '../../../base/index.js';
import type { TunnelPart } from '../../../rpc/index.js';
import { isProxyTask } from '../../../specs/labels.js';

/**
 * The timeout of a command in the proxy's container. It is long because the engine cannot cancel an exec: with a short
 * timeout, commands would pile up on a slow node until health checks fail.
 */
const COMMAND_TIMEOUT_MS = 120_000;

const VERSION_LINES = new WeakMap<Controller, readonly string[]>();

/** The controller of a running task of the proxy on this node. */
export function runningProxy(worker: Pick<Worker, 'tasks'>): Controller | undefined {
  return [...worker.tasks()].findLast(({ task }) => isProxyTask(task.spec) && taskState(task) === TaskState.RUNNING)
    ?.controller;
}

/** Runs a command in the proxy's container, and returns the lines of its output. */
export function askProxy(
  proxy: Controller,
  command: string[],
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return within(clock, COMMAND_TIMEOUT_MS, signal, (inner) => outputOf(proxy, command, inner));
}

/** Traefik's version, such as 3.7.1. Each task is asked only once. */
export async function traefikVersionOf(proxy: Controller, clock: Clock, signal: AbortSignal): Promise<string> {
  const lines = VERSION_LINES.get(proxy) ?? (await askProxy(proxy, ['traefik', 'version'], clock, signal));
  VERSION_LINES.set(proxy, lines);
  return /^Version:\s+([\w.+-]{1,64})/m.exec(lines.join('\n'))?.[1] ?? '';
}

async function outputOf(proxy: Controller, command: string[], signal: AbortSignal): Promise<readonly string[]> {
  const input = new AsyncQueue<TunnelPart>(1);
  const action = { case: 'exec', value: create(TaskExecSchema, { command }) } as const;
  let output = '';
  try {
    for await (const part of proxy.access?.(action, input.iterate(signal), signal) ?? []) {
      if (part.case === 'data') output += new TextDecoder().decode(part.value);
    }
  } finally {
    input.close();
  }
  return output.split('\n').filter(Boolean);
}
