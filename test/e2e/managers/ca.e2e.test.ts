import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import type { DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { CFSSL, installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, nodeIs } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const ROTATION_TIMEOUT_MS = 60_000;

/** openssl arguments that create a root, as users do. File names and validity are appended. */
const NEW_ROOT = [
  'req',
  '-x509',
  '-newkey',
  'ec',
  '-pkeyopt',
  'ec_paramgen_curve:P-256',
  '-nodes',
  '-subj',
  '/CN=swarm-ca',
];

function openssl(args: readonly string[]): string {
  return execFileSync('openssl', [...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim();
}

requires({ root: true, dockerd: true, netns: true, cli: true })('the root CA, with a stock engine as worker', () => {
  const lab = useLab();
  const cliPath = installedClis().at(-1)?.path ?? '';
  let manager: Swarmd;
  let managerAddr = '';
  let docker: DockerCli;
  let worker: Dockerd;
  let workerDocker: DockerCli;
  let directory = '';
  let oldTokens: readonly string[] = [];

  const root = (): Promise<string> => docker.ok(['swarm', 'ca']);
  const token = (role: string): Promise<string> => docker.ok(['swarm', 'join-token', '-q', role]);
  const file = (name: string, content: string): string => {
    const path = `${directory}/${name}`;
    writeFileSync(path, content);
    return path;
  };
  const workerFile = (name: string): string =>
    readFileSync(`${worker.directory}/data/swarm/certificates/${name}`, 'utf8');
  /** Whether a certificate and its intermediates are from this root, according to OpenSSL. */
  const verify = (chain: string, rootPem: string): string =>
    openssl([
      'verify',
      '-CAfile',
      file('root.pem', `${rootPem}\n`),
      '-untrusted',
      file('chain.pem', chain),
      file('leaf.pem', chain),
    ]);
  const lives = async (): Promise<readonly string[]> => {
    const ids = (await containersOf(workerDocker, 'steady')).map(({ ID }) => ID);
    return workerDocker.lines(['inspect', '--format', '{{.Id}} {{.State.StartedAt}} {{.State.Pid}}', ...ids]);
  };
  /** Waits until the worker trusts this root and has a certificate from it. */
  const workerIsOn = (rootPem: string): Promise<void> =>
    waitFor('the worker to trust the new root', async () => {
      expect(workerFile('swarm-root-ca.crt').trim()).toBe(rootPem);
      expect(verify(workerFile('swarm-node.crt'), rootPem)).toMatch(/OK$/);
      return true;
    }).then(() => undefined);

  beforeAll(async () => {
    directory = lab.makeDirectory('certs');
    const network = await lab.network();
    manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    managerAddr = flags.at(-1) ?? '';
    await docker.ok(['swarm', 'init', ...flags]);
    const namespace = await network.namespace();
    worker = await lab.dockerd('worker', { netns: namespace.name });
    workerDocker = lab.cli(cliPath, worker);
    await workerDocker.ok(['swarm', 'join', '--token', await token('worker'), managerAddr]);
    await nodeIs(docker, 'worker', 'Ready');
    await docker.ok([
      'service',
      'create',
      '--detach',
      '--name',
      'steady',
      ...BRISK,
      '--constraint',
      'node.hostname==worker',
      'busybox',
      'sleep',
      '1000',
    ]);
    await converged(docker, 'steady', 1);
  });

  it('is replaced on every node by docker swarm ca --rotate, and no task restarts', async () => {
    const [oldRoot, before] = [await root(), await lives()];
    oldTokens = [await token('worker'), await token('manager')];
    const output = await docker.ok(['swarm', 'ca', '--rotate'], { timeoutMs: ROTATION_TIMEOUT_MS });
    const newRoot = await root();
    expect(newRoot).not.toBe(oldRoot);
    expect(output).toContain(newRoot);
    expect(output).toContain('rotated TLS certificates:');
    await workerIsOn(newRoot);
    expect(() =>
      verify(openssl(['x509', '-in', file('only-leaf.pem', workerFile('swarm-node.crt'))]), oldRoot),
    ).toThrow();
    expect(await workerDocker.ok(['info', '--format', '{{.Swarm.LocalNodeState}} {{.Swarm.Error}}'])).toBe('active');
    expect(await lives()).toEqual(before);
    const info = await docker.json<{ Cluster: Record<string, unknown> }>(['info', '--format', '{{json .Swarm}}']);
    expect(info.Cluster).toMatchObject({ RootRotationInProgress: false, TLSInfo: { TrustRoot: `${newRoot}\n` } });
    const newTokens = [await token('worker'), await token('manager')];
    expect(newTokens.filter((one) => oldTokens.includes(one))).toEqual([]);
  });

  it('refuses the old join token after the rotation, and accepts the new one', async () => {
    const [present, old] = [await token('worker'), oldTokens[0] ?? ''];
    await workerDocker.ok(['swarm', 'leave', '--force']);
    await nodeIs(docker, 'worker', 'Down');
    await docker.ok(['node', 'rm', '--force', 'worker']);
    expect(await workerDocker.refused(['swarm', 'join', '--token', old, managerAddr])).toMatch(
      /remote CA does not match fingerprint/,
    );
    await workerDocker.ok(['swarm', 'join', '--token', present, managerAddr]);
    await nodeIs(docker, 'worker', 'Ready');
    await converged(docker, 'steady', 1);
  });

  it('is replaced by a certificate that the user provides', async () => {
    const [key, certificate] = [`${directory}/own.key`, `${directory}/own.crt`];
    openssl([...NEW_ROOT, '-days', '3650', '-keyout', key, '-out', certificate]);
    const before = await lives();
    await docker.ok([
      'swarm',
      'ca',
      '--rotate',
      '--ca-cert',
      certificate,
      '--ca-key',
      key,
      '--cert-expiry',
      '48h',
      '--detach',
    ]);
    await waitFor('the rotation to end', async () => {
      const swarm = await docker.json<{ RootRotationInProgress: boolean }>([
        'info',
        '--format',
        '{{json .Swarm.Cluster}}',
      ]);
      return !swarm.RootRotationInProgress;
    });
    const own = readFileSync(certificate, 'utf8').trim();
    expect(await root()).toBe(own);
    await workerIsOn(own);
    expect(await lives()).toEqual(before);
    const [from, to] = openssl(['x509', '-noout', '-dates', '-in', file('leaf.pem', workerFile('swarm-node.crt'))])
      .split('\n')
      .map((line) => Date.parse(line.split('=')[1] ?? ''));
    // The certificate is backdated by a twentieth of its validity.
    expect(((to ?? 0) - (from ?? 0)) / 3_600_000).toBe(50.4);
  });

  it('refuses invalid flags with the errors of a stock manager', async () => {
    const stock = await lab.dockerd('stock');
    const stockDocker = lab.cli(cliPath, stock);
    await stockDocker.ok(['swarm', 'init', ...(await lab.initFlags())]);
    const make = (name: string, days: string): readonly [string, string] => {
      const [certificate, key] = [`${directory}/${name}.crt`, `${directory}/${name}.key`];
      openssl([...NEW_ROOT, '-days', days, '-keyout', key, '-out', certificate]);
      return [certificate, key];
    };
    const [[short, shortKey], [other, otherKey]] = [make('short', '30'), make('other', '3650')];
    const both = file('both.crt', readFileSync(short, 'utf8') + readFileSync(other, 'utf8'));
    const dead = 'protocol=cfssl,url=https://127.0.0.1:1';
    for (const flags of [
      ['--ca-cert', short, '--ca-key', shortKey],
      ['--ca-cert', short, '--external-ca', dead],
      ['--ca-cert', other, '--external-ca', dead],
      ['--ca-cert', other, '--external-ca', 'protocol=cfssl,url=http://127.0.0.1:1'],
      ['--ca-cert', both, '--ca-key', shortKey],
      ['--ca-key', otherKey],
      ['--cert-expiry', '59m'],
      ['--external-ca', dead],
    ]) {
      const [ours, theirs] = await Promise.all(
        [docker, stockDocker].map((cli) => cli.refused(['swarm', 'ca', '--rotate', ...flags])),
      );
      expect(ours).toBe(theirs);
    }
    const shape = async (cli: DockerCli): Promise<unknown> =>
      Object.entries(await cli.json<Record<string, object>>(['info', '--format', '{{json .Swarm.Cluster}}']))
        .filter(([key]) => ['TLSInfo', 'RootRotationInProgress', 'Spec'].includes(key))
        .map(([key, value]) => [key, Object.keys(value)]);
    await docker.ok(['swarm', 'ca', '--rotate', '--ca-cert', other, '--ca-key', otherKey, '-q'], {
      timeoutMs: ROTATION_TIMEOUT_MS,
    });
    await stockDocker.ok(['swarm', 'ca', '--rotate', '--ca-cert', other, '--ca-key', otherKey, '-q'], {
      timeoutMs: ROTATION_TIMEOUT_MS,
    });
    expect(await root()).toBe(await stockDocker.ok(['swarm', 'ca']));
    expect(await shape(docker)).toEqual(await shape(stockDocker));
  });
});

requires({ cli: true, cfssl: true })('the root CA with cfssl as external CA', () => {
  const lab = useLab();

  it('is replaced by that of cfssl, which then signs for a joining node', async () => {
    const directory = lab.makeDirectory('cfssl');
    const [root, rootKey, server, serverKey] = ['ca.pem', 'ca.key', 'server.pem', 'server.key'].map(
      (name) => `${directory}/${name}`,
    ) as [string, string, string, string];
    openssl([...NEW_ROOT, '-days', '3650', '-keyout', rootKey, '-out', root]);
    const byRoot = ['-CA', root, '-CAkey', rootKey, '-addext', 'basicConstraints=critical,CA:FALSE'];
    const name = ['-subj', '/CN=cfssl', '-addext', 'subjectAltName=IP:127.0.0.1', '-days', '30'];
    openssl([...NEW_ROOT, ...byRoot, ...name, '-keyout', serverKey, '-out', server]);
    const port = await freePort();
    const files = ['-ca', root, '-ca-key', rootKey, '-tls-cert', server, '-tls-key', serverKey];
    const args = [
      'serve',
      '-address',
      '127.0.0.1',
      '-port',
      String(port),
      ...files,
      '-config',
      signingPolicy(directory),
    ];
    const service = new Program({ name: 'cfssl', command: CFSSL, args });
    lab.keepKilled(service).start();
    await waitFor('cfssl to listen', () => service.output.includes('Now listening'));

    const [manager, worker] = [lab.swarmd('manager'), lab.swarmd('worker')];
    await Promise.all([manager.start(), worker.start()]);
    const cliPath = installedClis().at(-1)?.path ?? '';
    const docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags();
    await docker.ok(['swarm', 'init', ...flags]);
    const external = `protocol=cfssl,url=https://127.0.0.1:${port}/api/v1/cfssl/sign`;
    const rotate = ['swarm', 'ca', '--rotate', '--ca-cert', root, '--external-ca', external];
    await docker.ok(rotate, { timeoutMs: ROTATION_TIMEOUT_MS });
    expect(await docker.ok(['swarm', 'ca'])).toBe(readFileSync(root, 'utf8').trim());
    const token = await docker.ok(['swarm', 'join-token', '-q', 'worker']);
    await lab.cli(cliPath, worker).ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
    const certificate = `${worker.stateDir}/swarm/certificates/swarm-node.crt`;
    expect(openssl(['verify', '-CAfile', root, certificate])).toMatch(/OK$/);
  });
});

/** A CFSSL policy for signing node certificates and cross-signing roots. */
function signingPolicy(directory: string): string {
  const usages = ['signing', 'key encipherment', 'server auth', 'client auth'];
  const roots = { expiry: '8760h', usages: ['cert sign', 'crl sign'], ca_constraint: { is_ca: true } };
  const path = `${directory}/policy.json`;
  writeFileSync(path, JSON.stringify({ signing: { default: { expiry: '2160h', usages }, profiles: { CA: roots } } }));
  return path;
}
