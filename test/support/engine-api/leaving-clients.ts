import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { Readable } from 'node:stream';

import { pack } from 'tar-stream';
import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { words, type DockerCli } from '../engines/docker-cli.js';
import { parseExposition } from '../monitoring/exposition.js';
import { cleanEnvironment } from '../lab/program.js';
import { installedClis } from '../runner/requirements.js';
import { converged } from '../lab/swarm.js';
import { swarmctl, SWARMCTL } from '../lab/swarmctl.js';
import type { Swarmd } from '../lab/swarmd.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';

/** A swarm in which `web.1` is a quiet busybox container on the worker `w1`, and the follower `m2` has an engine. */
export interface LeavingSwarm {
  readonly leader: Swarmd;
  readonly follower: Swarmd;
  /** The follower's Engine API. */
  readonly docker: DockerCli;
  readonly leaderMetricsUrl: string;
  readonly directory: string;
}

type Client = ChildProcessWithoutNullStreams;

/** The streams that clients cause at the leader, directly or through an agent. */
const STREAMS = new Set(['Open', 'Join', 'SubscribeLogs', 'PublishLogs', 'Watch', 'PushImage', 'ReceiveImage']);

/** Output is in full flow after this much. */
const FLOW_BYTES = 2e6;

/** Its sender cannot have ended when the client leaves: all buffers on the way hold less. */
const LARGE_BYTES = 200e6;

/** The ways in which a client leaves a stream that has heavy output. */
const ENDINGS = {
  killed: async (client: Client) => {
    await flowing(client);
    client.kill('SIGKILL');
  },
  interrupted: async (client: Client) => {
    await flowing(client);
    client.kill('SIGINT');
  },
  unread: async (client: Client) => {
    await flowing(client);
    client.stdout.destroy();
  },
  blocked: async (client: Client) => {
    await flowing(client);
    client.stdout.pause();
    await stalled(client);
    client.kill('SIGKILL');
  },
};

/** Tests that clients leave nothing behind, at the leader's socket, at a follower's, and at the Engine API. */
export function leavingTests(swarm: () => LeavingSwarm): void {
  let atRest: Readonly<Record<string, number>>;
  const inTask = (script: string): Promise<string> => swarm().docker.ok(['exec', 'web.1', 'sh', '-c', script]);
  const openCalls = (): Promise<Record<string, number>> => openStreams(swarm().leaderMetricsUrl);
  const opened = (method: string, count: number): Promise<unknown> =>
    waitFor(`${count} calls of ${method}`, async () => (await openCalls())[method] === (atRest[method] ?? 0) + count);

  function atEachSocket(ours: string, stock: string): readonly Client[] {
    const { leader, follower } = swarm();
    return [
      ...[leader, follower].map(({ controlSocket }) => start(SWARMCTL, `--socket ${controlSocket} ${ours}`)),
      start(installedClis().at(-1)?.path ?? '', `--host unix://${follower.socketPath} ${stock}`),
    ];
  }

  async function nothingIsLeft(): Promise<void> {
    await expect.poll(openCalls, { timeout: HEAVY.timeoutMs, interval: 250 }).toEqual(atRest);
    // The engine answers only if no copy holds the container's lock.
    await waitFor('the commands to end', async () => !(await inTask('busybox ps')).includes('cat /huge'), HEAVY);
  }

  beforeAll(async () => {
    await inTask(`busybox truncate -s ${LARGE_BYTES} /huge`);
    await waitFor('earlier tunnels to end', async () => {
      atRest = await openCalls();
      return atRest['Open'] === 0 && atRest['Join'] === 0;
    });
  });

  it('ends streams that have had no byte yet', async () => {
    const clients = [
      ...atEachSocket('task exec web.1 sleep 60', 'exec web.1 sleep 60'),
      ...atEachSocket('task attach web.1', 'attach web.1'),
      ...atEachSocket('service logs --follow web', 'service logs --follow web'),
      ...atEachSocket('watch', 'events'),
    ];
    await Promise.all([opened('Join', 7), opened('PublishLogs', 3), opened('Watch', 1)]);
    // The first copy locks the container, so the others wait for the engine.
    clients.push(...atEachSocket('task cp - web.1:/tmp', 'cp - web.1:/tmp'));
    await opened('Join', 10);
    for (const client of clients) client.kill('SIGKILL');
    await nothingIsLeft();
  });

  it.each([
    ['copies from a task', 'cp web.1:/huge -'],
    ['commands', 'exec web.1 cat /huge'],
  ])('ends %s during heavy output', async (_what, line) => {
    await Promise.all(Object.values(ENDINGS).flatMap((end) => atEachSocket(`task ${line}`, line).map(end)));
    await nothingIsLeft();
  });

  it('ends copies into a task', async () => {
    const leave = async (client: Client): Promise<void> => {
      const archive = pack();
      archive.entry({ name: 'part', size: LARGE_BYTES }).write(Buffer.alloc(1));
      const [header] = (await once(archive, 'data')) as [Buffer];
      await new Promise((resolve) => client.stdin.write(Buffer.concat([header], 15 * FLOW_BYTES), resolve));
      client.kill('SIGKILL');
    };
    await Promise.all(atEachSocket('task cp - web.1:/tmp', 'cp - web.1:/tmp').map(leave));
    await nothingIsLeft();
  });

  it('ends attachments and logs whose readers are behind', async () => {
    const clients = [
      ...atEachSocket('task attach web.1', 'attach web.1'),
      ...atEachSocket('service logs --follow web', 'service logs --follow web'),
    ];
    await Promise.all([opened('Join', 4), opened('PublishLogs', 3)]);
    const flood = inTask(`yes ${'x'.repeat(4_000)} | busybox head -c ${20 * FLOW_BYTES} >/proc/1/fd/1`);
    await Promise.all([flood, ...clients.map(ENDINGS.blocked)]);
    await nothingIsLeft();
  });

  it.each(['leader', 'follower'] as const)('ends the push of an image at the %s', async (name) => {
    const { docker, directory, follower } = swarm();
    const files = pack();
    files.entry({ name }, Buffer.alloc(5 * FLOW_BYTES));
    files.finalize();
    await docker.ok(words(`import - pushed:${name}`), { stdin: Buffer.concat(await Readable.from(files).toArray()) });
    const engine = await stallingEngine(follower.socketPath, `${directory}/${name}.sock`);
    const line = `image push pushed:${name} --node w1 --engine ${engine}`;
    const client = start(SWARMCTL, `--socket ${swarm()[name].controlSocket} ${line}`);
    await Promise.all([opened('PushImage', 1), opened('ReceiveImage', 1)]);
    client.kill('SIGKILL');
    await nothingIsLeft();
  });

  it('ends a move, and lets the volume be used and moved again', async () => {
    const { docker, leader, follower } = swarm();
    const flags = '--label com.swarmkit.data=stay --mount src=rows,dst=/d --stop-signal KILL --no-resolve-image';
    await docker.ok(words(`service create -d --name db ${flags} --constraint node.hostname==w1 busybox sleep 3600`));
    await converged(docker, 'db', 1);
    await docker.ok(words(`exec db.1 busybox fallocate -l ${2 * LARGE_BYTES} /d/table`));
    await docker.ok(words('service update -d --constraint-rm node.hostname==w1 db'));
    for (const { controlSocket } of [leader, follower]) {
      const client = start(SWARMCTL, `--socket ${controlSocket} data move rows --to m2`);
      await waitFor('the copy', async () => (await docker.ok(words('volume ls -q'))).split('\n').includes('rows'));
      client.kill('SIGKILL');
      await waitFor('the half copy to go', async () => (await docker.ok(words('volume ls -q'))) === '');
      await waitFor('the volume to be ready', async () => /w1 +ready /.test(await swarmctl(leader, ['data', 'ls'])));
      await nothingIsLeft();
      expect(await converged(docker, 'db', 1)).toMatchObject([{ Node: 'w1' }]);
    }
  });
}

