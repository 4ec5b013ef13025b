import { appendFile, readFile, rm, truncate, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { DockerCli, runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { missingNumbers } from '../../support/monitoring/numbered-lines.js';
import { eventually } from '../../support/networks/probes.js';
import type { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installPresent } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';
import { shell } from '../../support/traffic/shell.js';

const DRIVERS = ['json-file', 'local'] as const;
const DAMAGES = ['emptied', 'torn', 'nul', 'full', 'rotated', 'clock'] as const;
const SERVICES = DRIVERS.flatMap((driver) =>
  DAMAGES.map((damage) => ({ driver, damage, name: `${damage}-${driver}` })),
);

type Service = (typeof SERVICES)[number];

/** The engine reads nothing after such damage while the container runs. */
const isUnreadable = ({ driver, damage }: Service) => driver === 'local' && ['torn', 'nul', 'full'].includes(damage);

/** Prints numbered lines unless its file `hold` exists, and keeps the last number in another file. */
const COUNT = `trap 'stop=1' TERM; n=0
until [ -n "$$stop" ]; do
  [ -e /control/$$NAME.hold ] || { n=$$((n+1)); echo "$$NAME $$n $$PADDING"; echo $$n >>/control/$$NAME.count; }
  sleep 0.3
done`;

/** One Latin-1 byte, and a line of six pieces. */
const LONG_LINE = `printf '\\351'; busybox head -c 90000 /dev/zero | busybox tr '\\0' x; echo; sleep 9999`;

const STEP_BACK_MS = 300_000;

function stackFile(control: string): object {
  const counters = SERVICES.map(({ driver, damage, name }) => {
    const options = damage === 'rotated' ? { 'max-size': '1k', 'max-file': '100' } : {};
    // Long lines soon need another page of the full disk.
    const environment = { NAME: name, PADDING: damage === 'full' ? 'x'.repeat(900) : '' };
    const volumes = [`${control}:/control`];
    return [
      name,
      { image: 'busybox', command: ['sh', '-c', COUNT], environment, volumes, logging: { driver, options } },
    ];
  });
  const terminal = { image: 'busybox', command: ['sh', '-c', LONG_LINE], tty: true, stop_signal: 'KILL' };
  return { version: '3.8', services: { ...Object.fromEntries(counters), terminal } };
}

requires({ ...MACHINES, newestEngine: true })('damaged container logs', () => {
  const lab = useLab();
  const control = lab.makeDirectory();
  const logPaths = new Map<string, string>();
  let host: Host;
  let containers: string;
  let swarmctl: DockerCli;
  let follower: Program;

  const countOf = async ({ name }: Service) =>
    (await readFile(`${control}/${name}.count`, 'utf8')).split('\n').length - 1;
  const pathOf = ({ name }: Service) => logPaths.get(name) ?? expect.unreachable();
  const ofDamage = (...damages: Service['damage'][]) => SERVICES.filter(({ damage }) => damages.includes(damage));
  const search = async (flags = '') => {
    const { code, stdout, stderr } = await swarmctl.run(words(`stack logs shop --timestamps ${flags}`), HEAVY);
    expect(code, stderr).toBe(0);
    return { out: stdout, err: stderr };
  };
  const printMore = (services: readonly Service[], lines: number) =>
    Promise.all(
      services.map(async (service) => {
        const wanted = (await countOf(service)) + lines;
        await eventually(async () => expect(await countOf(service)).toBeGreaterThanOrEqual(wanted), HEAVY);
      }),
    );
  const unreadableServices = async () => {
    const { stdout } = await swarmctl.run(words('cluster doctor --json'), HEAVY);
    const { findings } = JSON.parse(stdout) as { findings: { code: string; subject: string }[] };
    return findings.flatMap(({ code, subject }) => (code === 'container-log-unreadable' ? subject : [])).sort();
  };

  beforeAll(async () => {
    const namespace = await (await lab.network()).namespace();
    host = await Host.start(lab, 'n1', namespace, await installPresent(lab));
    containers = `${host.dockerd.directory}/data/containers`;
    await shell('mount -t tmpfs -o size=16m none "$containers"', { containers });
    await host.docker.ok(words(`swarm init --advertise-addr ${namespace.address}`));
    swarmctl = new DockerCli(SWARMCTL, host.swarmd.socketPath, control, { SWARM_SOCKET: host.swarmd.controlSocket });
    for (const { name } of SERVICES) await writeFile(`${control}/${name}.count`, '');
    await writeFile(`${control}/stack.json`, JSON.stringify(stackFile(control)));
    await host.docker.ok(words(`stack deploy shop --resolve-image never --compose-file ${control}/stack.json`), HEAVY);
    await printMore(SERVICES, 30);
    for (const { name, driver } of SERVICES) {
      const { Id } = await containerOf(host, `shop_${name}`);
      logPaths.set(name, `${containers}/${Id}/${driver === 'local' ? 'local-logs/container.log' : `${Id}-json.log`}`);
    }
    follower = lab.keep(swarmctl.background('follower', words('stack logs shop --follow --grep -')));
    follower.start();
    await eventually(async () => expect(follower.output).toContain('clock-local 30'), HEAVY);
  }, 300_000);

  it('a long line of a terminal stays whole', async () => {
    expect(await host.docker.ok(words('service logs --raw shop_terminal'))).toMatch(/^\uFFFDx{90000}$/);
    expect((await search('terminal')).out.match(/x{100,}/g)?.join('')).toHaveLength(90_000);
  });

  it('do not hold up a search, and a follower gets the later lines', async () => {
    const others = SERVICES.filter(({ damage }) => damage !== 'full');
    for (const { name } of others) await writeFile(`${control}/${name}.hold`, '');
    await printMore(ofDamage('full'), 3);
    expect((await runCommand('dd', ['if=/dev/zero', `of=${containers}/filler`, 'bs=4k'])).stderr).toContain('No space');
    await printMore(ofDamage('full'), 10);
    await rm(`${containers}/filler`);
    for (const { name } of others) await rm(`${control}/${name}.hold`);

    for (const path of ofDamage('emptied').map(pathOf)) await truncate(path);
    for (const path of ofDamage('torn').map(pathOf)) await appendFile(path, (await readFile(path)).subarray(0, 13));
    for (const path of ofDamage('nul').map(pathOf)) await appendFile(path, Buffer.alloc(509));
    await printMore(SERVICES, 3);
    const readable = SERVICES.filter((service) => !isUnreadable(service));
    const newest = await Promise.all(readable.map(async (service) => `${service.name} ${await countOf(service)} `));
    const lacking = (text: string) => newest.filter((line) => !text.includes(line));
    await search('--tail 5');
    await eventually(async () => expect(lacking(follower.output)).toEqual([]), HEAVY);
    expect(lacking((await search()).out)).toEqual([]);
    const followed = follower.output.match(/(?<=❯ )\S+ \d+/g) ?? [];
    expect(followed).toHaveLength(new Set(followed).size);
    await follower.stop();
  }, 240_000);

  it('are a finding and a named gap where the engine cannot read on', async () => {
    const unreadable = SERVICES.filter(isUnreadable);
    const names = unreadable.map(({ name }) => `shop_${name}`).sort();
    await eventually(async () => expect(await unreadableServices()).toEqual(names), HEAVY);
    const output = await search();
    for (const service of unreadable)
      expect(missingNumbers(output, service.name, await countOf(service))).not.toEqual([]);
  });

  it('have each line once, or in a named gap, after a restart of swarmd and the removal of the stack', async () => {
    await host.swarmd.kill();
    const stepMs = Date.now();
    await printMore(ofDamage('clock'), 8);
    for (const service of ofDamage('clock')) await setBack(pathOf(service), service.driver, stepMs);
    await host.swarmd.startActive();
    await printMore(SERVICES, 20);
    await swarmctl.ok(words('stack rm shop'), HEAVY);
    await eventually(
      async () => expect(await host.dockerd.engine.json('GET', '/containers/json?all=1')).toEqual([]),
      HEAVY,
    );
    const output = await search();
    const lostMax = { emptied: 1, torn: 1, nul: 1, full: 20, rotated: 0, clock: 0 };
    for (const service of SERVICES) {
      const missing = missingNumbers(output, service.name, await countOf(service));
      expect.soft(missing.length, `${service.name}\n${output.err}`).toBeLessThanOrEqual(lostMax[service.damage]);
    }
    expect(output.err).not.toMatch(/shop_(rotated|clock)/);
    const earlyLines = (await search(`--until ${new Date(stepMs - STEP_BACK_MS + 60_000).toISOString()}`)).out;
    for (const { name } of ofDamage('clock')) expect(earlyLines).toContain(`❯ ${name} `);
    expect(await unreadableServices()).toEqual([]);
  }, 240_000);
});

async function containerOf({ dockerd }: Host, service: string): Promise<{ readonly Id: string }> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }));
  const [container] = await dockerd.engine.json<{ Id: string }[]>('GET', `/containers/json?filters=${filters}`);
  return container ?? expect.unreachable();
}

