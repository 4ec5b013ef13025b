import type { PortConfig, Service } from '../../../api/index.js';
import { by, type Index, type ReadTransaction } from '../../../store/index.js';
import { privatePortsOf } from './private-ports.js';

const PORTS: Index<Service> = {
  keys: ({ spec, endpoint }) =>
    numbersOf([...(spec?.endpoint?.ports ?? []), ...(endpoint?.ports ?? []), ...privatePortsOf(spec?.task)]),
  same: (a, b) => a.spec === b.spec && a.endpoint === b.endpoint,
};

/** The stored services that publish one of the port numbers of this spec, in any way and with any protocol. */
export function holdersOfPorts(tx: ReadTransaction, spec: NonNullable<Service['spec']>): readonly Service[] {
  const numbers = numbersOf([...(spec.endpoint?.ports ?? []), ...privatePortsOf(spec.task)]);
  return tx.find('service', { kind: 'or', any: numbers.map((number) => by.key(PORTS, number)) });
}

function numbersOf(ports: readonly Pick<PortConfig, 'publishedPort'>[]): readonly string[] {
  return ports.filter(({ publishedPort }) => publishedPort !== 0).map(({ publishedPort }) => String(publishedPort));
}
