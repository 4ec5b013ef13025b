import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { startWithOwnHosts } from './own-hosts.js';

let directory: string;
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'hosts-'))));
afterEach(() => rmSync(directory, { recursive: true }));

test('the hostname stands for the addresses in the container’s own networks', async () => {
  const file = join(directory, 'hosts');
  const others = '127.0.0.1\tlocalhost\n192.0.2.1\tprinter\n';
  await startWithOwnHosts({ file, hostname: 'web', hidden: '10.0.0.7' }, async () => {
    writeFileSync(file, others);
    appendFileSync(file, '10.0.0.7\tweb.example web\n');
    // Hidden before the first process of the container runs.
    await vi.waitFor(() => expect(readFileSync(file, 'utf8')).toContain('#0.0.0.7'));
    for (const address of ['10.0.1.5', '::ffff:10.0.2.5']) appendFileSync(file, `${address}\tweb\n`);
  });
  expect(readFileSync(file, 'utf8')).toBe(`${others}#0.0.0.7\tweb.example web\n10.0.1.5\tweb\n10.0.2.5       \tweb\n`);
});

test('a container starts even if the engine keeps its files elsewhere', async () => {
  const start = vi.fn(() => Promise.resolve());
  await startWithOwnHosts({ file: join(directory, 'missing/hosts'), hostname: 'web', hidden: '' }, start);
  expect(start).toHaveBeenCalledOnce();
});
