// The guide's programs as real processes, which are paused and killed.
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';

import { expect, it, onTestFinished } from 'vitest';

import { inProcessExecutor, startNode } from '../../../src/embed/index.js';
import { Watcher } from '../../scenarios/client/swarm.js';
import { guideFiles } from '../../support/installation/library.js';
import { ROOT } from '../../support/installation/package.js';
import { freePort } from '../../support/lab/free-port.js';
import { waitFor } from '../../support/lab/wait.js';

const PATIENTLY = { timeoutMs: 90_000 };
const KILLS = 20;

/** A project with the guide's files, which uses this checkout. */
function newProject() {
  const directory = mkdtempSync(`${tmpdir()}/guide-`);
  const children = new Set<ChildProcess>();
  const kill = async (child: ChildProcess): Promise<void> => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  };
  onTestFinished(async () => {
    await Promise.all([...children].map(kill));
    rmSync(directory, { recursive: true });
  });
  mkdirSync(`${directory}/node_modules`);
  symlinkSync(ROOT, `${directory}/node_modules/swarmkit-ts`);
  const files = guideFiles(ROOT).set('package.json', '{ "type": "module" }');
  for (const [name, code] of files) writeFileSync(`${directory}/${name}`, code);
  const run = (args: readonly string[], onLine: (line: string) => void, env = {}): ChildProcess => {
    const options = { cwd: directory, env: { ...process.env, ...env } };
    const child = spawn(process.execPath, args, { ...options, stdio: ['ignore', 'pipe', 'inherit'] });
    createInterface(child.stdout).on('line', onLine);
    children.add(child);
    return child;
  };
  return { directory, files, run, kill };
}

it('runs the timer once among three identical processes, through kills and pauses', { timeout: 600_000 }, async () => {
  const { files, run, kill } = newProject();
  expect(files.get('timer.ts')?.split('\n').length).toBeLessThan(30);
  const ports = [await freePort(), await freePort(), await freePort()];
  const env = { PEERS: ports.map((port) => `127.0.0.1:${port}`).join(), SECRET: randomBytes(16).toString('hex') };
  const ticks: { readonly by: string; readonly count: number }[] = [];
  const start = (by: string) => run(['timer.ts', by], (line) => ticks.push({ by, count: Number(line.slice(5)) }), env);
  const processes = new Map(['a', 'b', 'c'].map((name) => [name, start(name)]));
  const nextTick = (): Promise<string> => {
    const before = ticks.length;
    return waitFor('a tick', () => ticks[before] && ticks.at(-1)?.by, PATIENTLY);
  };

  let holder = await nextTick();
  for (let round = 0; round < KILLS; round++) {
    await kill(processes.get(holder)!);
    processes.set(holder, start(holder));
    holder = await nextTick();
    if (round % 7 !== 3) continue;
    const paused = processes.get(holder)!;
    paused.kill('SIGSTOP');
    await waitFor('another holder', () => ticks.at(-1)?.by !== holder, PATIENTLY);
    paused.kill('SIGCONT');
    holder = await nextTick();
  }

  expect([...processes.values()].map(({ exitCode }) => exitCode)).toEqual([null, null, null]);
  const counts = ticks.map(({ count }) => count);
  expect(counts).toEqual([...new Set(counts)].sort((a, b) => a - b));
  // A holder that ends between its write and its line leaves a gap. The faults come right after a line, so that is rare.
  expect(counts.at(-1)! - counts.length).toBeLessThan(KILLS / 4);
});

it('keeps the services of sites while copies of the controller are paused and killed', {
  timeout: 300_000,
}, async () => {
  const { directory, run, kill } = newProject();
  const executor = inProcessExecutor((task, signal) => task.sleep(Infinity, signal));
  await using node = await startNode({ stateDir: `${directory}/state`, executor });
  const main = `import { connect } from 'swarmkit-ts/client';
    import { runSites } from './controller.ts';
    await runSites(await connect({ socket: process.argv[2] }), new AbortController().signal);`;
  writeFileSync(`${directory}/main.ts`, main);
  const startCopy = () => run(['main.ts', node.controlSocket], () => undefined);
  const sites = node.client.resources<{ image: string; replicas: number }>('site');
  const create = (name: string) => sites.create({ name, payload: { image: 'one', replicas: 1 } });
  const watcher = new Watcher(node.client.services.watch());
  const texts = (services = watcher.objects) =>
    services?.map(({ spec }) => `${spec.name} ${spec.task.container?.image}`);
  const runs = (...wanted: string[]) =>
    waitFor(wanted.join(), () => texts()?.sort().join() === wanted.join(), PATIENTLY);

  for (const name of ['example.org', 'blog', 'old']) await create(name);
  const first = startCopy();
  await runs('site-blog one', 'site-old one');
  first.kill('SIGSTOP');
  const second = startCopy();
  await create('shop');
  await sites.update('blog', ({ payload }) => void (payload.image = 'two'));
  await sites.remove('old');
  await runs('site-blog two', 'site-shop one');
  const settled = watcher.events.length;

  first.kill('SIGCONT');
  await create('wiki');
  await runs('site-blog two', 'site-shop one', 'site-wiki one');
  await kill(second);
  await sites.remove('wiki');
  await runs('site-blog two', 'site-shop one');
  for (const { objects } of watcher.events.slice(settled)) {
    expect(texts(objects)).toEqual(expect.arrayContaining(['site-blog two', 'site-shop one']));
  }
  expect((await sites.get('example.org')).status?.error).toContain('DNS name');
});
