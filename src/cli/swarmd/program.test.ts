import { CommanderError, type Command } from 'commander';
import { describe, expect, it } from 'vitest';

import { SwarmError } from '../../base/index.js';
import { pemText } from '../../ca/pem.js';
import { checkSocketPath } from '../../daemon/socket-path.js';
import { SimDisk } from '../../sim/index.js';
import { externalCasOf } from './external-ca.js';
import { checkFlags, checkForcedState } from './flag-rules.js';
import type { DaemonFlags } from './flags.js';
import { swarmdProgram } from './program.js';

function parse(...args: readonly string[]): {
  readonly flags: DaemonFlags;
  readonly error: string;
  readonly out: string;
} {
  let out = '';
  const write = (text: string): void => void (out += text);
  const program: Command = swarmdProgram().exitOverride().configureOutput({ writeOut: write, writeErr: write });
  try {
    program.parse(args, { from: 'user' });
    return { flags: program.opts<DaemonFlags>(), error: '', out };
  } catch (error) {
    if (error instanceof CommanderError) return { flags: program.opts<DaemonFlags>(), error: error.message, out };
    throw error;
  }
}

describe('the flags of swarmd', () => {
  it('are all listed in the help', () => {
    const { out } = parse('--help');
    const stock = [
      '-v, --version',
      '-l, --log-level',
      '-d, --state-dir',
      '--hostname',
      '--join-addr',
      '--join-token',
      '--listen-remote-api',
      '--advertise-remote-api',
      '--listen-control-api',
      '--listen-debug',
      '--listen-metrics',
      '--engine-addr',
      '--generic-node-resources',
      '--force-new-cluster',
      '--heartbeat-tick',
      '--election-tick',
      '--external-ca',
      '--autolock',
      '--unlock-key',
    ];
    for (const flag of [...stock, '--engine-api', '--executor', '--label', '--raft-timing', '--restore']) {
      expect(out).toContain(`${flag} `.trimEnd());
    }
  });

  it('have the defaults of the stock swarmd', () => {
    expect(parse().flags).toMatchObject({
      logLevel: 'info',
      stateDir: '/var/lib/swarmd',
      listenRemoteApi: '0.0.0.0:4242',
      engineAddr: 'unix:///var/run/docker.sock',
      externalCa: [],
    });
    expect(parse('--version').out).toMatch(/^\d+\.\d+\.\d+/);
  });

  it.each([
    ['--log-level', 'loud', 'Allowed choices are debug, info, warn, error, silent.'],
    ['--listen-remote-api', '4242', 'It must be host:port, such as 127.0.0.1:9323.'],
    ['--listen-remote-api', 'host:70000', 'It must be host:port'],
    ['--listen-metrics', 'nowhere', 'It must be host:port'],
    ['--listen-metrics', 'http://127.0.0.1:1/metrics', 'It must be host:port'],
    ['--listen-debug', '::1:99', 'It must be host:port'],
    ['--generic-node-resources', 'gpu', "incorrect term gpu, missing '='"],
    ['--generic-node-resources', 'gpu=1,gpu=a', 'mixed discrete and named resources'],
    ['--heartbeat-tick', '0', 'It must be a whole number of seconds, at least 1.'],
    ['--election-tick', 'soon', 'It must be a whole number of seconds, at least 1.'],
    ['--executor', 'vm', 'Allowed choices are process, docker.'],
    ['--label', 'disk', 'Write key=value, such as disk=ssd.'],
    ['--join-addr', '10.0.0.5:x', 'It must be host:port'],
    ['--log-format', 'xml', 'Allowed choices are auto, text, json.'],
    ['--raft-timing', 'fast', 'Allowed choices are auto, ours, stock.'],
    ['--external-ca', 'url=https://ca', 'write protocol=cfssl,url=https://…'],
    ['--external-ca', 'protocol=cfssl', 'write protocol=cfssl,url=https://…'],
    ['--external-ca', 'protocol=acme,url=https://ca', 'write protocol=cfssl,url=https://…'],
    ['--external-ca', 'protocol=cfssl,url=https://ca,oops', 'write protocol=cfssl,url=https://…'],
    ['--external-ca', 'protocol=cfssl,url=http://ca', 'Its url must begin with https:// and name a host.'],
  ])('refuse a wrong value by name: %s %s', (flag, value, reason) => {
    const { error } = parse(flag, value);
    expect(error).toContain(flag);
    expect(error).toContain(reason);
  });

  it.each(['127.0.0.1:0', ':9323', '[::1]:9323', 'localhost:1'])('take the address %s', (addr) => {
    expect(parse('--listen-metrics', addr).flags.listenMetrics).toBe(addr);
  });

  it('may have spaces, and addresses without a port', () => {
    expect(parse('--label', ' zone = eu ', '--label', 'a=').flags.label).toEqual(['zone=eu', 'a=']);
    expect(parse('--join-addr', '10.0.0.5').flags.joinAddr).toBe('10.0.0.5:2377');
    expect(parse('--join-addr', ' manager:4242').flags.joinAddr).toBe('manager:4242');
    expect(parse('--join-addr', 'fd00::5').flags.joinAddr).toBe('[fd00::5]:2377');
  });

  it('are refused if they are unknown', () => {
    expect(parse('--listen').error).toContain("unknown option '--listen'");
    expect(parse('here').error).toContain('too many arguments');
  });
});

