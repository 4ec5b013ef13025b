import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

import { MINUTE_MS, SECOND_MS } from '../../src/base/index.js';
import { numberIn } from '../harness/processes.js';
import { IDLE_MS, setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { median } from '../managers/surroundings.js';
import { Group } from './group.js';

/** Among two hosts, only one watches the other. From four on, some learn of a cut only from the watchers. */
const GROUP_SIZES = [2, 2, 3, 4, 5];
const CUTS = setting('BENCH_CUTS', { usual: 50, quick: 5 });
const GOAL_MS = 3 * SECOND_MS;
/** Time for the news of the start to spread. */
const START_MS = 5 * SECOND_MS;

async function measureIdle(pids: readonly number[]): Promise<readonly Row[]> {
  const read = (pid: number) => ({
    ms: Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'latin1'), 10) / 1e6,
    wakeUps: numberIn(pid, 'status', 'voluntary_ctxt_switches'),
  });
  const before = pids.map(read);
  await setTimeout(IDLE_MS);
  const perMinute = (kind: 'ms' | 'wakeUps'): number =>
    (median(pids.map((pid, at) => read(pid)[kind] - (before[at]?.[kind] ?? 0))) * MINUTE_MS) / IDLE_MS;
  return [
    { name: "CPU time of an idle member's main thread", value: perMinute('ms'), unit: 'ms/min' },
    { name: 'its wake-ups', value: perMinute('wakeUps'), unit: '/min' },
  ];
}

async function measureCuts(groups: readonly Group[], network: string): Promise<readonly Row[]> {
  const times: number[] = [];
  let left = CUTS;
  await Promise.all(
    groups.map(async (group) => {
      while (left-- > 0) times.push(await group.cut());
    }),
  );
  const falseAlarms = groups.reduce((sum, group) => sum + group.falseAlarms, 0);
  for (const group of groups) group.falseAlarms = 0;
  return [
    {
      name: `${network}: of ${CUTS} cuts, avoided within 3 s`,
      value: times.filter((ms) => ms <= GOAL_MS).length,
      unit: 'cuts',
    },
    { name: `${network}: until all avoid the host, median`, value: median(times), unit: 'ms' },
    { name: `${network}: until all avoid the host, worst`, value: Math.max(...times), unit: 'ms' },
    { name: `${network}: false alarms`, value: falseAlarms, unit: 'alarms' },
  ];
}

const groups: Group[] = [];
for (const [index, size] of GROUP_SIZES.entries()) groups.push(await Group.start(index, size));
await setTimeout(START_MS);
const rows = [...(await measureIdle(groups.flatMap(({ pids }) => pids))), ...(await measureCuts(groups, 'no loss'))];
for (const group of groups) await group.losePackets();
rows.push(...(await measureCuts(groups, '1 % loss')));
process.send?.(rows, () => process.exit());
