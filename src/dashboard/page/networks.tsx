import type { JSX } from 'preact';

import type { NetworksDetail, NetworkUse } from '../model/details.js';
import { fits, parseFilter } from '../model/filter.js';
import type { NetworkRow, ServiceRow } from '../model/rows.js';
import { listedServices } from '../model/service-state.js';
import type { Swarm } from '../model/swarm.js';
import { inOrder } from '../model/text.js';
import { breakable, Nothing, ServiceLinks, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';
import { usePolled } from './use-polled.js';

/** How often the free addresses are counted, which the leader does again for each browser. */
const PERIOD_MS = 10_000;

/** Networks, the services on them, and the number of free addresses. */
export function Networks({ swarm, filter }: ViewProps & { readonly filter: string }): JSX.Element {
  const uses = usePolled<NetworksDetail>('/networks', { periodMs: PERIOD_MS }, (missing) => ({
    networks: [],
    missing,
  }));
  const wanted = parseFilter(filter);
  const attached = servicesByNetwork(swarm);
  const inside = ({ id }: NetworkRow): readonly ServiceRow[] => attached.get(id) ?? [];
  const found = [...swarm.networks.values()].filter((network) =>
    fits(wanted, { service: [network.name, ...inside(network).map(({ name }) => name)], state: [network.driver] }),
  );
  const rows = inOrder(found, ({ name }) => name);
  if (rows.length === 0) return <Nothing what="networks" filter={filter} />;
  const columns: readonly Column<NetworkRow>[] = [
    { title: 'Network', class: 'name', cell: (network) => <Name network={network} /> },
    {
      title: 'Services',
      class: 'grow',
      cell: (network) => <ServiceLinks names={inside(network).map(({ name }) => name)} />,
    },
    { title: 'Subnet', class: 'wide', cell: ({ subnets }) => subnets.join(', ') },
    {
      title: 'Free addresses',
      class: 'number',
      cell: ({ id }) => <Free use={uses?.networks.find((use) => use.id === id)} />,
    },
    { title: 'Driver', class: 'wide', cell: ({ driver }) => driver },
  ];
  return (
    <>
      <Table label="Networks" columns={columns} rows={rows} keyOf={({ id }) => id} />
      {uses?.missing !== undefined && <p class="quiet">Free addresses: {uses.missing}.</p>}
    </>
  );
}

function Name({
  network: { name, isIngress, isInternal, isAttachable },
}: {
  readonly network: NetworkRow;
}): JSX.Element {
  return (
    <>
      <span title={name}>{breakable(name)}</span>
      {isIngress === true && <span class="tag">published ports</span>}
      {isInternal === true && <span class="tag">internal</span>}
      {isAttachable === true && <span class="tag">attachable</span>}
    </>
  );
}

function Free({ use }: { readonly use: NetworkUse | undefined }): JSX.Element {
  if (use === undefined || use.subnets.length === 0) return <span class="quiet">–</span>;
  return (
    <span title={use.subnets.map(({ subnet, inUse }) => `${subnet}: ${inUse} in use`).join('\n')}>
      {use.subnets.map(({ free }) => free).join(', ')}
    </span>
  );
}

/** The services of each network. Published ports lead into the ingress network. */
function servicesByNetwork(swarm: Swarm): ReadonlyMap<string, readonly ServiceRow[]> {
  const attached = new Map<string, ServiceRow[]>(Array.from(swarm.networks.keys(), (id) => [id, []]));
  const ingress = [...swarm.networks.values()].filter(({ isIngress }) => isIngress === true).map(({ id }) => id);
  for (const service of listedServices(swarm)) {
    const isPublished = service.ports.some((port) => !port.endsWith('node'));
    const ids = new Set([...service.networks, ...(isPublished ? ingress : [])]);
    for (const id of ids) attached.get(id)?.push(service);
  }
  return attached;
}
