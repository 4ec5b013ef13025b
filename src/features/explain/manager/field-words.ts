import type { JsonValue } from '@bufbuild/protobuf';

import { humanSize } from '../../../base/index.js';
import { valueKindAt, type Path } from './shown-values.js';
import { isObject } from './spec-diff.js';

/** Fields that only group others, and so do not appear in titles. */
const GROUPING_FIELDS =
  /^(annotations|task|container|replicated|endpoint|privileges|test|file|(volume|bind|tmpfs|pull)Options)$/;

/** The words for fields whose own names would be unclear. */
const WORDS = new Map(
  Object.entries({
    replicatedJob: 'job',
    labels: 'label',
    env: 'variable',
    mounts: 'mount',
    ports: 'port',
    secrets: 'secret',
    configs: 'config',
    networks: 'network',
    ulimits: 'ulimit',
    sysctls: 'sysctl',
    driverAttachmentOpts: 'option',
    command: 'entrypoint',
    args: 'command',
    healthcheck: 'health check',
    dir: 'working directory',
    hosts: 'extra hosts',
    dnsConfig: 'DNS',
    driverConfig: 'driver',
    createmountpoint: 'create_host_path',
    registryAuth: 'registry login',
    nanoCpus: 'CPUs',
    memoryBytes: 'memory',
    swapBytes: 'swap',
    sizeBytes: 'size',
    forceUpdate: 'forced restart',
  }),
);

/** The words for a field, such as `health check`, `interval`. The first `from` names are left out. */
export function wordsOf(path: Path, from: number): readonly string[] {
  const words = path.map((name, at) => {
    if (valueKindAt(path.slice(0, at)) === 'map') return name;
    if (name === 'labels' && path[at - 1] === 'container') return 'container label';
    if (name === 'options' && at < path.length - 1) return 'option';
    if (GROUPING_FIELDS.test(name)) return '';
    return WORDS.get(name) ?? name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  });
  return words.slice(from).filter((word) => word !== '');
}

export function valueText(path: Path, value: JsonValue): string {
  const valueKind = valueKindAt(path);
  if (Array.isArray(value))
    return valueKind === 'text' ? JSON.stringify(value) : value.map((item) => valueText(path, item)).join(', ');
  if (isObject(value))
    return Object.entries(value)
      .map(([key, item]) => valueText([...path, key], item))
      .join(' ');
  const text = textOf(value);
  if (valueKind === 'enum') return text.toLowerCase().replaceAll('_', '-');
  if (valueKind === 'plain' && path.at(-1) === 'nanoCpus') return String(Number(text) / 1e9);
  if (valueKind === 'plain' && path.at(-1)?.endsWith('Bytes') === true) return humanSize(BigInt(text));
  if (valueKind === 'plain' && path.at(-1) === 'mode') return `0${Number(text).toString(8)}`;
  return value === '' ? '""' : text;
}

export function textOf(value: JsonValue | undefined): string {
  return typeof value === 'string' ? value : JSON.stringify(value ?? undefined) || '';
}