/** Changes the times of the lines since `stepMs` in place, as if the clock had been set back. All tests share the real one. */
async function setBack(path: string, driver: Service['driver'], stepMs: number): Promise<void> {
  const earlier = (ms: number): number => (ms > stepMs ? ms - STEP_BACK_MS : ms);
  const text = await readFile(path, 'latin1');
  const changed =
    driver === 'json-file'
      ? text.replace(/(?<="time":")[^.Z]+/g, (time) =>
          new Date(earlier(Date.parse(`${time}Z`))).toISOString().slice(0, 19),
        )
      : // After its stream, a record has the field `time_nano`: a tag, and a varint of nine bytes.
        text.replace(/(?<=stdout.).{9}/gs, (varint) => {
          const nanos = Buffer.from(varint, 'latin1').reduceRight((sum, byte) => sum * 128n + BigInt(byte % 128), 0n);
          const ms = Number(nanos / 1_000_000n);
          const moved = nanos + BigInt(earlier(ms) - ms) * 1_000_000n;
          const bytes = Array.from(
            { length: 9 },
            (_, at) => Number((moved >> BigInt(7 * at)) % 128n) + (at < 8 ? 128 : 0),
          );
          return String.fromCharCode(...bytes);
        });
  await writeFile(path, changed, { encoding: 'latin1', flag: 'r+' });
}
