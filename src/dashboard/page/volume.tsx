import type { JSX } from 'preact';

import type { DataDetail, SnapshotRow, VolumeRow } from '../model/inventory.js';
import { bytes, dateText } from '../model/text.js';
import { Asked } from './asked.js';
import { breakable, Empty, Mark, ServiceLinks, type ObjectProps } from './parts.js';
import { Problems } from './problems.js';
import { Table, type Column } from './table.js';
import { Backup, LastRestore, Standby } from './volumes.js';

/** Each listing runs a job that reads the repository, so it is mostly repeated when a backup or a test has ended. */
const SNAPSHOTS_PERIOD_MS = 15 * 60_000;

const COLUMNS: readonly Column<SnapshotRow>[] = [
  { title: 'Taken', class: 'name', cell: ({ atMs }) => dateText(atMs) },
  { title: 'ID', cell: ({ id }) => <code>{id}</code> },
  { title: 'Kind', cell: ({ kind }) => (kind === 'files' ? kind : `${kind} dump`) },
  { title: 'State', cell: ({ state }) => state },
  { title: 'Size', cell: (snapshot) => bytes(snapshot.bytes) },
  { title: 'Taken by', class: 'wide', cell: ({ takenBy }) => takenBy },
  {
    title: 'Test',
    cell: ({ test }) =>
      test && (
        <span class="state">
          <Mark tone={test === 'passed' ? 'done' : 'failed'} />
          {test}
        </span>
      ),
  },
];

type VolumeProps = ObjectProps & { readonly data: DataDetail };

/** The page of a volume that tasks stay with: its backups and their tests. */
export function Volume(props: ObjectProps): JSX.Element {
  const page = (volumes: readonly VolumeRow[]): JSX.Element => {
    const { data, services = [] } = volumes.find((one) => one.name === props.name && one.data !== undefined) ?? {};
    if (data !== undefined) return <Details {...props} data={data} services={services} />;
    return (
      <Empty title={`The swarm has no record of a volume “${props.name}”`}>
        <a href="#/volumes">All volumes</a>
      </Empty>
    );
  };
  // Backups and tests come and go as services.
  return (
    <Asked path="/volumes" refreshKey={`${props.swarm.services.size}`}>
      {page}
    </Asked>
  );
}

function Details(props: VolumeProps & { readonly services: readonly string[] }): JSX.Element {
  const { swarm, nowMs, verdict, name, data, services, canAct, canIn, act } = props;
  const { backup, test } = data;
  const job = [...swarm.services.values()].find((row) => row.name === backup?.job);
  const problems = verdict.problems.filter(({ key }) =>
    [`backup:${backup?.job || name}`, `backup-test:${name}`, `no-backup:${name}`].includes(key),
  );
  return (
    <>
      <header class="object">
        <Mark tone={data.isUnavailable ? 'warning' : (problems[0]?.severity ?? 'ok')} />
        <h1 tabIndex={-1}>{breakable(name)}</h1>
        <p>{[data.state, `on ${data.hostname}`, data.size && bytes(data.size.bytes)].filter(Boolean).join(' · ')}</p>
        {job !== undefined && (
          <div class="buttons">
            <button
              type="button"
              disabled={!canIn('deploy', job.stack)}
              onClick={() => act({ kind: 'run', service: job.id })}
            >
              Back up now
            </button>
            <button
              type="button"
              disabled={!canAct || test === undefined || test.isRequested || backup?.succeededMs === 0}
              onClick={() => act({ kind: 'test-backup', volume: name })}
            >
              Test the backup
            </button>
          </div>
        )}
      </header>
      <Problems {...{ problems, swarm, nowMs, canAct }} />
      {test?.postponed && !test.isRequested && <p class="notice">The last test was postponed: {test.postponed}.</p>}
      <dl class="facts">
        <div>
          <dt>used by</dt>
          <dd>
            <ServiceLinks names={services} />
          </dd>
        </div>
        <div>
          <dt>standby copy</dt>
          <dd>
            <Standby data={data} nowMs={nowMs} />
          </dd>
        </div>
        <div>
          <dt>last backup</dt>
          <dd>
            <Backup data={data} nowMs={nowMs} />
          </dd>
        </div>
        {test !== undefined && (
          <div>
            <dt>last restore</dt>
            <dd>
              <LastRestore data={data} nowMs={nowMs} />
            </dd>
          </div>
        )}
      </dl>
      <h2>Snapshots</h2>
      <Snapshots {...props} />
    </>
  );
}

function Snapshots({ name, data: { backup, test }, canAct }: VolumeProps): JSX.Element {
  if (!backup?.job) {
    return (
      <p class="quiet">For backups, give the volume a label such as com.swarmkit.backup="0 3 * * *", and deploy.</p>
    );
  }
  if (!canAct)
    return <p class="quiet">Listing snapshots needs the role operate or admin, and a connection to the swarm.</p>;
  const list = (rows: readonly SnapshotRow[]): JSX.Element =>
    rows.length === 0 ? (
      <Empty title="It has no snapshots yet" />
    ) : (
      <Table label="Snapshots" columns={COLUMNS} rows={rows} keyOf={({ id }) => id} wraps />
    );
  const refreshKey = [backup.succeededMs, test?.restoredMs, test?.hasFailed].join();
  return (
    <Asked
      key={name}
      path={`/snapshots?id=${encodeURIComponent(name)}`}
      refreshKey={refreshKey}
      periodMs={SNAPSHOTS_PERIOD_MS}
    >
      {list}
    </Asked>
  );
}
