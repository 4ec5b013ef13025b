import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, onTestFinished } from 'vitest';

import { isRunnable, LogStream } from '../../../src/api/index.js';
import { canceled } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import type { ContainerState } from '../../../src/executors/docker/logs/log-reads.js';
import { logFile } from '../../../src/platform/log-store/log-file.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, PRESENT, type SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { PrintedLog, type Driver } from './printed-log.js';

export const SHOP = 'com.docker.stack.namespace=shop';

export const textsOf = (out: string): string => out.replace(/.*❯ /g, '').trim().replaceAll('\n', ' ');

interface Setup {
  readonly workerStores?: boolean;
  readonly driver?: Driver;
  readonly managers?: number;
}

/** `shop_web` runs on a worker, and `shop_db` on the manager. */
export async function begin({ workerStores = true, driver = 'json-file', managers = 1 }: Setup = {}) {
  const directory = mkdtempSync(`${tmpdir()}/stored-logs-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const cluster = new SimCluster({ seed: 1 });
  const [disk, printed] = [{ hasSpace: true }, new Map<string, PrintedLog>()];
  const logOf = (id: string): PrintedLog => {
    const known = printed.get(id) ?? Object.assign(new PrintedLog(cluster.clock), { driver });
    printed.set(id, known);
    return known;
  };
  const add = async (name: string, stores: boolean, start: () => SimMachine) => {
    const store = logFile(`${directory}/${name}`, cluster.clock, () => disk.hasSpace);
    onTestFinished(() => store.close());
    cluster.program = (options, deps) => PRESENT(options, { ...deps, ...(stores && { openLogs: () => store }) });
    const machine = start();
    const { intercept } = machine.executor;
    machine.executor.intercept = (controller) => {
      intercept?.(controller);
      const { clock } = machine.life ?? cluster;
      const { id } = controller.task;
      const state = (): ContainerState => {
        const container = machine.executor.container(id);
        if (container === undefined) return 'removed';
        return container.state === 'exited' ? 'stopped' : 'running';
      };
      controller.logs = logOf(id).reader(clock, state);
    };
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    return { machine, store };
  };
  await add('manager', true, () => cluster.addManager());
  for (let count = 1; count < managers; count++) await add(`manager${count}`, true, () => cluster.addPeerManager());
  const { machine: worker, store } = await add('worker', workerStores, () => cluster.addWorker());
  const start = (command: string, at = cluster.manager) => {
    const shell = Object.assign(new TestWorld(), { clock: cluster.clock });
    shell.terminal.input = 'data';
    shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
    return { ended: shell.run(command), interrupt: () => shell.interrupt.abort(canceled('swarmctl')) };
  };
  const run = (command: string) => cluster.wait(start(command).ended, 120_000);
  const ok = async (command: string) => {
    const result = await run(command);
    expect(result.code, result.err).toBe(0);
    await cluster.step(1_000);
    return { ...result, out: textsOf(result.out) };
  };
  const create = (name: string, flags: string) =>
    ok(`service create --name shop_${name} --image a --label ${SHOP} ${flags} --detach`);
  await create('web', '--constraint node.role==worker');
  await create('db', '--constraint node.role==manager');
  const log = (name: string): PrintedLog => {
    const tasks = cluster.store.view((tx) => tx.find('task', by.all())).filter(isRunnable);
    return logOf(
      tasks.find((task) => task.serviceAnnotations?.name.startsWith(`shop_${name}`))?.id ?? expect.unreachable(),
    );
  };
  const print = async (name: string, ...texts: string[]): Promise<void> => {
    for (const text of texts) log(name).print(text, text.startsWith('e') ? LogStream.STDERR : LogStream.STDOUT);
    await cluster.step(2_000);
  };
  const logs = async (args = '') => (await ok(`stack logs shop ${args}`)).out;
  const now = () => new Date(cluster.clock.nowMs() - 1).toISOString();
  return { cluster, worker, store, directory, disk, start, run, ok, create, log, print, logs, now };
}
