import { inspect } from 'node:util';

import { assert, expect, it } from 'vitest';

import { Control, Logs, Operator, Tunnels } from '../../../src/api/index.js';
import { Code, DAY_MS, NEVER, SILENT_LOGGER } from '../../../src/base/index.js';
import { x509 } from '../../../src/ca/x509.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { stateFingerprint } from '../../../src/features/backups/manager/state-plan.js';
import { writeBackup } from '../../../src/features/operator/manager/index.js';
import { DNS_RECORDS, LEGO_SCRIPTS } from '../../../src/features/proxy/model/certificates.js';
import { restore } from '../../../src/node/restore.js';
import { createClient, openTask, type RpcChannel } from '../../../src/rpc/index.js';
import { signCertificate, SimAcmeCa } from '../../../src/sim/acme-ca.test-helper.js';
import { SIM_AEAD } from '../../../src/sim/aead.js';
import { SIM_BACKUP_CRYPTO } from '../../../src/sim/backup-crypto.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SIM_CRYPTO } from '../../../src/sim/crypto.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { CONTROL_SOCKET, STATE_DIR } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { by, secretText } from '../../../src/store/index.js';
import { imageOf, operated } from '../harness/operated-swarm.js';
import { admin, channelOf } from '../users/user-access.js';

const WILDCARD = '*.example.org';
/** As lego 4.35.2 logs it. */
const RATE_LIMIT = 'acme: error: 429 :: urn:ietf:params:acme:error:rateLimited :: too many certificates';
const RATE_LIMIT_LOG = [
  `2027/01/01 10:00:00 [WARN] retry: ${RATE_LIMIT}`,
  '2027/01/01 10:00:00 [DEBUG] POST https://ca.test/order (status: 429): retrying in 12m0s (5 left)',
];
const CALL = { signal: NEVER };

/** A job of lego runs for 40 s. `issue` gives the running one its certificate. */
async function begin(managers: number) {
  const [logs, started] = [[] as string[], new Set<string>()];
  const scripts: Record<string, SimScript> = {
    lego: { runMs: 40_000, exitCode: 0, logs },
    denied: { runMs: 1_000, exitCode: 1, logs: ['2027/01/01 10:00:00 [INFO] begun', '2027/01/01 10:00:01 desec: 401'] },
    limited: { runMs: 1_000, exitCode: 143, logs: RATE_LIMIT_LOG },
    missing: { prepareError: 'no such image' },
  };
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec, serviceId }) => {
      const script = scripts[imageOf(spec)];
      if (script) started.add(serviceId);
      return script ?? {};
    },
  });
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const swarm = operated(cluster);
  await swarm.run('proxy enable --acme-directory https://ca.test/directory --detach');
  const order = async (image: string) => {
    const shell = new TestWorld();
    shell.terminal.files.set('env', 'DESEC_TOKEN=hunter2');
    shell.channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    const { code, err } = await cluster.wait(
      shell.run(`certificate order ${WILDCARD} --dns desec --env-file env --image ${image}`),
    );
    expect(code, err).toBe(0);
    await cluster.step(5_000);
  };
  const issue = async (lifeMs = 600_000, issuer?: Awaited<ReturnType<typeof signCertificate>>) => {
    const secret = cluster.view((tx) => tx.find('secret', by.all()).find(LEGO_SCRIPTS.holds));
    assert(secret);
    const { publicKey } = new x509.Pkcs10CertificateRequest(
      /-+BEGIN CERTIFICATE REQUEST[^']+/.exec(secretText(secret))?.[0] ?? '',
    );
    const life = { fromMs: cluster.clock.nowMs(), untilMs: cluster.clock.nowMs() + lifeMs, ...(issuer && { issuer }) };
    logs[0] = (await signCertificate('lego', { ...life, names: [WILDCARD], publicKey })).pem;
  };
  const certificate = () => cluster.view((tx) => DNS_RECORDS.get(tx, WILDCARD))?.ordered?.certificate;
  const leftovers = () =>
    cluster.view((tx) => [...LEGO_SCRIPTS.all(tx), ...tx.find('service', by.namePrefix('swarmkit-lego'))]);
  const reasons = async (seconds: number) =>
    (await swarm.after(seconds)).filter((text) => /certificate for|lego/.test(text));
  return { ...swarm, started, order, issue, certificate, leftovers, reasons };
}

it("takes the result of a former leader's job", async () => {
  const { cluster, run, started, order, issue, certificate, leftovers } = await begin(3);
  expect((await run('node pause m1')).code).toBe(0);
  await order('lego');
  await issue();
  cluster.crash(cluster.manager, 'machine');
  await cluster.step(60_000);
  expect([certificate()?.names, started.size, leftovers()]).toEqual([[WILDCARD], 1, []]);
});

it('orders again if the job is lost with its leader', async () => {
  const { cluster, started, order, issue, certificate, leftovers } = await begin(3);
  await order('lego');
  cluster.crash(cluster.manager, 'machine');
  await cluster.until(() => started.size === 2, 120_000, 'another job runs');
  await issue();
  await cluster.step(45_000);
  expect([certificate()?.names, started.size, leftovers()]).toEqual([[WILDCARD], 2, []]);
});

