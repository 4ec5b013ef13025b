import { describe, expect, it } from 'vitest';

import { canceled } from '../../base/index.js';
import type { Connector } from '../../classic/discovery/index.js';
import { SimClock, SimDisk, SeededRandom } from '../../sim/index.js';
import { runSwarm } from './run.js';
import type { SwarmWorld } from './world.js';

/** Refuses every connection. */
const NOWHERE: Connector = {
  http: () => ({
    call: () => Promise.reject(new Error('connection refused')),
    lines: () => {
      throw new Error('connection refused');
    },
  }),
  dial: () => () => Promise.reject(new Error('connection refused')),
};

/** A server that accepts calls and never responds. */
const SILENT: ReturnType<Connector['http']> = {
  call: () => new Promise(() => undefined),
  lines: () => {
    throw new Error('never called');
  },
};

function world(environment: SwarmWorld['environment'] = {}, connector = NOWHERE) {
  const printed = { out: '', err: '' };
  const clock = new SimClock();
  const disk = new SimDisk();
  const stop = new AbortController();
  const outside: SwarmWorld = {
    environment,
    clock,
    disk,
    random: new SeededRandom(1),
    connector,
    write: (text) => void (printed.out += text),
    writeError: (text) => void (printed.err += text),
    signal: stop.signal,
  };
  return { clock, disk, printed, stop, run: (...args: readonly string[]) => runSwarm(args, outside) };
}

