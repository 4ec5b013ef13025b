import type { JSX } from 'preact';

import { listedServices } from '../model/service-state.js';
import { isLive, kindOf } from '../model/task-kind.js';
import { number, withSocket } from '../model/text.js';
import { underWay } from '../model/verdict.js';
import { Failovers } from './failovers.js';
import { useHistory, What } from './history.js';
import { Command, Empty, Mark, Since, type ObjectProps, type ViewProps } from './parts.js';
import { PathCheck } from './path-check.js';
import { Problems } from './problems.js';

/** Maximum number of the entries below the counts. */
const LATELY_MAX = 8;
const LATELY_POLL_MS = 5_000;

/** The first page: what is wrong, since when, why, and what to do. */
export function Now(props: ViewProps & Pick<ObjectProps, 'act'>): JSX.Element {
  const { swarm, nowMs } = props;
  const going = underWay(swarm, nowMs);
  return (
    <>
      <Judgement {...props} />
      {swarm.health.findings.some(({ id }) => /^data-(node|volume):/.test(id)) && <Failovers {...props} />}
      {going.length > 0 && (
        <ul class="going">
          {going.map(({ text, href }) => (
            <li key={href}>
              <Mark tone="starting" />
              <a href={href}>{text}</a>
            </li>
          ))}
        </ul>
      )}
      <Counts {...props} />
      {props.canAct && swarm.nodes.size > 1 && <PathCheck />}
      {swarm.services.size === 0 ? <FirstSteps {...props} /> : <Lately {...props} />}
    </>
  );
}

/** Replaces every view while there is no data at all, so that nothing looks like an empty swarm. */
export function Unread(props: ViewProps): JSX.Element {
  if (props.swarm.health.findings.length > 0) return <Judgement {...props} />;
  return (
    <Empty title="The swarm cannot be read at the moment">
      <p>This page reconnects automatically.</p>
    </Empty>
  );
}

function Judgement({ swarm, nowMs, verdict, canAct }: ViewProps): JSX.Element {
  const { tone, headline, causes: problems } = verdict;
  return (
    <>
      <div class={`verdict ${tone}`}>
        <Mark tone={tone} />
        <h1 tabIndex={-1} aria-live="polite">
          {headline}
        </h1>
      </div>
      <Problems {...{ problems, swarm, nowMs, canAct }} />
    </>
  );
}

function Counts({ swarm }: ViewProps): JSX.Element {
  const nodes = [...swarm.nodes.values()];
  const ready = nodes.filter(({ state }) => state === 'ready').length;
  const managers = nodes.filter(({ isManager }) => isManager);
  const reachable = managers.filter(({ state, isUnreachable }) => state === 'ready' && isUnreachable !== true).length;
  const services = listedServices(swarm).length;
  const running = [...swarm.tasks.values()].filter((task) => kindOf(task) === 'running').length;
  const wanted = [...swarm.tasks.values()].filter(isLive).length;
  return (
    <dl class="counts">
      <Count
        name={managers.length === 1 ? 'manager' : 'managers'}
        value={outOf(reachable, managers.length)}
        href="#/nodes?filter=state:manager"
      />
      <Count name="nodes ready" value={outOf(ready, nodes.length)} href="#/nodes" />
      <Count name={services === 1 ? 'service' : 'services'} value={number(services)} href="#/services" />
      <Count name="tasks running" value={outOf(running, wanted)} href="#/map" />
    </dl>
  );
}

function outOf(some: number, all: number): string {
  return some === all ? number(all) : `${number(some)} of ${number(all)}`;
}

function Count({
  name,
  value,
  href,
}: {
  readonly name: string;
  readonly value: string;
  readonly href: string;
}): JSX.Element {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        <a href={href}>{value}</a>
      </dd>
    </div>
  );
}

/** The newest entries of the history. Problems that last are listed above. */
function Lately({ nowMs }: ViewProps): JSX.Element {
  const rows = useHistory({ range: 'day', limit: `${LATELY_MAX}` }, LATELY_POLL_MS)?.rows ?? [];
  const lately = rows.filter(({ endMs }) => endMs !== undefined);
  if (lately.length === 0) return <></>;
  return (
    <section>
      <h2>
        Lately <a href="#/history">Full history</a>
      </h2>
      <ul class="lately">
        {lately.map((row) => (
          <li key={row.id}>
            <Since atMs={row.startMs} nowMs={nowMs} />
            <span>
              <What row={row} />
              {row.why !== '' && <span class="reason">{row.why}</span>}
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}

function FirstSteps({ swarm, socket }: ViewProps): JSX.Element {
  const isStock = swarm.health.program === 'stock';
  const command = isStock
    ? 'docker service create --name web --replicas 2 --publish 8080:80 nginx:alpine'
    : 'swarmctl service create --name web --image nginx:alpine --replicas 2';
  return (
    <section>
      <h2>No services yet</h2>
      <p>This creates one, and it appears here:</p>
      <Command text={withSocket(command, socket)} />
    </section>
  );
}
