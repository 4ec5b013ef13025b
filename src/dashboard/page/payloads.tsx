import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { PayloadRow } from '../model/inventory.js';
import { inOrder } from '../model/text.js';
import { serviceHref } from '../model/verdict.js';
import { Asked } from './asked.js';
import { breakable, Links, Nothing, Since, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

/** Secrets or configs, each followed by its older versions. */
export function Payloads(
  props: ViewProps & { readonly title: 'Secret' | 'Config'; readonly filter: string },
): JSX.Element {
  const { title, nowMs, filter } = props;
  const kind = title.toLowerCase();
  const wanted = parseFilter(filter);
  const columns: readonly Column<PayloadRow>[] = [
    { title, class: 'name', cell: (row) => <Name {...row} /> },
    { title: 'Version', cell: ({ version, versionOf }) => version && `${version} (${versionOf ? 'old' : 'current'})` },
    { title: 'Used by', class: 'grow', cell: (row) => <Users {...row} /> },
    { title: 'Created', cell: ({ createdMs }) => <Since atMs={createdMs} nowMs={nowMs} /> },
  ];
  const list = (all: readonly PayloadRow[]): JSX.Element => {
    const found = all
      .filter(({ name, services, volumes }) =>
        fits(wanted, { service: [name, ...services], state: services.length + volumes.length === 0 ? ['unused'] : [] }),
      )
      .sort((a, b) => (b.version ?? 0) - (a.version ?? 0));
    if (found.length === 0)
      return <Nothing what={`${kind}s`} filter={filter} hint={`docker ${kind} create creates one.`} />;
    const rows = inOrder(found, ({ name, versionOf }) => versionOf ?? name);
    const toneOf = ({ versionOf }: PayloadRow): string => (versionOf === undefined ? '' : 'earlier');
    return <Table label={`${title}s`} {...{ columns, rows, toneOf }} keyOf={({ id }) => id} wraps />;
  };
  return (
    <Asked key={kind} path={`/${kind}s`}>
      {list}
    </Asked>
  );
}

function Name({ name, driver }: PayloadRow): JSX.Element {
  return (
    <>
      <span>{breakable(name)}</span>
      {driver !== undefined && <span class="tag">from {driver}</span>}
    </>
  );
}

function Users({ services, volumes }: PayloadRow): JSX.Element {
  const links = [
    ...services.map((name) => ({ name, href: serviceHref({ name }) })),
    ...volumes.map((name) => ({ name: `volume ${name}`, href: `#/volumes?filter=${encodeURIComponent(name)}` })),
  ];
  return <Links links={links} none="no service" />;
}
