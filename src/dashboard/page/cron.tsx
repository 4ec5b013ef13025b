import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { CronJobRow, RunRow, SkippedRow } from '../model/inventory.js';
import { logsHref } from '../model/route.js';
import type { ServiceRow } from '../model/rows.js';
import { runsOf, serviceKind } from '../model/service-state.js';
import { count, dateText, duration, inOrder } from '../model/text.js';
import { serviceHref } from '../model/verdict.js';
import { Asked } from './asked.js';
import { breakable, Empty, Mark, Nothing, Since, type Tone, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

const RESULT_TONES: Readonly<Record<RunRow['result'], Tone>> = {
  complete: 'done',
  failed: 'failed',
  stopped: 'failed',
  waiting: 'waiting',
  retrying: 'warning',
  running: 'running',
};

const HINT = 'A service with 0 replicas and a label such as com.swarmkit.cron="0 3 * * *" is a cron job.';

export function CronJobs({ nowMs, filter }: ViewProps & { readonly filter: string }): JSX.Element {
  const wanted = parseFilter(filter);
  const columns: readonly Column<CronJobRow>[] = [
    { title: 'Cron job', class: 'name', cell: (job) => <a href={serviceHref(job)}>{breakable(job.name)}</a> },
    { title: 'Schedule', class: 'text', cell: (job) => <Schedule {...job} /> },
    { title: 'Next run', class: 'text', cell: (job) => nextText(job, nowMs) },
    { title: 'Last run', cell: ({ runs: [last] }) => (last === undefined ? 'none yet' : <Result {...last} />) },
    { title: 'Started', cell: ({ runs: [last] }) => last && <Since atMs={last.startedMs} nowMs={nowMs} /> },
  ];
  const list = (jobs: readonly CronJobRow[]): JSX.Element => {
    const found = jobs.filter(({ name, runs: [last] }) =>
      fits(wanted, { service: [name], state: last === undefined ? [] : [last.result, RESULT_TONES[last.result]] }),
    );
    if (found.length === 0) return <Nothing what="cron jobs" filter={filter} hint={HINT} />;
    const rows = inOrder(found, ({ name }) => name);
    return <Table label="Cron jobs" columns={columns} rows={rows} keyOf={({ id }) => id} wraps />;
  };
  return <Asked path="/cron">{list}</Asked>;
}

/** What the page of a cron job has instead of tasks. */
export function CronJob({ swarm, nowMs, service }: ViewProps & { readonly service: ServiceRow }): JSX.Element {
  const refreshKey = [service.version, ...runsOf(swarm, service).map((run) => run.id + serviceKind(swarm, run))].join();
  const page = ([job]: readonly CronJobRow[]): JSX.Element => {
    if (job === undefined) return <></>;
    return (
      <>
        <p class={job.next.atMs === undefined ? 'notice warning' : 'notice'}>
          <strong>Next run: {nextText(job, nowMs)}</strong>
          {job.next.atMs !== undefined && ` · ${minuteText(job.next.atMs)} your time`} · <Schedule {...job} />
        </p>
        <h2>Runs</h2>
        {job.runs.length === 0 ? <Empty title="It has not run yet" /> : <Runs runs={job.runs} nowMs={nowMs} />}
        {job.skipped.length > 0 && <Skipped skipped={job.skipped} />}
      </>
    );
  };
  return (
    <Asked key={service.id} path={`/cron?id=${service.id}`} refreshKey={refreshKey}>
      {page}
    </Asked>
  );
}

function Runs({ runs, nowMs }: { readonly runs: readonly RunRow[]; readonly nowMs: number }): JSX.Element {
  const columns: readonly Column<RunRow>[] = [
    {
      title: 'Started',
      class: 'name',
      cell: (run) => (
        <>
          <a href={serviceHref(run)} title={run.name}>
            {dateText(run.startedMs)}
          </a>
          {run.isByHand && <span class="tag">by hand</span>}
        </>
      ),
    },
    { title: 'Result', cell: (run) => <Result {...run} /> },
    { title: 'Duration', cell: ({ startedMs, endedMs = nowMs }) => duration(endedMs - startedMs) },
    { title: 'Reason', class: 'grow', cell: ({ reason }) => reason },
    { title: 'Output', cell: ({ name }) => <a href={logsHref(name)}>Log</a> },
  ];
  return <Table label="Runs" columns={columns} rows={runs} keyOf={({ name }) => name} wraps />;
}

function Skipped({ skipped }: { readonly skipped: readonly SkippedRow[] }): JSX.Element {
  const columns: readonly Column<SkippedRow>[] = [
    {
      title: 'When',
      class: 'name',
      cell: ({ firstMs, lastMs }) => [...new Set([firstMs, lastMs])].map(minuteText).join(' to '),
    },
    { title: 'Skipped', cell: (row) => count(row.count, 'run') },
    { title: 'Reason', class: 'grow', cell: ({ text }) => text },
  ];
  return (
    <>
      <h2>Skipped times</h2>
      <Table label="Skipped times" columns={columns} rows={skipped} keyOf={({ firstMs }) => String(firstMs)} wraps />
    </>
  );
}

function Result({ result }: RunRow): JSX.Element {
  return (
    <span class="state">
      <Mark tone={RESULT_TONES[result]} />
      {result}
    </span>
  );
}

function Schedule({ schedule, zone }: CronJobRow): JSX.Element {
  return (
    <>
      <code class="schedule">{schedule}</code> <span class="quiet">{zone}</span>
    </>
  );
}

function nextText({ next: { atMs, note = '' } }: CronJobRow, nowMs: number): string {
  if (atMs === undefined) return note;
  return `${atMs > nowMs ? `in ${duration(atMs - nowMs)}` : 'now'}${note === '' ? '' : `, ${note}`}`;
}

function minuteText(atMs: number): string {
  return dateText(atMs).slice(0, -3);
}
