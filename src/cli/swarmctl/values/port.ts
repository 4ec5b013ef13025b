import {
  create,
  PortConfig_Protocol,
  PortConfigSchema,
  type PortConfig,
  type PortConfig_PublishMode,
} from '../../../api/index.js';
import { parsePrivatePorts, PUBLISH_LABEL } from '../../../features/ports/model/index.js';
import { badValue } from '../usage-error.js';

const PROTOCOLS: ReadonlyMap<string, PortConfig_Protocol> = new Map([
  ['tcp', PortConfig_Protocol.TCP],
  ['udp', PortConfig_Protocol.UDP],
  ['sctp', PortConfig_Protocol.SCTP],
]);

const PORT_MAX = 65_535;

const ALLOWED =
  'write published:target[/protocol], such as 8080:80, or name:target[/protocol][:published[/protocol]], such as ' +
  'web:80/tcp:8080/tcp, with ports up to 65535 and tcp, udp or sctp';

/** A published port in docker's syntax, without an address: ports are published on all addresses of a node. */
const PUBLISHED_FIRST = /^(\d+):(\d+)((?:\/[a-z]+)?)$/i;

/**
 * Parses a port: `name:target[/protocol][:published[/protocol]]` with equal protocols, or
 * `published:target[/protocol]`. A name must contain a letter, so that it differs from ports and addresses.
 */
export function parsePort(flag: string, text: string, publishMode: PortConfig_PublishMode): PortConfig {
  // A port may be named localhost.
  if (/^\s*[\d[]/.test(text) && 'ports' in parsePrivatePorts(text)) {
    throw badValue(flag, text, `for a port on one address, use --container-label ${PUBLISH_LABEL}=${text.trim()}`);
  }
  const [name = '', targetText, publishedText, ...more] = text.trim().replace(PUBLISHED_FIRST, ':$2$3:$1$3').split(':');
  if (name !== '' && !/[a-z]/i.test(name)) throw badValue(flag, text, ALLOWED);
  const target = side(targetText);
  const published = publishedText === undefined ? undefined : side(publishedText);
  if (target === undefined || target.port === 0 || more.length > 0) throw badValue(flag, text, ALLOWED);
  if (publishedText !== undefined && published === undefined) throw badValue(flag, text, ALLOWED);
  if (published !== undefined && published.protocol !== target.protocol) {
    throw badValue(flag, text, 'target and published port must have the same protocol');
  }
  return create(PortConfigSchema, {
    name,
    protocol: target.protocol,
    targetPort: target.port,
    publishedPort: published?.port ?? 0,
    publishMode,
  });
}

/** Parses `target[/protocol]` or `published:target[/protocol]`, and returns a test for the ports that it names. */
export function parsePortFilter(flag: string, text: string): (port: PortConfig) => boolean {
  const [, published, rest] = /^(?:(\d+):)?(.*)$/.exec(text.trim()) ?? [];
  const target = side(rest);
  if (target === undefined) throw badValue(flag, text, 'write [published:]target[/protocol], such as 80 or 53/udp');
  return ({ targetPort, protocol, publishedPort }) =>
    targetPort === target.port && protocol === target.protocol && Number(published ?? publishedPort) === publishedPort;
}

function side(text: string | undefined): { readonly port: number; readonly protocol: PortConfig_Protocol } | undefined {
  const match = /^(\d{1,5})(?:\/([a-z]+))?$/i.exec(text ?? '');
  const port = Number(match?.[1]);
  const protocol = PROTOCOLS.get((match?.[2] ?? 'tcp').toLowerCase());
  return match === null || protocol === undefined || port > PORT_MAX ? undefined : { port, protocol };
}