describe('swarm', () => {
  it('prints help for itself and each command', async () => {
    for (const args of [[], ['--help'], ['-h']]) {
      const { printed, run } = world();
      expect(await run(...args)).toBe(0);
      for (const name of ['create|c', 'list|l', 'manage|m', 'join|j', 'hub', 'engine'])
        expect(printed.out).toContain(name);
    }
    const flags = {
      create: ['--hub', '--discovery-opt'],
      list: ['--timeout', '--discovery-opt', 'consul://'],
      manage: [
        '--strategy',
        '-f, --filter',
        '-H, --host',
        '--replication-ttl',
        '--advertise',
        '--tlsverify',
        '--cors',
        'swarm.overcommit',
      ],
      join: ['--advertise', '--heartbeat', '--ttl', '--delay'],
      hub: ['--host', '--state', '--tlscert', '--tlskey'],
      engine: ['ls', 'pause', 'drain', 'activate|resume', '--host', '--tlsverify'],
    };
    for (const [command, expected] of Object.entries(flags)) {
      const { printed, run } = world();
      expect(await run(command, '--help')).toBe(0);
      for (const text of expected) expect(printed.out).toContain(text);
    }
  });

  it('prints completion for shells', async () => {
    const { printed, run } = world();
    expect(await run('completion', 'bash')).toBe(0);
    expect(printed.out).toContain('complete -F _swarm swarm');
    expect(printed.out).toContain('words=$(swarm engine ls 2>/dev/null');
  });

  it('tells its version', async () => {
    const { printed, run } = world();
    expect(await run('-v')).toBe(0);
    expect(printed.out).toMatch(/^swarm version \d+\.\d+\.\d+/);
  });

  it.each([
    [['nope'], "unknown command 'nope'"],
    [['list', '--nope', 'a:1'], "unknown option '--nope'. See 'swarm list --help'."],
    [['list'], "discovery required to list a cluster. See 'swarm list --help'."],
    [['list', 'a:1', 'b:1'], 'only one discovery argument is allowed, and these are 2: a:1 b:1'],
    [['list', '--timeout', '0s', 'a:1'], '--timeout should be a positive number'],
    [['l', '--timeout', '-1s', 'a:1'], '--timeout should be a positive number'],
    [['list', '--timeout', 'soon', 'a:1'], 'invalid --timeout: "soon" is not a duration'],
    [['list', '--discovery-opt', 'kv.path', 'a:1'], '--discovery-opt must contain key=value strings'],
    [['list', 'token://5f3a'], "run a token server of your own with 'swarm hub'"],
    [['list', '/etc/engines'], 'for a file of engines, write file:///etc/engines'],
    [['list', 'engines.txt'], 'write file://engines.txt'],
    [['list', 'a:1,,b'], 'please check you are using the correct discovery (missing token:// ?)'],
    [['list', 'file:///none'], "failed to read '/none'"],
    [['list', 'etcd://a/p'], 'connection refused'],
    [['list', '--discovery-opt', 'kv.cacertfile=ca.pem', 'etcd://a/p'], 'kv.certfile and kv.keyfile are missing'],
    [['create', 'x'], "the `create` command takes no arguments. See 'swarm create --help'."],
    [['engine'], "a command is missing. See 'swarm engine --help'."],
    [['engine', 'nope'], "unknown command 'nope'. See 'swarm engine --help'."],
    [['engine', 'drain'], "missing required argument 'engine'. See 'swarm engine --help'."],
    [['engine', 'ls', '-H', 'http://a:1'], 'unsupported protocol: "http"'],
    [['completion', 'csh'], "Allowed choices are bash, zsh, fish. See 'swarm completion --help'."],
    [['create'], "Make the token with 'swarm create --hub HOST:PORT/v1'"],
  ])('%j prints its error with a timestamp on standard error', async (args, text) => {
    const { printed, run } = world();
    expect(await run(...args)).toBe(1);
    expect(printed.out).toBe('');
    expect(printed.err).toMatch(/^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d [^\n]+\n$/);
    expect(printed.err).toContain(text);
  });

  it.each([
    [['join'], "discovery required to join a cluster. See 'swarm join --help'."],
    [['join', 'a:1'], 'missing mandatory --advertise flag'],
    [['join', '--addr', '1.1.1.1', 'a:1'], '--advertise should be of the form ip:port or hostname:port'],
    [['join', '--addr=b:1', '--delay=-1s', 'a:1'], '--delay should not be a negative number'],
    [['join', '--addr=b:1', '--heartbeat=999ms', 'a:1'], '--heartbeat should be at least one second'],
    [['join', '--addr=b:1', '--ttl=60s', 'a:1'], '--ttl must be strictly superior to the heartbeat value'],
    [['join', '--addr=b:1', 'a:1'], 'not implemented in this discovery service'],
    [['-l', 'loud', 'join', '--addr=b:1', 'a:1'], '--log-level: \\"loud\\" is not one of debug, info, warn, error'],
    [['manage'], "discovery required to manage a cluster. See 'swarm manage --help'."],
    [
      ['manage', '--replication', '--advertise', 'm:1', 'a:1'],
      'Leader election is only supported with consul, etcd and zookeeper discovery.',
    ],
    [
      ['manage', '--cluster-opt=swarm.overcommit=-0.5', '--replication', '--advertise', 'm:1', 'a:1'],
      'level=warning msg="-1 < swarm.overcommit < 0 will make swarm take less resource than docker engine offers"',
    ],
    [['hub', '-H', 'tcp://:2374'], 'tokens are secrets: add --tlscert and --tlskey'],
    [['hub', '-H', 'http://a:1'], 'unsupported protocol: \\"http\\"'],
  ])('%j logs its error', async (args, text) => {
    const { printed, run } = world();
    expect(await run(...args)).toBe(1);
    expect(printed.err).toBe('');
    expect(printed.out.split('\n').at(-2)).toMatch(/^time="[^"]+" level=fatal msg="/);
    expect(printed.out).toContain(text);
  });

  it('stops waiting for a list after --timeout', async () => {
    const { clock, printed, run } = world({}, { http: () => SILENT, dial: () => () => new Promise(() => undefined) });
    const listing = run('list', '--timeout', '2s', 'consul://c/p');
    await clock.advance(3_000);
    expect(await listing).toBe(1);
    expect(printed.err).toMatch(/ Timed out\n$/);
  });

  it('lists engines, with discovery from the environment too', async () => {
    const { disk, printed, run } = world({ SWARM_DISCOVERY: 'file:///engines' });
    await disk.writeFileAtomic('/engines', Buffer.from('\uFEFF10.0.0.[1:2]:2375\r\n'), 0o600);
    expect(await run('l', '-timeout=2s')).toBe(0);
    expect(printed).toEqual({ out: '10.0.0.1:2375\n10.0.0.2:2375\n', err: '' });
  });

  it.each([
    [['--debug'], {}],
    [['-l', 'debug'], {}],
    [['--log-level=DEBUG'], {}],
    [[], { DEBUG: '1' }],
  ])('logs more with %j and %j', async (flags, environment) => {
    for (const [given, isMore] of [
      [world(environment), true],
      [world(), flags.length > 0],
    ] as const) {
      const { clock, printed, run, stop } = given;
      const joining = run(...flags, 'join', '--addr', 'b:1', 'zk://z/p');
      await clock.advance(1_000);
      stop.abort(canceled('swarm'));
      await clock.advance(10_000);
      await joining;
      expect(printed.out.includes('level=debug msg="no connection to zookeeper"')).toBe(isMore);
    }
  });

  it('joins after a random delay', async () => {
    const { clock, printed, run, stop } = world();
    const joining = run('join', '--addr', 'b:1', '--delay', '60s', 'consul://c/p');
    await clock.advance(1);
    expect(printed.out).toMatch(/msg="Add a random delay \S+ to avoid synchronized registration"/);
    expect(printed.out).not.toContain('Registering');
    await clock.advance(60_000);
    expect(printed.out).toContain('Registering');
    stop.abort(canceled('swarm'));
    expect(await joining).toBe(0);
  });

  it('keeps trying to join while the store is unreachable', async () => {
    const { clock, printed, run, stop } = world({ SWARM_ADVERTISE: 'b:1' });
    const joining = run('join', '--delay', '0', 'consul://c/p');
    await clock.advance(25_000);
    expect(printed.out.match(/msg="Registering on the discovery service every 1m0s\.\.\." addr="b:1"/g)).toHaveLength(
      3,
    );
    expect(printed.out.match(/level=error msg="connection refused"/g)).toHaveLength(3);
    stop.abort(canceled('swarm'));
    expect(await joining).toBe(0);
  });
});
