import { describe, expect, it } from 'vitest';

import { indented, newKeyPair } from '../../ca/key-pair.test-helper.js';
import { FILTERS } from '../../classic/placement/types.js';
import { SimDisk } from '../../sim/index.js';
import { readManageOptions, readTls, type ManageFlags, type ManageOptions } from './manage-options.js';
import { swarmArguments, swarmProgram } from './program.js';

/** The options that `swarm manage` derives from these arguments. */
async function options(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<ManageOptions> {
  let read: ManageOptions | undefined;
  const nothing = (): Promise<void> => Promise.resolve();
  const program = swarmProgram({
    create: nothing,
    list: nothing,
    join: nothing,
    hub: nothing,
    engine: nothing,
    completion: nothing,
    manage: async (operands, flags: ManageFlags) => {
      read = await readManageOptions(operands, flags, { environment, disk: new SimDisk() });
    },
  });
  await program.exitOverride().parseAsync(swarmArguments(['manage', ...args], program), { from: 'user' });
  if (read === undefined) throw new Error('manage was not called');
  return read;
}

describe('the options of a manager', () => {
  it('have the defaults of classic Swarm', async () => {
    expect(await options(['a:1'])).toEqual({
      discovery: 'a:1',
      heartbeatMs: 60_000,
      discoveryOpt: [],
      strategy: 'spread',
      filters: FILTERS,
      addresses: [{ kind: 'tcp', host: '127.0.0.1', port: 2375 }],
      tls: undefined,
      refreshMinMs: 30_000,
      refreshMaxMs: 60_000,
      failureRetries: 3,
      replication: undefined,
      isUnauthenticated: false,
      isCorsEnabled: false,
      overcommit: 0.05,
      createRetries: 0,
      cpuShares: 'counts',
      isRefreshedOnNodeFilter: false,
      refreshedNameFilter: undefined,
    });
  });

  it('may be written in all forms that classic Swarm accepts', async () => {
    const args = [
      '-strategy=binpacking',
      '--cors=true',
      '-tls=false',
      '-H',
      ':2375',
      '--host',
      'unix:///s',
      '-f',
      'health',
    ];
    const more = ['--filter=constraint', '--replication', '--addr', 'm:1', '--cluster-opt', 'swarm.overcommit=-0.5'];
    const last = ['--cluster-opt=swarm.createretry=2', '--cluster-opt=swarm.cpushares=docker'];
    expect(await options(['zk://a/p', ...args, ...more, ...last])).toMatchObject({
      discovery: 'zk://a/p',
      strategy: 'binpack',
      addresses: [
        { kind: 'tcp', host: '', port: 2375 },
        { kind: 'unix', path: '/s' },
      ],
      filters: ['health', 'constraint'],
      replication: { advertise: 'm:1', ttlMs: 20_000 },
      isCorsEnabled: true,
      overcommit: -0.5,
      createRetries: 2,
      cpuShares: 'docker',
    });
  });

  it('may come from the environment, but flags take precedence', async () => {
    const environment = { SWARM_HOST: 'tcp://:1,unix:///s', SWARM_DISCOVERY: 'b:1', SWARM_ADVERTISE: 'm:1' };
    expect(await options(['--replication'], environment)).toMatchObject({
      discovery: 'b:1',
      addresses: [
        { kind: 'tcp', host: '', port: 1 },
        { kind: 'unix', path: '/s' },
      ],
      replication: { advertise: 'm:1' },
    });
    expect(await options(['-H', ':2', 'a:1'], environment)).toMatchObject({
      discovery: 'a:1',
      addresses: [{ kind: 'tcp', host: '', port: 2 }],
    });
  });

  it.each([
    [['--tls'], '--tlscert and --tlskey must be provided when using --tls'],
    [['--tlsverify', '--tlscert', 'c', '--tlskey', 'k'], '--tlscacert must be provided when using --tlsverify'],
    [['--tlscert', 'c'], '--tlscert, --tlskey and --tlscacert require the use of either --tls or --tlsverify'],
    [['--tls', '--tlscert', '/c', '--tlskey', '/k'], "Couldn't load X509 key pair (/c, /k): "],
    [['--engine-refresh-min-interval', '0s'], 'min refresh interval should be a positive number'],
    [['--engine-refresh-max-interval', '1s'], 'max refresh interval cannot be less than min refresh interval'],
    [['--engine-refresh-retry', '4'], '--engine-refresh-retry is deprecated. Use --engine-failure-retry'],
    [['--engine-failure-retry', '0'], 'invalid failure retry count'],
    [['--engine-failure-retry', '1.5'], 'invalid failure retry count'],
    [['--heartbeat', '1ms'], '--heartbeat should be at least one second'],
    [['--discovery-opt', 'x'], '--discovery-opt must contain key=value strings'],
    [['--strategy', 'best'], 'strategy not supported'],
    [['--filter', 'best'], 'filter not supported'],
    [['-c', 'mesos'], 'unsupported cluster "mesos"'],
    [['--cluster-opt', 'swarm.overcommit'], '--cluster-opt must contain key=value strings'],
    [['--cluster-opt', 'swarm.overcommit=-2'], 'swarm.overcommit should be larger than -1, -2.000000 is invalid'],
    [['--cluster-opt', 'swarm.overcommit=much'], '--cluster-opt swarm.overcommit: "much" is not a number'],
    [['--cluster-opt', 'swarm.createretry=-1'], 'swarm.createretry can not be negative, -1 is invalid'],
    [['--cluster-opt', 'swarm.cpushares=2'], 'swarm.cpushares should be counts or docker, "2" is invalid'],
    [['--replication'], '--advertise address must be provided'],
    [['--replication', '--advertise', 'm'], '--advertise should be of the form ip:port or hostname:port'],
    [
      ['--replication', '--advertise', 'm:1', '--replication-ttl', '0s'],
      '--replication-ttl should be a positive number',
    ],
    [['-H', 'http://a:1'], 'unsupported protocol: "http"'],
    [['-H', 'a'], '--host: address a: missing port in address'],
    [['--tls=perhaps'], 'invalid value "perhaps" for --tls: write true or false'],
  ])('%j are refused: %s', async (args, text) => {
    await expect(options([...args, 'a:1'])).rejects.toThrow(text);
  });

  it('are refused if the certificate file is empty', async () => {
    const flags = { tls: true, tlscert: '/c', tlskey: '/k' };
    const refusal = readTls(flags, { readFile: () => Promise.resolve(new Uint8Array()) });
    await expect(refusal).rejects.toThrow('--tlscert /c contains no certificate: it must be in PEM format');
  });

  it('take certificates and keys in the same forms as swarmd', async () => {
    const { cert, key } = await newKeyPair();
    const flags = { tlsverify: true, tlscacert: '/all', tlscert: '/all', tlskey: '/all' };
    expect(await readTls(flags, { readFile: async () => indented(cert + key) })).toEqual({ ca: cert, cert, key });
  });
});
