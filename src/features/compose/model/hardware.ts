import { DEVICES_LABEL, GPUS_LABEL, PID_LABEL, PRIVILEGED_LABEL } from '../../devices/model/index.js';
import type { Named, NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Translates `devices`, `gpus`, `privileged` and `pid` into container labels, because a swarm's spec has no fields for
 * them.
 */
export function hardwareLabels(namedService: NamedService, remarks: Remarks): Named<string | undefined> {
  return {
    [DEVICES_LABEL]: devicesOf(namedService, remarks).join(',') || undefined,
    [GPUS_LABEL]: gpusOf(namedService, remarks),
    [PRIVILEGED_LABEL]: namedService.service.privileged === true ? 'true' : undefined,
    [PID_LABEL]: pidOf(namedService, remarks),
  };
}

function pidOf({ name, service: { pid } }: NamedService, remarks: Remarks): string | undefined {
  if (!pid || pid === 'host') return pid || undefined;
  remarks.refuse(`services.${name}.pid`, 'tasks do not see the processes of other containers: use host, or remove it');
  return undefined;
}

function devicesOf({ name, service }: NamedService, remarks: Remarks): readonly string[] {
  return (service.devices ?? []).map((device, at) => {
    const text =
      typeof device === 'string'
        ? device
        : `${device['source']}:${device['target'] ?? device['source']}:${device['permissions'] ?? 'rwm'}`;
    if (!text.startsWith('/dev/')) {
      remarks.refuse(`services.${name}.devices.${at}`, 'nodes offer devices by path: name one in /dev, or use gpus');
    }
    return text;
  });
}

/** The number of GPUs that the service asks for, or `all`. Undefined if it asks for none. */
function gpusOf({ name, service }: NamedService, remarks: Remarks): string | undefined {
  const requests = {
    gpus: service.gpus,
    'deploy.resources.reservations.devices': service.deploy?.resources?.reservations?.devices,
  };
  const counts = Object.entries(requests).flatMap(([key, list = []]) =>
    list.map(({ driver = 'nvidia', capabilities = [], count = -1 }, at) => {
      if (driver !== 'nvidia' || capabilities.some((one) => !['gpu', 'compute', 'utility'].includes(one))) {
        const remedy = 'use capabilities: [gpu], or name the card under devices';
        remarks.refuse(`services.${name}.${key}.${at}`, `a swarm assigns only NVIDIA GPUs for computing: ${remedy}`);
      }
      return count;
    }),
  );
  if (counts.length === 0) return undefined;
  return counts.includes(-1) ? 'all' : String(counts.reduce((sum, count) => sum + count));
}
