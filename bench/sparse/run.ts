/** Backs up and moves a sparse file and a dense one, and sends the rows to its parent. */
import { BUSY_DATABASES, startBackupHost } from '../../test/support/backups/busy-databases.js';
import { Lab } from '../../test/support/lab/lab.js';
import { addSwarmd, joinWorker, startMachine } from '../../test/support/installation/machines.js';
import { missing } from '../../test/support/runner/requirements.js';
import { setting } from '../harness/quick.js';
import { rowOf } from '../harness/row.js';

const MEGABYTES = setting('BENCH_MEGABYTES', { usual: 100, quick: 10 });

const lacking = missing(BUSY_DATABASES);
if (lacking.length > 0) {
  process.stderr.write(`skipped: sparse: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const host = await startBackupHost(lab);
  const other = await addSwarmd(lab, await startMachine(lab, host.network, 'w1'));
  await host.run(`docker save sqlite:3 | docker --host unix://${other.dockerd.socketPath} load`);
  await joinWorker(host, other);
  const secondsOf = async (command: string, expected: string): Promise<number> => {
    await host.run('sync');
    const startMs = performance.now();
    const output = await host.run(command);
    if (!output.includes(expected) || output.includes('warning')) throw new Error(`${command}: ${output}`);
    return (performance.now() - startMs) / 1_000;
  };
  const measure = async (stack: string, strideMib: number) => {
    await host.run('swarmctl node pause w1');
    await host.deploy(stack, busyFile(strideMib), { 'com.swarmkit.backup.test': 'off' });
    await host.run('swarmctl node activate w1');
    const backup = await secondsOf(`swarmctl data backup ${stack}_data`, 'were paused');
    const move = await secondsOf(`swarmctl data move ${stack}_data --to w1`, 'w1');
    await host.run(`swarmctl stack rm ${stack}`);
    return { backup, move };
  };
  const [sparse, dense] = [await measure('sparse', 1_024), await measure('dense', 1)];
  const rows = (['backup', 'move'] as const).flatMap((work) => [
    rowOf(`${work}: ${MEGABYTES} MB in a file of ${MEGABYTES} GiB, beside a dense one`, 's', sparse[work], dense[work]),
    rowOf(`${work}: ratio (goal: 1.5)`, '×', sparse[work] / dense[work], undefined),
  ]);
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();

/** A service whose file has 1 MiB of data at each stride. It rewrites ten pages a second. */
function busyFile(strideMib: number): object {
  const script = `write() { dd if=/dev/urandom of=/data/file bs=4k seek=$(($1 * ${strideMib * 256})) count=$2 conv=notrunc status=none; }
    [ -e /data/file ] || for n in $(seq 0 ${MEGABYTES - 1}); do write $n 256; done
    truncate -s ${MEGABYTES * strideMib}M /data/file; touch /tmp/ready
    while sleep 0.1; do write $((RANDOM % ${MEGABYTES})) 1; done`;
  return {
    image: 'sqlite:3',
    command: ['sh', '-ec', script],
    volumes: ['data:/data'],
    healthcheck: { test: 'test -e /tmp/ready', start_period: '5m', start_interval: '200ms' },
    stop_signal: 'SIGKILL',
  };
}