describe('external CAs', () => {
  const GIVEN = [
    '--external-ca',
    'protocol=cfssl,url=https://a/sign',
    '--external-ca',
    'Protocol=CFSSL,url=https://b,cacert=/ca.pem,x=y',
  ];

  it('may be several, each with its own root certificate', async () => {
    const disk = new SimDisk();
    const root = new TextEncoder().encode(pemText('CERTIFICATE', new Uint8Array(9)));
    await disk.writeFileAtomic('/ca.pem', root, 0o600);
    const [first, second] = await externalCasOf(parse(...GIVEN).flags.externalCa, { disk });
    expect(first).toMatchObject({ url: 'https://a/sign', options: {} });
    expect(second).toMatchObject({ url: 'https://b', options: { x: 'y' }, caCert: root });
  });

  it('are refused if the certificate file holds a private key', async () => {
    const disk = new SimDisk();
    const key = pemText('PRIVATE KEY', new Uint8Array(9));
    await disk.writeFileAtomic('/ca.pem', new TextEncoder().encode(key), 0o600);
    await expect(externalCasOf(parse(...GIVEN).flags.externalCa, { disk })).rejects.toThrow(
      '--external-ca: cacert /ca.pem holds a PRIVATE KEY: only certificates belong there',
    );
  });

  it('are refused if the certificate file cannot be read', async () => {
    const reading = externalCasOf(parse(...GIVEN).flags.externalCa, { disk: new SimDisk() });
    const error = await reading.catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(SwarmError);
    expect((error as SwarmError).message).toMatch(/^--external-ca: cacert \/ca\.pem cannot be read: /);
  });
});

