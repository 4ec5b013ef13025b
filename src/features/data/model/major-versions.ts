import { imageOfSpec } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { servicesOf } from './data-records.js';
import { servedFiles } from './servers.js';

/** The images whose tags tell the major version of PostgreSQL. `pgautoupgrade` is missing: it converts old files. */
const MAJOR_VERSIONS = [
  /(?:^|\/)(?:postgres|postgresql|postgis):(9\.\d|[1-9]\d)(?!\d)/,
  /(?:^|\/)(?:pgvector|pgvecto-rs|timescaledb|timescaledb-ha):(?:[^@]*-)?pg(\d\d)(?!\d)/,
];

export function majorVersionOf(image: string): string | undefined {
  return MAJOR_VERSIONS.map((pattern) => pattern.exec(image)?.[1]).find((version) => version !== undefined);
}

/** The image of the database server whose files are in the volume. Empty if it has none. */
export function serverImageOf(tx: ReadTransaction, volume: string): string {
  const server = servicesOf(tx, [volume]).find(({ spec }) => servedFiles(spec)?.source === volume);
  return imageOfSpec(server?.spec?.task);
}
