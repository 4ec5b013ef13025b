import { wrongLabel, type ServiceSpec } from '../../../api/index.js';
import { GROUP_LABEL } from '../../../specs/labels.js';

/** Ports that the engine lists for the container, where proxies look for them. */
export const EXPOSE_LABEL = 'com.swarmkit.expose';

export function checkGroupLabel(value: string, { mode }: ServiceSpec): void {
  if (!/^[\w.-]+$/.test(value)) throw wrongLabel(GROUP_LABEL, value, 'must have only letters, digits and _ . -', 'app');
  if (mode.case === 'global' || mode.case === 'globalJob') {
    throw wrongLabel(GROUP_LABEL, value, 'a global service runs on every node: remove the label', '');
  }
}

/** As `80/tcp`. */
export function parseExposedPorts(value: string): readonly string[] {
  return value.split(',').flatMap((entry) => {
    const [, from, to = from, protocol = 'tcp'] = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/.exec(entry.trim()) ?? [];
    const first = Number(from);
    const last = Number(to);
    if (!(first >= 1 && first <= last && last <= 65_535)) {
      throw wrongLabel(EXPOSE_LABEL, value, 'must be a list of ports from 1 to 65535', '80,7000-7005,53/udp');
    }
    return Array.from({ length: last - first + 1 }, (_, at) => `${first + at}/${protocol}`);
  });
}
