// One of the three programs of the benchmarks `leases` and `updates`. It answers each command of its parent.
import { once } from 'node:events';

import type { Invitation } from '../../src/embed/index.js';
import { importLibrary } from './library.js';

export type Command =
  | { readonly kind: 'start'; readonly stateDir: string; readonly join: Invitation | undefined }
  | { readonly kind: 'lead' | 'close' }
  | { readonly kind: 'update'; readonly prefix: string; readonly callers: number; readonly ms: number }
  | { readonly kind: 'use etcd'; readonly url: string; readonly isBlind: boolean };

/** Creates a counter, and returns what raises it. */
type NewCounter = (name: string) => Promise<() => Promise<unknown>>;

let newCounter: NewCounter;
let node: Awaited<ReturnType<typeof embed>>;

process.on('disconnect', () => process.exit());
process.on('message', (command: Command) => void carryOut(command).then((answer) => process.send?.(answer)));

async function carryOut(command: Command): Promise<object> {
  switch (command.kind) {
    case 'start':
      node = await embed(command.stateDir, command.join);
      newCounter = ourCounter;
      return node.invite('manager');
    case 'lead':
      // The answer is that it holds the lease.
      return new Promise((resolve) => {
        const hold = ({ signal }: { signal: AbortSignal }) => {
          resolve({});
          return once(signal, 'abort');
        };
        node.client.lead('bench', hold).catch(() => undefined);
      });
    case 'close':
      await node.close();
      return {};
    case 'use etcd':
      newCounter = await etcdCounters(command.url, command.isBlind);
      return {};
    case 'update':
      return { count: await update(command) };
  }
}

async function embed(stateDir: string, join: Invitation | undefined) {
  const { inProcessExecutor, startNode } = await importLibrary();
  return startNode({ stateDir, join, executor: inProcessExecutor(async () => 0) });
}

async function ourCounter(name: string): ReturnType<NewCounter> {
  const counters = node.client.resources<number>('counter');
  await counters.create({ name, payload: 0 });
  return () => counters.update(name, (spec) => void spec.payload++);
}

/** @param isBlind writes without reading. Otherwise it does what our `update` does: it reads, and writes that version. */
async function etcdCounters(url: string, isBlind: boolean): Promise<NewCounter> {
  const { Etcd3 } = await import('etcd3');
  const etcd = new Etcd3({ hosts: url });
  const raise = async (name: string): Promise<void> => {
    const [old] = (await etcd.get(name).exec()).kvs;
    const put = etcd.put(name).value(Number(old?.value.toString()) + 1);
    // Its `then` is no promise's.
    const { succeeded } = await etcd
      .if(name, 'Mod', '==', old?.mod_revision ?? 0)
      .then(put)
      .commit();
    if (!succeeded) throw new Error(`somebody else has changed ${name}`);
  };
  return async (name) => {
    await etcd.put(name).value(0).exec();
    return isBlind ? () => etcd.put(name).value(1).exec() : () => raise(name);
  };
}

/** Each caller has a counter of its own. Returns the number of acknowledged updates. */
async function update({ prefix, callers, ms }: Extract<Command, { kind: 'update' }>): Promise<number> {
  const raises = await Promise.all(Array.from({ length: callers }, (_, at) => newCounter(`${prefix}-${at}`)));
  const endMs = performance.now() + ms;
  let count = 0;
  await Promise.all(
    raises.map(async (raise) => {
      while (performance.now() < endMs) {
        await raise();
        count++;
      }
    }),
  );
  return count;
}
