import { containerLabelsOf, parseSwitch, unlessWrong, wrongLabel, type TaskSpec } from '../../../api/index.js';
import { DEVICES_LABEL, GPUS_LABEL, PID_LABEL, PRIVILEGED_LABEL } from './labels.js';

/** The kind of generic resource under which nodes offer their cards. */
export const GPU_RESOURCE = 'gpu';

const GPUS_MAX = 999;
const PERMISSIONS = /^(?!.*(.).*\1)[rwm]{1,3}$/;

export interface Device {
  readonly hostPath: string;
  readonly containerPath: string;
  /** Some of `rwm`: read, write, make device files. */
  readonly permissions: string;
}

/** The devices and privileges that a container gets on its node. */
export interface Rights {
  readonly devices: readonly Device[];
  /** The number of cards that it has to itself, or all of them, shared. */
  readonly gpus: number | 'all';
  readonly privileged: boolean;
  /** Whether it sees the processes of its machine, as with `docker run --pid host`. */
  readonly hasHostPid: boolean;
}

/** What the container's labels ask for. A wrong label asks for nothing. */
export function rightsOf(spec: TaskSpec | undefined): Rights {
  const {
    [DEVICES_LABEL]: devices,
    [GPUS_LABEL]: gpus,
    [PRIVILEGED_LABEL]: privileged,
    [PID_LABEL]: pid,
  } = containerLabelsOf(spec);
  return {
    devices: unlessWrong(() => parseDevices(devices)) ?? [],
    gpus: unlessWrong(() => parseGpus(gpus)) ?? 0,
    privileged: unlessWrong(() => parsePrivileged(privileged)) ?? false,
    hasHostPid: pid !== undefined && unlessWrong(() => parsePid(pid)) === true,
  };
}

/** Reads `HOST[:CONTAINER][:PERMISSIONS]`, as `docker run --device` does, with commas or line ends between devices. */
export function parseDevices(value = ''): readonly Device[] {
  const refuse = (problem: string): never => {
    throw wrongLabel(DEVICES_LABEL, value, problem, '/dev/ttyUSB0:/dev/zigbee:rw,/dev/dri');
  };
  const entries = value.split(/[,\n]/).filter((entry) => entry.trim() !== '');
  const devices = entries.map((entry) => parseDevice(entry, refuse));
  const targets = new Set<string>();
  for (const { containerPath } of devices) {
    if (targets.has(containerPath)) refuse(`two devices are at ${containerPath} in the container`);
    targets.add(containerPath);
  }
  return devices;
}

function parseDevice(entry: string, refuse: (problem: string) => never): Device {
  // Names under /dev/serial/by-id and by-path contain colons, so a colon separates only before a path or the last word.
  const [, paths = entry, word] = /^(.*):\s*([a-z]*)\s*$/is.exec(entry) ?? [];
  const permissions = word?.toLowerCase() ?? 'rwm';
  if (!PERMISSIONS.test(permissions))
    refuse('a colon must be followed by a path, or some of the permissions r, w and m');
  const [hostPath = '', containerPath = hostPath, ...more] = paths
    .split(/:(?=\s*\/)/)
    .map(
      (path) =>
        devicePath(path) ?? refuse(`${JSON.stringify(path.trim())} must be a path below /dev, without ".." and spaces`),
    );
  if (more.length > 0) refuse('write HOST[:CONTAINER][:PERMISSIONS], with commas between devices');
  return { hostPath, containerPath, permissions };
}

/** The path in its usual spelling; undefined if it is not below /dev. */
export function devicePath(text: string): string | undefined {
  const given = text.trim();
  const names = given.split('/').filter((name) => name !== '' && name !== '.');
  const isBelow = given.startsWith('/') && names[0] === 'dev' && names.length > 1 && !names.includes('..');
  return isBelow && !/[\s,;\p{C}]|:\//u.test(given) ? `/${names.join('/')}` : undefined;
}

export function parseGpus(value = ''): Rights['gpus'] {
  const word = value.trim().toLowerCase();
  if (word === 'all') return word;
  if (/^\d*$/.test(word) && Number(word) <= GPUS_MAX) return Number(word);
  throw wrongLabel(GPUS_LABEL, value, `must be all, or a whole number up to ${GPUS_MAX}`, '1');
}

export function parsePrivileged(value = 'false'): boolean {
  return parseSwitch(PRIVILEGED_LABEL, value);
}

/** Whether the value asks for the machine's process namespace, which is the only one that a task can share. */
export function parsePid(value: string): boolean {
  if (value.trim() !== 'host') throw wrongLabel(PID_LABEL, value, 'must be host', 'host');
  return true;
}
