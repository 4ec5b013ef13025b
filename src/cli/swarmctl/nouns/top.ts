import { Option } from 'commander';

import {
  explainStockLeader,
  msFromDuration,
  nameOf,
  ReadUsageResponseSchema,
  shownNodeName,
  type ReadUsageResponse,
} from '../../../api/index.js';
import { humanSize, sleep } from '../../../base/index.js';
import type { Noun } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import { redraw } from '../render/redraw.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';

/** Refresh interval on a terminal, and poll interval while waiting for the first reports. */
const PERIOD_MS = 2_000;
const FIRST_PERIOD_MS = 250;

/** How long to wait for nodes that have not reported yet. */
const FIRST_MAX_MS = 5_000;

const NANO = 1e9;

const NODE_COLUMNS: readonly Column[] = [
  { title: 'Node', weight: 9, widthMin: 8 },
  { title: 'CPU', weight: 8 },
  { title: 'CPUs', weight: 4 },
  { title: 'Memory', weight: 7 },
  { title: 'of', weight: 5 },
  { title: 'Disk', weight: 6 },
  { title: 'of', weight: 3 },
  { title: 'Tasks', weight: 2 },
  { title: 'Note', weight: 1 },
];

const SERVICE_COLUMNS: readonly Column[] = [
  { title: 'Service', weight: 9, widthMin: 8 },
  { title: 'CPUs', weight: 8 },
  { title: 'Memory', weight: 7 },
  { title: 'Tasks', weight: 6 },
  { title: 'Busiest Task', weight: 5 },
  { title: 'CPUs', weight: 4 },
  { title: 'Largest Task', weight: 3 },
  { title: 'Memory', weight: 2 },
];

type Table = (session: Session, usage: ReadUsageResponse) => Promise<readonly (readonly string[])[]>;

export function addNodeTop(noun: Noun): void {
  addTop(noun, 'Show the CPU, memory and disk usage of nodes', NODE_COLUMNS, nodeRows);
}

export function addServiceTop(noun: Noun): void {
  addTop(noun, 'Show the resource usage of services', SERVICE_COLUMNS, serviceRows);
}

function addTop(noun: Noun, description: string, columns: readonly Column[], rows: Table): void {
  noun.command<{ readonly once?: boolean }>(
    {
      usage: 'top',
      description: `${description}; on a terminal until Ctrl-C`,
      options: [new Option('--once', 'print one table and exit')],
    },
    async (session, _args, { once }) => {
      const first = await firstReports(session);
      if (session.flags.json) return session.print(renderJson(messageJson(ReadUsageResponseSchema, first)));
      for (let usage = first, drawn = 0; ; usage = await readUsage(session)) {
        const lines = session
          .table(columns, await rows(session, usage))
          .split('\n')
          .slice(0, -1);
        await session.print(redraw(drawn, lines));
        if (once === true || session.terminal.columns === undefined) return;
        drawn = lines.length;
        await sleep(session.clock, PERIOD_MS, session.signal);
      }
    },
  );
}

/** Waits until all nodes have reported, or the time is up. Nodes only start to measure when a client asks. */
async function firstReports(session: Session): Promise<ReadUsageResponse> {
  const untilMs = session.clock.monotonicMs() + FIRST_MAX_MS;
  for (;;) {
    const usage = await readUsage(session);
    const isComplete = usage.nodes.every(({ age }) => age !== undefined);
    if (isComplete || session.clock.monotonicMs() >= untilMs) return usage;
    await sleep(session.clock, FIRST_PERIOD_MS, session.signal);
  }
}

async function readUsage({ usage, call }: Session): Promise<ReadUsageResponse> {
  return await usage.readUsage({}, call).catch(explainStockLeader('collect resource usage'));
}

