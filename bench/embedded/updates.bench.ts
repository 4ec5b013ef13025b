import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

import { freePort } from '../../test/support/lab/free-port.js';
import type { Child } from '../harness/child.js';
import { setting } from '../harness/quick.js';
import { inRounds, rowOf, type Row } from '../harness/row.js';
import { ask, NAMES, Processes } from './sharers.js';

const ETCD = '/usr/bin/etcd';
const CALLERS = 64;
const MEASURED_MS = 1_000 * setting('BENCH_SECONDS', { usual: 10, quick: 3 });

/** An election takes etcd a second or two. Its client gives up on a member that does not listen yet. */
const ETCD_START_MS = 3_000;

interface Rate {
  readonly perSecond: number;
  readonly cpuMicroseconds: number;
}

/** Acknowledged updates of three programs that embed managers, beside those of three programs that use etcd. */
export function run(): Promise<readonly Row[]> {
  return inRounds(async () => {
    const ours = await measureOurs();
    const [etcd, blind] = existsSync(ETCD) ? await measureEtcd() : [];
    return [
      rowOf(`updates of ${CALLERS} callers on three nodes`, '/s', ours.perSecond, etcd?.perSecond),
      rowOf('processor time of all processes for an update', 'µs', ours.cpuMicroseconds, etcd?.cpuMicroseconds),
      rowOf("the same updates, beside etcd's puts without a read", '/s', ours.perSecond, blind?.perSecond),
      rowOf('their processor time', 'µs', ours.cpuMicroseconds, blind?.cpuMicroseconds),
    ];
  });
}

async function measureOurs(): Promise<Rate> {
  await using processes = await Processes.create();
  return await measure(processes, await processes.startManagers(), 'ours');
}

async function measureEtcd(): Promise<Rate[]> {
  await using processes = await Processes.create();
  const url = async () => `http://127.0.0.1:${await freePort()}`;
  const members = await Promise.all(NAMES.map(async (name) => ({ name, peer: await url(), client: await url() })));
  for (const { name, peer, client } of members) {
    await processes.start(`etcd-${name}`, [
      ETCD,
      `--name=${name}`,
      `--data-dir=${processes.directory}/${name}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--initial-cluster=${members.map((one) => `${one.name}=${one.peer}`).join()}`,
    ]);
  }
  const sharers = await Promise.all(NAMES.map((name) => processes.start(name)));
  await setTimeout(ETCD_START_MS);
  const rates: Rate[] = [];
  for (const isBlind of [false, true]) {
    await Promise.all(
      sharers.map((one, at) => ask(one, { kind: 'use etcd', url: members[at]?.client ?? '', isBlind })),
    );
    rates.push(await measure(processes, sharers, `etcd-${isBlind}`));
  }
  return rates;
}

/** The first half warms the programs up. */
async function measure(processes: Processes, sharers: readonly Child[], name: string): Promise<Rate> {
  const update = async (half: string): Promise<number> => {
    const answers = sharers.map((sharer, at) => {
      const callers = Math.floor((CALLERS + at) / sharers.length);
      return ask<{ count: number }>(sharer, {
        kind: 'update',
        prefix: `${name}-${half}-${at}`,
        callers,
        ms: MEASURED_MS,
      });
    });
    return (await Promise.all(answers)).reduce((sum, { count }) => sum + count, 0);
  };
  const cpuSeconds = (): number => processes.all.reduce((sum, child) => sum + child.usage().cpuSeconds, 0);
  await update('warm');
  const [startMs, startCpuSeconds] = [performance.now(), cpuSeconds()];
  const count = await update('measured');
  return {
    perSecond: (1_000 * count) / (performance.now() - startMs),
    cpuMicroseconds: (1e6 * (cpuSeconds() - startCpuSeconds)) / count,
  };
}
