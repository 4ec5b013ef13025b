import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { DataDetail, VolumeRow } from '../model/inventory.js';
import { ago, bytes, inOrder } from '../model/text.js';
import { nodeHref } from '../model/verdict.js';
import { Asked } from './asked.js';
import { breakable, Links, Mark, Nothing, ServiceLinks, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

const HINT =
  'Managers know cluster volumes, volumes that tasks stay with, and the named volumes that services mount. ' +
  'Nodes may hold others.';

/** An older size is shown with its age. */
const FRESH_MS = 60_000;

export function Volumes({ swarm, nowMs, filter }: ViewProps & { readonly filter: string }): JSX.Element {
  const wanted = parseFilter(filter);
  const nodesOf = ({ nodes, data }: VolumeRow): readonly { readonly name: string; readonly href: string }[] =>
    nodes.map((id) => ({ name: swarm.nodes.get(id)?.name ?? data?.hostname ?? id, href: nodeHref({ id }) }));
  const columns: readonly Column<VolumeRow>[] = [
    { title: 'Volume', class: 'name', cell: ({ name }) => <span>{breakable(name)}</span> },
    { title: 'Kind', class: 'text', cell: kindText },
    { title: 'State', class: 'text', cell: (volume) => <State volume={volume} /> },
    { title: 'Driver', class: 'wide', cell: ({ driver }) => driver },
    { title: 'Used by', class: 'text', cell: ({ services }) => <ServiceLinks names={services} /> },
    { title: 'Nodes', class: 'text', cell: (volume) => <Links links={nodesOf(volume)} none="none" /> },
    { title: 'Size', class: 'text', cell: (volume) => <Size volume={volume} nowMs={nowMs} /> },
    { title: 'Last backup', class: 'text', cell: ({ data }) => data && <Backup data={data} nowMs={nowMs} /> },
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

function State({ volume }: { readonly volume: VolumeRow }): JSX.Element {
  return (
    <span class="state">
      {volume.data && <Mark tone={volume.data.isUnavailable ? 'warning' : 'ok'} />}
      {stateText(volume)}
    </span>
  );
}

function Size({
  volume: { cluster, data },
  nowMs,
}: {
  readonly volume: VolumeRow;
  readonly nowMs: number;
}): JSX.Element {
  if (data === undefined) return <>{cluster !== undefined && cluster.bytes > 0 && bytes(cluster.bytes)}</>;
  const { size, sizeNote } = data;
  const age = size === undefined || nowMs - size.atMs < FRESH_MS ? '' : ago(size.atMs, nowMs);
  const note = size === undefined ? sizeNote : age;
  return (
    <span>
      {size === undefined ? 'unknown' : bytes(size.bytes)} {note !== '' && <span class="quiet">({note})</span>}
    </span>
  );
}

function Backup({ data: { backup }, nowMs }: { readonly data: DataDetail; readonly nowMs: number }): JSX.Element {
  if (backup === undefined || backup.job === '') return <span class="quiet">{backup ? 'none' : 'unknown'}</span>;
  const good = ago(backup.succeededMs, nowMs);
  const failed = good === '' ? 'failed' : `failed; last good ${good}`;
  return (
    <span class="state" title={`by ${backup.job}`}>
      {backup.hasFailed && <Mark tone="warning" />}
      {backup.hasFailed ? failed : good || 'not yet'}
    </span>
  );
}
