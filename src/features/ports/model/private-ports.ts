import { containerLabelsOf, PortConfig_Protocol, type PortConfig, type TaskSpec } from '../../../api/index.js';
import { formatIp, formatSubnet, parseIp, parseSubnet } from '../../../base/index.js';
import { PUBLISH_LABEL } from './labels.js';

const PORT_MAX = 65_535;
/** The engine starts a proxy process for each port. */
const PORTS_MAX = 1_024;

const PROTOCOLS: ReadonlyMap<string, PortConfig_Protocol> = new Map([
  ['tcp', PortConfig_Protocol.TCP],
  ['udp', PortConfig_Protocol.UDP],
  ['sctp', PortConfig_Protocol.SCTP],
]);

const ENTRY = /^(.+):([\d-]*):([\d-]+)(?:\/(\w+))?$/;
const NONE: readonly PrivatePort[] = [];

/** A port on one address of a task's node. A `publishedPort` of 0 means any free one. */
export interface PrivatePort extends Pick<PortConfig, 'protocol' | 'publishedPort' | 'targetPort'> {
  /** An address, or a subnet that stands for the node's addresses in it. Without brackets. */
  readonly address: string;
}

type Parsed = { readonly ports: readonly PrivatePort[] } | { readonly problem: string };

/** Parses a list such as `127.0.0.1:8080:80, 10.8.0.0/24:9100-9101:9100-9101/udp, [::1]::80`. Ranges are expanded. */
export function parsePrivatePorts(value: string): Parsed {
  const ports = new Map<string, PrivatePort>();
  for (const entry of value.split(/[\s,]+/).filter((one) => one !== '')) {
    const parsed = parseEntry(entry.toLowerCase());
    if ('problem' in parsed) return { problem: `${JSON.stringify(entry)} ${parsed.problem}` };
    for (const port of parsed.ports) {
      const key = `${port.address} ${port.protocol} ${port.publishedPort || `any for ${port.targetPort}`}`;
      if (ports.has(key)) return { problem: `${JSON.stringify(entry)} repeats a port of ${port.address}` };
      if (ports.set(key, port).size > PORTS_MAX) return { problem: `must name at most ${PORTS_MAX} ports` };
    }
  }
  return ports.size === 0 ? { problem: 'must name at least one port' } : { ports: [...ports.values()] };
}

/** The private ports of a spec. None if the label is invalid, which only a stock manager accepts. */
export function privatePortsOf(spec: TaskSpec | undefined): readonly PrivatePort[] {
  const value = containerLabelsOf(spec)[PUBLISH_LABEL];
  if (value === undefined) return NONE;
  const parsed = parsePrivatePorts(value);
  return 'ports' in parsed ? parsed.ports : NONE;
}

/** Whether a new task could not start on a node before the old one has stopped. */
export function holdsPrivatePort(spec: TaskSpec | undefined): boolean {
  return privatePortsOf(spec).some(({ publishedPort }) => publishedPort !== 0);
}

/** The address of a private port in a task's status. There is no field for it, so it is stored as the port's name. */
export function privateAddressOf({ name }: PortConfig): string | undefined {
  return parseIp(name) === undefined ? undefined : name;
}

function parseEntry(entry: string): Parsed {
  const [, host, outer = '', inner = '', protocolName = 'tcp'] = ENTRY.exec(entry) ?? [];
  if (host === undefined) return { problem: 'must have the form ADDRESS:PUBLISHED:TARGET[/PROTOCOL]' };
  const address = addressOf(host);
  const protocol = PROTOCOLS.get(protocolName);
  if (address === undefined) return { problem: 'must begin with an IP address or a subnet' };
  if (/^(0\.0\.0\.0|::)(\/0)?$/.test(address)) {
    return { problem: 'means every address: name one, or publish the port under "ports" (--publish)' };
  }
  if (protocol === undefined) return { problem: 'must have the protocol tcp, udp or sctp' };
  const targets = rangeOf(inner);
  const published = outer === '' || outer === '0' ? targets?.map(() => 0) : rangeOf(outer);
  if (targets === undefined || published === undefined) {
    return { problem: `must have ports from 1 to ${PORT_MAX}, or ascending ranges of them` };
  }
  if (published.length !== targets.length) return { problem: 'must have as many published ports as target ports' };
  return {
    ports: targets.map((targetPort, at) => ({ address, protocol, publishedPort: published[at] ?? 0, targetPort })),
  };
}

function addressOf(host: string): string | undefined {
  const bare = host === 'localhost' ? '127.0.0.1' : host.replace(/^\[(.+)\](?=\/|$)/, '$1');
  const address = parseIp(bare);
  const subnet = parseSubnet(bare);
  return address === undefined ? subnet && formatSubnet(subnet) : formatIp(address);
}

function rangeOf(text: string): readonly number[] | undefined {
  const [first = 0, last = first, ...more] = text.split('-').map(Number);
  if (more.length > 0 || first < 1 || last < first || last > PORT_MAX) return undefined;
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
