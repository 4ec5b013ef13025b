// A program that embeds nodes, as the package exports them. It prints its figures as JSON.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';

import type { Invitation } from '../../src/embed/index.js';
import { importLibrary } from './library.js';

const [part, idleMs, invitation] = process.argv.slice(2);
const directory = mkdtempSync(`${tmpdir()}/embedded-`);
process.on('exit', () => rmSync(directory, { recursive: true }));
process.stdout.write(JSON.stringify(await (part === 'start' ? firstTaskMs() : idleMebibytes())));

/** From before the import until each of a manager and two workers runs a task. */
async function firstTaskMs(): Promise<number> {
  const startMs = performance.now();
  const { inProcessExecutor, startNode } = await importLibrary();
  const optionsOf = (name: string, onTask: () => void) => ({
    stateDir: `${directory}/${name}`,
    executor: inProcessExecutor(async () => onTask()),
  });
  const [first, ...others] = [0, 1, 2].map(() => Promise.withResolvers<void>());
  await using manager = await startNode(optionsOf('manager', () => first?.resolve()));
  const join = manager.invite();
  const workers = await Promise.all(
    others.map(({ resolve }, at) => startNode({ ...optionsOf(`${at}`, resolve), join })),
  );
  await manager.client.services.create({ name: 'first', task: { container: { image: 'first' } }, global: {} });
  await Promise.all([first?.promise, ...others.map(({ promise }) => promise)]);
  const elapsedMs = performance.now() - startMs;
  await Promise.all(workers.map((worker) => worker.close()));
  return elapsedMs;
}

/** The growth of the resident memory by the import and one node. Nothing forces a garbage collection. */
async function idleMebibytes(): Promise<number> {
  const beforeBytes = process.memoryUsage.rss();
  const { inProcessExecutor, startNode } = await importLibrary();
  const join = invitation === undefined ? undefined : (JSON.parse(invitation) as Invitation);
  await using _node = await startNode({ stateDir: directory, executor: inProcessExecutor(async () => 0), join });
  await setTimeout(Number(idleMs));
  return (process.memoryUsage.rss() - beforeBytes) / 2 ** 20;
}