async function nodeRows({ control, call }: Session, usage: ReadUsageResponse): Promise<readonly (readonly string[])[]> {
  const reports = new Map(usage.nodes.map((report) => [report.nodeId, report]));
  const { nodes } = await control.listNodes({}, call);
  return nodes
    .map((node) => ({ name: shownNodeName(node), report: reports.get(node.id) }))
    .sort((a, b) => share(b.report?.machine) - share(a.report?.machine) || (a.name < b.name ? -1 : 1))
    .map(({ name, report }) => {
      const machine = report?.machine;
      if (report === undefined)
        return [name, '', '', '', '', '', '', '', 'its agent does not report: stock, old or unreachable'];
      const tasks = String(report.tasks.length);
      if (report.age === undefined) return [name, '', '', '', '', '', '', '', 'measuring'];
      const note = oldness(msFromDuration(report.age));
      if (machine === undefined) return [name, '', '', '', '', '', '', tasks, 'its engine runs on another machine'];
      return [
        name,
        `${Math.round(share(machine) * 100)}%`,
        String(Number(machine.nanoCpusTotal) / NANO),
        humanSize(machine.memoryBytes),
        humanSize(machine.memoryBytesTotal),
        humanSize(machine.diskBytes),
        humanSize(machine.diskBytesTotal),
        tasks,
        note,
      ];
    });
}

function share(machine: { readonly nanoCpus: bigint; readonly nanoCpusTotal: bigint } | undefined): number {
  return machine === undefined ? -1 : Number(machine.nanoCpus) / Math.max(1, Number(machine.nanoCpusTotal));
}

function oldness(ageMs: number): string {
  return ageMs < 30_000 ? '' : `${Math.round(ageMs / 1_000)} s old`;
}

interface Sum {
  nanoCpus: bigint;
  memoryBytes: bigint;
  tasks: number;
  busiest: { readonly name: string; readonly nanoCpus: bigint };
  largest: { readonly name: string; readonly memoryBytes: bigint };
}

async function serviceRows(
  { control, call }: Session,
  usage: ReadUsageResponse,
): Promise<readonly (readonly string[])[]> {
  const [{ services }, { tasks }] = await Promise.all([control.listServices({}, call), control.listTasks({}, call)]);
  const known = new Map(tasks.map((task) => [task.id, task]));
  const sums = new Map<string, Sum>();
  for (const { taskId, nanoCpus, memoryBytes } of usage.nodes.flatMap((node) => node.tasks)) {
    const task = known.get(taskId);
    if (task === undefined) continue;
    const name = task.slot === 0n ? task.nodeId : String(task.slot);
    const sum = sums.get(task.serviceId) ?? {
      nanoCpus: 0n,
      memoryBytes: 0n,
      tasks: 0,
      busiest: { name: '', nanoCpus: -1n },
      largest: { name: '', memoryBytes: -1n },
    };
    sum.nanoCpus += nanoCpus;
    sum.memoryBytes += memoryBytes;
    sum.tasks++;
    if (nanoCpus > sum.busiest.nanoCpus) sum.busiest = { name, nanoCpus };
    if (memoryBytes > sum.largest.memoryBytes) sum.largest = { name, memoryBytes };
    sums.set(task.serviceId, sum);
  }
  return services
    .map((service) => ({ name: nameOf(service), sum: sums.get(service.id) }))
    .sort((a, b) => Number((b.sum?.nanoCpus ?? -1n) - (a.sum?.nanoCpus ?? -1n)) || (a.name < b.name ? -1 : 1))
    .map(({ name, sum }) =>
      sum === undefined
        ? [name, '', '', '0', '', '', '', '']
        : [
            name,
            cpusText(sum.nanoCpus),
            humanSize(sum.memoryBytes),
            String(sum.tasks),
            `${name}.${sum.busiest.name}`,
            cpusText(sum.busiest.nanoCpus),
            `${name}.${sum.largest.name}`,
            humanSize(sum.largest.memoryBytes),
          ],
    );
}

function cpusText(nanoCpus: bigint): string {
  return (Number(nanoCpus) / NANO).toFixed(2);
}
