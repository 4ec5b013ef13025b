import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { DataDetail, VolumeRow } from '../model/inventory.js';
import { volumeHref } from '../model/route.js';
import { ago, bytes, inOrder } from '../model/text.js';
import { nodeHref } from '../model/verdict.js';
import { Asked } from './asked.js';
import { breakable, Links, Mark, Nothing, ServiceLinks, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

const HINT =
  'Managers know cluster volumes, volumes that tasks are pinned to, and the named volumes that services mount. ' +
  'Nodes may hold others.';

/** An older size is shown with its age. */
const FRESH_MS = 60_000;

export function Volumes({ swarm, nowMs, filter }: ViewProps & { readonly filter: string }): JSX.Element {
  const wanted = parseFilter(filter);
  const nodesOf = ({ nodes, data }: VolumeRow): readonly { readonly name: string; readonly href: string }[] =>
    nodes.map((id) => ({ name: swarm.nodes.get(id)?.name ?? data?.hostname ?? id, href: nodeHref({ id }) }));
  const columns: readonly Column<VolumeRow>[] = [
    { title: 'Volume', class: 'name', cell: (volume) => <Name volume={volume} /> },
    { title: 'Kind', class: 'wide', cell: kindText },
    { title: 'Driver', class: 'wide', cell: ({ driver }) => driver },
    { title: 'Used by', class: 'text', cell: ({ services }) => <ServiceLinks names={services} /> },
    { title: 'Nodes', class: 'text', cell: (volume) => <Links links={nodesOf(volume)} none="none" /> },
    { title: 'Size', cell: (volume) => <Size volume={volume} nowMs={nowMs} /> },
    { title: 'Standby', cell: ({ data }) => data && <Standby data={data} nowMs={nowMs} /> },
    { title: 'Last backup', cell: ({ data }) => data && <Backup data={data} nowMs={nowMs} /> },
    { title: 'Last restore', cell: ({ data }) => data && <LastRestore data={data} nowMs={nowMs} /> },
  ];
  const list = (volumes: readonly VolumeRow[]): JSX.Element => {
    const found = volumes.filter((volume) =>
      fits(wanted, {
        service: [volume.name, ...volume.services],
        node: nodesOf(volume).map(({ name }) => name),
        state: [kindText(volume), stateText(volume), volume.driver],
      }),
    );
    if (found.length === 0) return <Nothing what="volumes" filter={filter} hint={HINT} />;
    return (
      <>
        <Table
          label="Volumes"
          columns={columns}
          rows={inOrder(found, ({ name }) => name)}
          keyOf={({ id }) => id}
          wraps
        />
        <p class="quiet">{HINT}</p>
      </>
    );
  };
  return <Asked path="/volumes">{list}</Asked>;
}

function kindText({ cluster, data }: VolumeRow): string {
  if (cluster !== undefined) return 'cluster';
  return data === undefined ? 'named' : 'stays';
}

function stateText({ cluster, data }: VolumeRow): string {
  if (cluster === undefined) return data?.state ?? '';
  return cluster.availability === 'active' ? cluster.state : `${cluster.state}, ${cluster.availability}`;
}

function Name({ volume }: { readonly volume: VolumeRow }): JSX.Element {
  return (
    <>
      {volume.data?.isUnavailable === true && <Mark tone="warning" />}
      {volume.data === undefined ? (
        <span>{breakable(volume.name)}</span>
      ) : (
        <a href={volumeHref(volume.name)}>{breakable(volume.name)}</a>
      )}
      <Aside text={stateText(volume)} />
    </>
  );
}

function Size({ volume, nowMs }: { readonly volume: VolumeRow; readonly nowMs: number }): JSX.Element {
  const { cluster, data } = volume;
  if (data === undefined) return <>{cluster !== undefined && cluster.bytes > 0 && bytes(cluster.bytes)}</>;
  const { size, sizeNote } = data;
  return (
    <>
      <span title={sizeNote}>{size === undefined ? 'unknown' : bytes(size.bytes)}</span>
      <Aside text={size === undefined || nowMs - size.atMs < FRESH_MS ? '' : ago(size.atMs, nowMs)} />
    </>
  );
}

export function Standby({
  data: { standby },
  nowMs,
}: {
  readonly data: DataDetail;
  readonly nowMs: number;
}): JSX.Element {
  if (standby === undefined) return <span class="quiet">unknown</span>;
  return (
    <>
      <span>{[standby.hostname, ago(standby.atMs, nowMs)].filter(Boolean).join(', ') || 'none'}</span>
      <Aside text={standby.note} />
    </>
  );
}

export function Backup({
  data: { backup },
  nowMs,
}: {
  readonly data: DataDetail;
  readonly nowMs: number;
}): JSX.Element {
  if (backup === undefined || backup.job === '') return <span class="quiet">{backup ? 'no job' : 'unknown'}</span>;
  return (
    <>
      <span title={`by ${backup.job}`}>{ago(backup.succeededMs, nowMs) || 'no run yet'}</span>
      {backup.hasFailed && <div class="problem">last run failed</div>}
    </>
  );
}

export function LastRestore({
  data: { test },
  nowMs,
}: {
  readonly data: DataDetail;
  readonly nowMs: number;
}): JSX.Element {
  if (test === undefined) return <></>;
  const postponed = test.postponed === '' ? '' : 'test postponed';
  return (
    <>
      <span>{ago(test.restoredMs, nowMs) || 'never'}</span>
      {test.hasFailed && <div class="problem">last test failed</div>}
      <Aside text={test.isRequested ? 'test requested' : test.isOff ? 'tests off' : postponed} />
    </>
  );
}

function Aside({ text }: { readonly text: string }): JSX.Element {
  return <>{text !== '' && <div class="quiet">{text}</div>}</>;
}