function start(command: string, line: string): Client {
  const client = spawn(command, words(line), { env: cleanEnvironment() });
  client.stdin.on('error', () => undefined);
  client.stderr.resume();
  onTestFinished(() => void client.kill('SIGKILL'));
  return client;
}

function flowing(client: Client): Promise<void> {
  let bytes = 0;
  return new Promise((resolve, reject) => {
    client.stdout.on('data', (chunk: Buffer) => (bytes += chunk.length) > FLOW_BYTES && resolve());
    client.once('close', () => reject(new Error(`ended after ${bytes} bytes: ${client.spawnargs.join(' ')}`)));
  });
}

/** Waits until the client has read nothing between several looks. */
async function stalled({ pid }: Client): Promise<void> {
  const looks: string[] = [];
  await waitFor('the client to stall', () => {
    looks.push(readFileSync(`/proc/${pid}/io`, 'utf8').split('\n')[0] ?? '');
    return looks.at(-1) === looks.at(-5);
  });
}

/** The number of open calls for each of the methods. */
async function openStreams(metricsUrl: string): Promise<Record<string, number>> {
  const families = parseExposition(await (await fetch(metricsUrl)).text());
  const total = (metric: string, method: string): number =>
    (families.get(`grpc_server_${metric}_total`)?.samples ?? [])
      .filter(({ labels }) => labels['grpc_method'] === method)
      .reduce((sum, { value }) => sum + value, 0);
  return Object.fromEntries([...STREAMS].map((one) => [one, total('started', one) - total('handled', one)]));
}

/** Passes on an engine's answers, and stops in the middle of a long one. Returns its URL. */
async function stallingEngine(socketPath: string, path: string): Promise<string> {
  const server = createServer((client) => {
    const engine = connect(socketPath);
    for (const socket of [client, engine]) socket.on('error', () => undefined);
    client.on('close', () => engine.destroy());
    client.pipe(engine).pipe(client);
    engine.on('data', () => engine.bytesRead > FLOW_BYTES && engine.unpipe().pause());
  });
  await once(server.listen(path), 'listening');
  onTestFinished(() => void server.close());
  return `unix://${path}`;
}
