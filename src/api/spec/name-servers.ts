import { parseIp } from '../../base/index.js';
import type { ServiceSpec } from '../messages.js';
import { containerOfSpec } from '../task.js';

/** Whether Docker reads the text as the address of a name server. Only IPv6 addresses may have a zone. */
export function isNameServer(text: string): boolean {
  return parseIp(/^([^%]*:[^%]*)%./s.exec(text)?.[1] ?? text) !== undefined;
}

/** These are no refusals, because such tasks run on Engine 20.10. */
export function nameServerWarnings(spec: ServiceSpec | undefined): readonly string[] {
  const servers = containerOfSpec(spec?.task)?.dnsConfig?.nameservers ?? [];
  return servers
    .filter((server) => !isNameServer(server))
    .map(
      (server) =>
        `name server ${JSON.stringify(server)} is not an IP address, so Engine 28 and later start no task: give an address without a port, or remove it`,
    );
}