it('reports failures and backs off, without a backup for each try', async () => {
  const { cluster, started, order, reasons, leftovers } = await begin(1);
  await order('missing');
  expect(await reasons(90)).toEqual([expect.stringMatching(/lego's job has failed: .*no such image/)]);
  started.clear();
  await order('denied');
  const fingerprint = cluster.view(stateFingerprint);
  expect(await reasons(400)).toEqual([`warning: there is no certificate for ${WILDCARD}: lego says: desec: 401`]);
  expect([started.size, leftovers(), cluster.view(stateFingerprint)]).toEqual([5, [], fingerprint]);
});

it("quotes a rate limit, and waits until the CA's time, also after certificate renew", async () => {
  const { run, started, order, reasons } = await begin(1);
  await order('limited');
  await run(`certificate renew ${WILDCARD}`);
  expect(await reasons(660)).toEqual([`warning: there is no certificate for ${WILDCARD}: lego says: ${RATE_LIMIT}`]);
  expect(started.size).toBe(1);
  await reasons(90);
  expect(started.size).toBe(2);
});

it('backs a certificate up, renews it in time, and ends the job of a removed one', async () => {
  const { cluster, run, order, issue, leftovers } = await begin(1);
  await order('lego');
  await issue();
  const fingerprint = cluster.view(stateFingerprint);
  await cluster.step(390_000);
  expect(cluster.view(stateFingerprint)).not.toBe(fingerprint);
  expect(leftovers()).toEqual([]);
  await cluster.step(20_000);
  expect(leftovers()).toHaveLength(2);
  await run(`certificate rm ${WILDCARD}`);
  await cluster.step(1_000);
  expect(leftovers()).toEqual([]);
});

it('renews early if the CA asks for that, as before a revocation', async () => {
  const { cluster, started, order, issue } = await begin(1);
  const ca = new SimAcmeCa('ca.test', cluster.web.internet, cluster.clock);
  const nowMs = cluster.clock.nowMs();
  await order('lego');
  await issue(90 * DAY_MS, await signCertificate('root', { fromMs: nowMs, untilMs: nowMs + 90 * DAY_MS }));
  await cluster.step(45_000);
  const record = cluster.view((tx) => DNS_RECORDS.get(tx, WILDCARD));
  assert(record?.ordered);
  ca.windows = new Map([[record.ordered.renewalId, [nowMs, nowMs + 1]]]);
  // The first question to the CA is hours away.
  const ordered = { ...record.ordered, askAtMs: cluster.clock.nowMs() + 60_000 };
  await cluster.wait(cluster.store.update((tx) => DNS_RECORDS.put(tx, cluster.random, { ...record, ordered })));
  await cluster.step(50_000);
  expect(started.size).toBe(1);
  await cluster.until(() => started.size === 2, 30_000, 'another job runs');
});

it('restores the certificate from a backup, and repeats the renewal that was open', async () => {
  const { cluster, run, started, order, issue, certificate, leftovers } = await begin(1);
  await order('lego');
  await issue();
  await cluster.step(45_000);
  await run(`certificate renew ${WILDCARD}`);
  await cluster.step(5_000);
  const [{ manager, clock }, { disk }, first] = [cluster, cluster.addHost(), certificate()];
  const [secret, random] = [Buffer.from('a secret of some length'), new SeededRandom(9)];
  const pieces = createClient(Operator, cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET)).backup({}, CALL);
  const cost = { log2N: 1, r: 1, p: 1 };
  await cluster.wait(
    writeBackup('/file', pieces, { secret, cost }, { disk, random, crypto: SIM_BACKUP_CRYPTO }, NEVER),
  );
  cluster.crash(manager, 'machine');
  manager.disk = disk;
  await cluster.step(1_000);
  const ciphers = { crypto: SIM_CRYPTO, aead: SIM_AEAD, backupCrypto: SIM_BACKUP_CRYPTO };
  const options = { secret, stateDir: STATE_DIR, advertiseAddr: manager.addr };
  await restore('/file', options, { disk, clock, random, log: SILENT_LOGGER, ...ciphers }, NEVER);
  await cluster.wait(cluster.start(manager).node.ready);
  await cluster.until(() => started.size === 3, 120_000, 'another job runs');
  expect([first?.names, certificate()]).toEqual([[WILDCARD], first]);
  await issue();
  await cluster.step(45_000);
  expect(certificate()?.id).not.toBe(first?.id);
  expect(leftovers()).toEqual([]);
});

it("keeps the job's keys, log and container from the role deploy", async () => {
  const { cluster, started, order, issue } = await begin(1);
  await admin(cluster).run('user add ci --role deploy --stack shop --out ci');
  await order('lego');
  await issue();
  const [[serviceId = ''], [secretId = '']] = [started, cluster.view(LEGO_SCRIPTS.all)];
  const [task] = cluster.view((tx) => tx.find('task', by.service(serviceId)));
  assert(task?.spec);
  expect(inspect(task, { depth: null })).not.toMatch(/hunter2|PRIVATE/);
  const ci = channelOf(cluster.manager);
  const linesAt = async (channel: RpcChannel) => {
    const replies = createClient(Logs, channel).subscribeLogs({ selector: { taskIds: [task.id] }, options: {} }, CALL);
    return (await cluster.wait(Array.fromAsync(replies))).flatMap(({ messages }) => messages).length;
  };
  expect(await linesAt(cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET))).toBe(1);
  await expect(linesAt(ci)).rejects.toMatchObject({ code: Code.PERMISSION_DENIED });
  const exec = openTask(createClient(Tunnels, ci), task.id, { case: 'exec', value: { command: ['true'] } }, NEVER);
  await expect(cluster.wait(exec)).rejects.toMatchObject({ code: Code.PERMISSION_DENIED });
  const control = createClient(Control, ci);
  await expect(cluster.wait(control.getSecret({ secretId }, CALL))).rejects.toThrow('not found');
  const annotations = { name: 'shop_web', labels: { 'com.docker.stack.namespace': 'shop' } };
  await expect(cluster.wait(control.createService({ spec: { annotations, task: task.spec } }, CALL))).rejects.toThrow(
    /secret/i,
  );
});
