import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import { pastLogsHref, type ChartData, type Period } from '../model/history.js';
import type { Swarm } from '../model/swarm.js';
import { dateText } from '../model/text.js';
import { MEASURES, periodAround } from '../model/usage-chart.js';
import { HistoryTable, PeriodButtons, useHistory } from './history.js';
import { Chart } from './usage-chart.js';
import { usePolled } from './use-polled.js';

/** The nodes report their counters about this often, and the managers store a value each minute. */
const HOUR_POLL_MS = 15_000;
const POLL_MS = 60_000;

interface ChartsProps {
  readonly swarm: Swarm;
  /** The id of a node, or the name of a service or stack. */
  readonly subject: { readonly node: string } | { readonly service: string } | { readonly stack: string };
}

export function Charts(props: ChartsProps): JSX.Element {
  const [range, setRange] = useState<Period>('hour');
  const path = `/charts?${new URLSearchParams({ range, ...props.subject }).toString()}`;
  return (
    <section class="usage-history">
      <h2>The last {range}</h2>
      <PeriodButtons period={range} choose={setRange} />
      <Drawings key={path} path={path} periodMs={range === 'hour' ? HOUR_POLL_MS : POLL_MS} {...props} />
    </section>
  );
}

function Drawings({
  path,
  periodMs,
  ...props
}: ChartsProps & { readonly path: string; readonly periodMs: number }): JSX.Element {
  const data = usePolled<ChartData | string>(path, { periodMs }, (reason) => `It cannot be read now: ${reason}`);
  const [chosen, choose] = useState<number>();
  const [opened, setOpened] = useState<ReturnType<typeof periodAround>>();
  if (typeof data !== 'object') return <p class="quiet">{data ?? 'Reading…'}</p>;
  const measures = MEASURES.filter(({ field }) => data.steps.some((step) => step[field] !== undefined));
  if (measures.length === 0) return <p class="quiet">{['Nothing was measured.', ...data.notes].join(' ')}</p>;
  const open = (index: number): void => setOpened(periodAround(data, index));
  return (
    <>
      <div class="charts">
        {measures.map((measure) => (
          <Chart key={measure.field} {...{ data, measure, chosen, choose, opened, open }} />
        ))}
      </div>
      <p class="quiet">
        Dots mark deployments, and bars mark problems. Choose a time to see its events and logs. {data.notes.join(' ')}
      </p>
      {opened !== undefined && <Events key={opened.sinceMs} {...props} {...opened} />}
    </>
  );
}

function Events({ swarm, subject, ...period }: ChartsProps & ReturnType<typeof periodAround>): JSX.Element {
  const { sinceMs, untilMs } = period;
  const list = useHistory({ ...subject, since: `${sinceMs}`, until: `${untilMs}` }, POLL_MS);
  const head = useRef<HTMLParagraphElement>(null);
  useEffect(() => {
    head.current?.scrollIntoView({ block: 'nearest' });
  }, [list === undefined]);
  const sources = 'node' in subject ? sourcesOn(swarm, subject.node) : [subject];
  return (
    <div class="chart-events" aria-live="polite">
      <p ref={head}>
        <b>
          {dateText(sinceMs).slice(0, -3)} to {dateText(untilMs).slice(0, -3)}
        </b>
        {sources.map((source) => (
          <a key={JSON.stringify(source)} href={pastLogsHref(source, period)}>
            Logs of {Object.values(source)}
          </a>
        ))}
      </p>
      <HistoryTable rows={list?.rows ?? []} />
      {list?.rows.length === 0 && <p class="quiet">{list.notes.join(' ') || 'Nothing was recorded in this time.'}</p>}
    </div>
  );
}

/** The stacks that have tasks on the node, and such services outside a stack. */
function sourcesOn(swarm: Swarm, node: string): readonly Parameters<typeof pastLogsHref>[0][] {
  const services = [...swarm.tasksOfNode(node).values()].flatMap(({ service }) => swarm.services.get(service) ?? []);
  const declared = services.filter(({ run }) => run === undefined);
  return [
    ...new Map(declared.map(({ name, stack }) => [stack ?? name, stack ? { stack } : { service: name }])).values(),
  ];
}
