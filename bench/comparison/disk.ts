import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';

import { textOf } from '../harness/processes.js';

const SECTORS_PER_MIB = 2_048;

/**
 * What all programs have written to the managers' disk so far. NaN if that is no block device.
 *
 * A process's own `write_bytes` would mislead: it counts a whole folio of the page cache for each small write. In our
 * log, which writes zeros ahead, that can be fifty times what reaches the disk.
 */
export function writtenMib(): number {
  execFileSync('sync', ['--file-system', tmpdir()]);
  const device = execFileSync('stat', ['--printf=%Hd:%Ld', tmpdir()], { encoding: 'utf8' });
  return Number(textOf(`/sys/dev/block/${device}/stat`).split(/\s+/)[6]) / SECTORS_PER_MIB;
}
