import assert from 'node:assert';

import { errorText, randomInt } from '../../../src/base/index.js';
import { dataRecords } from '../../../src/features/data/model/index.js';
import { HOST_RECORDS } from '../../../src/features/proxy/model/certificates.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { by } from '../../../src/store/index.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import { Faults, withoutFaults, type Fault } from './faults.js';
import { Stage } from './stage.js';

const ROUNDS = 2;
const FAULTS_MAX = 40;
const FAILURE_CODES = new Set(['feature-failed', 'check-failed']);
const WITH_VOLUMES = ['shop_db', 'shop_web'];

/** Random functions of the features throw, once or permanently, on managers and nodes, while a user works. */
export function runBugs(options: SeedOptions): Promise<{ readonly trace: readonly string[] }> {
  return runSeed(options, async (note) => {
    const random = new SeededRandom(options.seed);
    const stage = new Stage(options.seed, note);
    const { cluster } = stage.swarm;
    await stage.start(1 + (options.seed % 2));
    using faults = new Faults(random, cluster.clock);
    await checkAllWorks(stage);
    for (let round = 0; round < ROUNDS; round++) {
      const active = faults.begin(1 + randomInt(random, FAULTS_MAX));
      try {
        await stage.work();
        await checkTasks(stage, active);
        await checkReports(stage, active);
      } finally {
        for (const { point, thrown } of active) if (thrown > 0) note?.(`# ${point} has thrown ${thrown} times`);
        for (const { name, lastEnd } of cluster.machines.values()) {
          assert(lastEnd === undefined, `${name} has ended: ${errorText(lastEnd?.error)}`);
        }
      }
      faults.end();
    }
    // Back-offs end within a minute. The finding lasts five minutes by the wall clock, most of which can be skipped.
    await cluster.step(30_000);
    cluster.clock.jump(200_000);
    await cluster.step(30_000);
    await checkAllWorks(stage);
    // Node.js reports a rejection without a handler only between turns of its event loop.
    await new Promise(setImmediate);
  });
}

async function checkAllWorks(stage: Stage): Promise<void> {
  const { cluster } = stage.swarm;
  assert.deepEqual(await stage.work(), []);
  await checkTasks(stage, []);
  assert.equal(stage.running('site').length, 1, 'site does not run');
  assert(cluster.view((tx) => HOST_RECORDS.get(tx, stage.hostName))?.ordered, 'a host name has no certificate');
  assert.deepEqual(
    (await stage.findings())?.filter(({ code }) => FAILURE_CODES.has(code)),
    [],
  );
}

async function checkTasks(stage: Stage, faults: readonly Fault[]): Promise<void> {
  const { cluster } = stage.swarm;
  for (const { id, nodeId } of stage.running('plain')) cluster.machineOf(nodeId)?.executor.crash(id, 1);
  await cluster.step(60_000);
  stage.checkData();
  // A broken guard refuses to start tasks.
  if (breaks(faults, /agent\/.* (stepFor|serverStepFor|withBackupPipe)$/)) return;
  if (!isHeldByModel(stage, 'plain', faults)) assert.equal(stage.running('plain').length, 2, 'tasks were not replaced');
  // To end a move, the leader has to read and write the volume's record.
  if (!breaks(faults, /^data\/(manager\/(keeper|volume-locks|data-server|volume-work-queue)|model\/data-record)/)) {
    for (const { volume, movingTo } of withoutFaults(() => cluster.view(dataRecords)))
      assert(movingTo === '', `a move holds ${volume}`);
  }
  if (breaks(faults, /^(data|tunnels)\/|^backups\/manager\/restore(r|-records)/)) return;
  // A restore holds its tasks back until it can finish, and tells the user why.
  if (faults.some(({ isLasting, text }) => isLasting && stage.output.includes(`waiting: ${text}`))) return;
  for (const name of WITH_VOLUMES.filter((one) => !isHeldByModel(stage, one, faults)))
    assert.equal(stage.running(name).length, 1, `${name} does not run`);
}

/** An error that keeps coming is a finding, or else the user sees it in the answer to a command or in a task. */
async function checkReports(stage: Stage, faults: readonly Fault[]): Promise<void> {
  const { cluster } = stage.swarm;
  const repeated = faults.filter(({ thrown }) => thrown > 3);
  await cluster.step(25_000);
  const findings = await stage.findings();
  const tasks = cluster.view((tx) => tx.find('task', by.all()));
  const isReported = ({ text }: Fault) => cluster.errors.some(({ fields }) => String(fields['error']).includes(text));
  const isShown = ({ text }: Fault) =>
    stage.output.includes(text) || tasks.some(({ status }) => status?.err.includes(text));
  // The doctor checks the paths too, and ends with the error of that check.
  const isDoctorBroken = findings === undefined && faults.some((one) => one.point.startsWith('paths/') && isShown(one));
  for (const fault of isDoctorBroken ? [] : repeated) {
    if (isShown(fault) || !isReported(fault) || faults.some(({ point }) => /^(findings|operator)\//.test(point)))
      continue;
    assert(
      findings?.some(({ code }) => FAILURE_CODES.has(code)),
      `${fault.text} is no finding`,
    );
  }
  // Work that fails in two places at once ends with only one of the errors.
  const toldMs = new Set(
    faults.filter((one) => isShown(one) || isReported(one)).flatMap(({ timesMs }) => [...timesMs]),
  );
  const hidden = repeated.filter(({ timesMs }) => !timesMs.isSubsetOf(toldMs)).map(({ text }) => text);
  assert(hidden.length === 0, `hidden errors: ${hidden.join()}`);
}

/** Guards and affinities ask the models. While one is broken, a task may be held back, but it has to say so. */
function isHeldByModel(stage: Stage, service: string, faults: readonly Fault[]): boolean {
  const causes = faults.filter((one) => breaks([one], /\/model\//)).map(({ text }) => text);
  if (causes.length > 0 && WITH_VOLUMES.includes(service)) causes.push('an internal error');
  return stage.tasks(service).some(({ status }) => causes.some((cause) => status?.err.includes(cause)));
}

function breaks(faults: readonly Fault[], points: RegExp): boolean {
  return faults.some(({ point, isLasting, thrown }) => isLasting && thrown > 0 && points.test(point));
}
