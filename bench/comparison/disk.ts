import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';

import { numberIn, textOf } from '../harness/processes.js';

const SECTORS_PER_MIB = 2_048;

/** What all programs have written to the managers' disk so far. NaN if that is no block device. */
export function writtenMib(): number {
  execFileSync('sync', ['--file-system', tmpdir()]);
  const device = execFileSync('stat', ['--printf=%Hd:%Ld', tmpdir()], { encoding: 'utf8' });
  return Number(textOf(`/sys/dev/block/${device}/stat`).split(/\s+/)[6]) / SECTORS_PER_MIB;
}

/**
 * What one process has written so far, whatever others do. It leaves out the file system's journal. The kernel counts
 * a whole folio of the page cache for each small write, even if less reaches the disk.
 */
export function writtenMibBy(pid: number): number {
  return numberIn(pid, 'io', 'write_bytes') / 2 ** 20;
}