describe('combinations of flags', () => {
  const problem = (...args: readonly string[]): string => {
    const program = swarmdProgram().parse(args, { from: 'user' });
    try {
      checkFlags(program.opts<DaemonFlags>(), (flag) => program.getOptionValueSource(flag) === 'cli');
      return '';
    } catch (error) {
      return (error as Error).message;
    }
  };
  const engine = ['--engine-api', 'unix:///run/docker.sock'];

  it.each([
    [['--external-ca', 'protocol=cfssl,url=https://ca'], '--external-ca: with --engine-api, docker swarm init'],
    [['--autolock'], '--autolock: with --engine-api, docker swarm init --autolock sets it'],
    [['--join-addr', 'a:1'], '--join-addr: with --engine-api, docker swarm join sets it'],
    [['--join-token', 'x'], '--join-token: with --engine-api'],
    [['--join-token-file', 'x'], '--join-token-file: with --engine-api'],
    [['--listen-remote-api', ':1'], '--listen-remote-api: with --engine-api'],
    [['--advertise-remote-api', 'a:1'], '--advertise-remote-api: with --engine-api'],
  ])('with --engine-api, %j are refused, as the API sets them', (flags, text) => {
    expect(problem(...engine, ...flags)).toContain(text);
    expect(
      problem(...flags.slice(0, 2), ...(flags[0]?.startsWith('--join-token') === true ? ['--join-addr', 'a:1'] : [])),
    ).toBe('');
  });

  it.each([
    [['--state-dir', ''], '--state-dir: it is empty: name a directory'],
    [['--listen-control-api', ''], '--listen-control-api: it is empty: name a path'],
    [['--default-advertise-addr', 'eth0'], '--default-advertise-addr: only valid with --engine-api'],
    [['--join-token', 'x'], '--join-token: only valid with --join-addr'],
    [['--join-addr', 'a:1', '--autolock'], '--autolock and --join-addr'],
    [['--join-addr', 'a:1', '--external-ca', 'protocol=cfssl,url=https://ca'], '--external-ca and --join-addr'],
    [['--engine-addr', 'unix:///run/docker.sock'], '--engine-addr: only valid with --executor docker'],
    [['--unlock-key', 'k', '--unlock-key-file', 'f'], '--unlock-key and --unlock-key-file: cannot be used together'],
    [['--dashboard-origin', 'https://a'], '--dashboard-origin: only valid with --listen-dashboard'],
    [
      ['--listen-dashboard', ':1', '--dashboard-cert', 'a'],
      '--dashboard-cert and --dashboard-key: must be used together',
    ],
    [['--engine-api-group', 'docker'], '--engine-api-group: only valid with --engine-api unix://'],
    [['--tlsverify', '--engine-api', 'unix:///s'], '--tlsverify: only valid with --engine-api tcp://'],
    [['--tlscert', 'c', '--engine-api', 'tcp://a:1'], '--tlscert: add --tlsverify'],
    [['--engine-cert-path', 'd', '--executor', 'docker'], '--engine-cert-path: only valid with --engine-addr tcp://'],
    [['--import-docker', 'd'], '--import-docker: the tasks of this node are containers: add --executor docker'],
    [['--import-docker', 'd', '--restore', 'b'], '--import-docker and --restore'],
    [['--import-docker', 'd', '--join-addr', 'a:1'], '--import-docker and --join-addr'],
  ])('%j are refused', (flags, text) => {
    expect(problem(...flags)).toContain(text);
  });

  it('are accepted if each flag has an effect', () => {
    expect(problem(...engine, '--unlock-key', 'SWMKEY-1-x', '--force-new-cluster')).toBe('');
    expect(problem(...engine, '--restore', 'b', '--listen-remote-api', ':1', '--advertise-remote-api', 'a:1')).toBe('');
    expect(problem('--executor', 'docker', '--engine-addr', 'unix:///run/docker.sock')).toBe('');
    expect(problem('--executor', 'process', '--import-docker', 'd')).toBe('');
  });

  it('a socket path that is too long is refused with the name of its flag', () => {
    expect(() => checkSocketPath(`/${'s'.repeat(106)}`, '--engine-api')).not.toThrow();
    expect(() => checkSocketPath(`/${'é'.repeat(60)}`, '--engine-api')).toThrow(
      'at most 107 bytes, this one has 121: choose another with --engine-api',
    );
  });

  it('--force-new-cluster requires the state of a manager', async () => {
    const { flags } = parse('--force-new-cluster');
    const disk = new SimDisk();
    await expect(checkForcedState(flags, '/state', disk)).rejects.toThrow('/state holds no state of a manager');
    await expect(checkForcedState(parse().flags, '/state', disk)).resolves.toBeUndefined();
    await disk.makeDirectory('/state/raft', 0o700);
    await expect(checkForcedState(flags, '/state', disk)).resolves.toBeUndefined();
  });
});
