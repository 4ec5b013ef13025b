import { beforeEach, describe, expect, it } from 'vitest';

import { Code, SwarmError } from '../../../base/index.js';
import { SSH_LABEL } from '../model/index.js';
import { Fleet, TOKENS, type FakeMachine } from './fleet.test-helper.js';

const INIT = '--context prod node add root@m1 --init';
const JOIN = '--context prod node add root@m2 --manager';
const PUBLIC = '100.128.0.1';
const INIT_CHANGES = ['m1 install', 'm1 config', 'm1 setup', 'm1 init', 'context prod'];
const JOIN_CHANGES = ['m2 install', 'm2 config', 'm2 setup', 'm2 join'];

let fleet: Fleet;
let m1: FakeMachine;
let m2: FakeMachine;

beforeEach(() => {
  fleet = new Fleet();
  [m1, m2] = [fleet.add('m1'), fleet.add('m2')];
});

async function ok(command: string): Promise<string> {
  const { code, out, err } = await fleet.run(command);
  expect(code, err).toBe(0);
  return err + out;
}

/** Returns what the command says after its steps. */
async function refused(command: string): Promise<string> {
  const before = [...fleet.changes];
  const { code, err } = await fleet.run(command);
  expect(code, err).not.toBe(0);
  expect(fleet.changes).toEqual(before);
  expect([m1.staged, m2.staged]).toEqual([undefined, undefined]);
  return err.slice(err.indexOf('swarmctl: '));
}

const labelOf = (id: string) =>
  fleet.world.store.view((tx) => tx.get('node', id))?.spec?.annotations?.labels[SSH_LABEL];
const networkOptions = async () => /Network options.*/.exec(await ok('cluster inspect'))?.[0] ?? '';

describe('node add --init', () => {
  it('warns when it replaces another build', async () => {
    m1.installed = { version: '1.0.0', build: 'later', architecture: 'amd64' };
    expect(await ok(INIT)).toContain('warning: root@m1: 1.0.0 (build later) is replaced');
  });

  it('makes an encrypted swarm with limited logs and a context, and ends with the doctor', async () => {
    expect(await ok(INIT)).toMatch(/swarmctl --context prod node add HOST.*The swarm is healthy/s);
    expect(fleet.changes).toEqual(INIT_CHANGES);
    expect([...fleet.contexts]).toEqual([['prod', 'ssh://root@m1']]);
    expect(JSON.parse(m1.engineConfig)).toEqual({ 'log-opts': { 'max-size': '10m', 'max-file': '3' } });
    expect(await networkOptions()).toContain('encrypted');
    expect(await ok(INIT)).toContain('nothing to do');
    expect(fleet.changes).toEqual(INIT_CHANGES);
  });

  it('is followed by commands that name its context if they lack one', async () => {
    await ok('node add root@m1 --init');
    const refused = (): never => {
      throw new SwarmError(Code.UNAVAILABLE, 'connection error');
    };
    const calls = { unary: refused, serverStream: refused, clientStream: refused, bidiStream: refused };
    fleet.world.channel = { ...calls, close: () => undefined };
    fleet.world.socketProblem = { cause: 'no such file', isDenied: false };
    for (const line of ['node ls', 'node add root@m1']) {
      const err = (await fleet.run(line)).err.replaceAll(/\s+/g, ' ');
      expect(err).toContain('--context NAME (this computer has m1)');
      expect(err).toContain('DIR/swarmd.sock');
    }
  });

  it('names the context after the machine', async () => {
    expect(await ok('node add ssh://root@m1:2222 --init')).toContain('swarmctl --context m1 node add');
    expect([...fleet.contexts]).toEqual([['m1', 'ssh://root@m1:2222']]);
  });

  it.each(INIT_CHANGES.map((change, at) => [change, at + 1] as const))(
    'continues after "%s"',
    async (_change, count) => {
      fleet.changesMax = count;
      expect((await fleet.run(INIT)).err).toContain('The same command resumes from here');
      fleet.changesMax = Infinity;
      await ok(INIT);
      expect(fleet.changes).toEqual(INIT_CHANGES);
      expect([m1.staged, labelOf('m1')]).toEqual([undefined, 'root@m1']);
      expect(await networkOptions()).toContain('encrypted');
    },
  );

  it('says so if the traffic of a private address is in clear text', async () => {
    m1.hasEsp = false;
    expect(await ok(INIT)).toContain('NOT encrypted: this kernel has no ESP');
    expect(await networkOptions()).toContain('none');
  });

  it('refuses a public address that cannot encrypt, unless that is declined', async () => {
    m1.hasEsp = false;
    const init = `${INIT} --advertise-addr ${PUBLIC}`;
    expect(await refused(init)).toMatch(/public address 100\.128\.0\.1 encrypts.*--no-encrypt/s);
    expect(await ok(`${init} --no-encrypt`)).toContain('NOT encrypted: you gave --no-encrypt');
    expect(await ok(`${JOIN} --advertise-addr 100.128.0.2 --no-port-check`)).toContain('root@m2');
  });

  it('leaves a swarm in clear text closed to public addresses', async () => {
    m1.hasEsp = false;
    await ok(INIT);
    expect(await refused(`${JOIN} --advertise-addr ${PUBLIC}`)).toContain(`would cross the public address ${PUBLIC}`);
  });

  it('does not encrypt a swarm later that was left in clear text', async () => {
    expect(await ok(`${INIT} --no-encrypt`)).toContain('NOT encrypted');
    expect(await ok(INIT)).toContain('NOT encrypted: to change that, run: swarmctl --context prod cluster update');
    expect(await networkOptions()).toContain('none');
  });

  it('never overwrites a context that leads elsewhere', async () => {
    fleet.contexts.set('prod', 'ssh://root@other');
    expect(await refused(INIT)).toContain('the docker context prod points to ssh://root@other: choose another name');
  });

  it('refuses a user with whom the context would not work', async () => {
    m1.mayUseDocker = false;
    expect(await refused('node add ann@m1 --init')).toContain('sudo usermod -aG docker ann');
  });

  it('asks which of several addresses to take', async () => {
    const addresses = [m1.address, '203.0.113.1'].map((address, at) => ({ device: `eth${at}`, address }));
    m1.facts = { addresses };
    expect(await refused(INIT)).toContain('several addresses (found: 10.0.0.1 on eth0, 203.0.113.1 on eth1)');
    expect(await refused(`${INIT} --advertise-addr eth9`)).toContain('no address on eth9');
    expect(await ok(`${INIT} --advertise-addr eth1 --verbose`)).toContain('creating the swarm at 203.0.113.1');
  });

  it('completes a setup that left Docker without an answer', async () => {
    m1.facts = { docker: undefined, hasSocketUnit: true };
    const setUp = m1.setUp.bind(m1);
    m1.setUp = (keepsFlags) => ((m1.facts = {}), setUp(keepsFlags));
    await ok(INIT);
    expect(fleet.changes).toContain('m1 init');
  });
});

describe('node add', () => {
  beforeEach(async () => {
    await ok(INIT);
    fleet.changes.length = 0;
  });

  it('joins with the token of the role, and never shows it', async () => {
    const worker = fleet.add('w1');
    expect((await ok(JOIN)) + (await ok('--context prod node add w1'))).not.toContain('SWMTKN');
    expect([m2.token, worker.token]).toEqual([TOKENS.manager, TOKENS.worker]);
    expect(await ok('--context prod node add w1 --manager')).toMatch(/node promote w1.*nothing to do/s);
  });

  it.each(JOIN_CHANGES.map((change, at) => [change, at + 1] as const))(
    'continues after "%s"',
    async (_change, count) => {
      fleet.changesMax = count;
      expect((await fleet.run(JOIN)).code).toBe(1);
      fleet.changesMax = Infinity;
      await ok(JOIN);
      expect(await ok(JOIN)).toContain('nothing to do');
      expect(fleet.changes).toEqual(JOIN_CHANGES);
      expect([m2.staged, labelOf('m2')]).toEqual([undefined, 'root@m2']);
    },
  );

  const engine = { version: '28.0.0', logDriver: 'json-file', swarmdVersion: undefined, nodeId: '', isManager: false };
  it.each([
    [{ missingPrograms: ['docker'], docker: undefined }, 'Docker is not installed'],
    [{ docker: undefined }, 'systemctl enable --now docker'],
    [{ docker: { ...engine, state: 'inactive', version: '19.03.5' } }, 'Docker 19.03.5 is too old'],
    [{ docker: { ...engine, state: 'active', nodeId: 'x' } }, 'its Docker Engine is in another swarm'],
    [{ docker: { ...engine, state: 'pending' } }, 'still trying to join'],
    [{ docker: { ...engine, state: 'locked' } }, 'docker swarm unlock'],
    [{ docker: undefined, hasSocketUnit: true, savedNodeId: 'm1' }, 'its swarmd does not answer'],
    [{ savedNodeId: 'x' }, '/var/lib/swarmd holds a node of an earlier swarm'],
    [{ hasSystemd: false }, 'it does not run systemd'],
    [{ missingPrograms: ['nft'] }, 'apt-get install nftables'],
    [{ processor: 'riscv64' }, 'its architecture is riscv64'],
    [{ processor: 'aarch64' }, 'it needs a package for arm64'],
    [{ nowMs: 0 }, 'behind that of the manager'],
  ])('refuses %j in one line', async (facts, words) => {
    m2.facts = facts;
    const message = await refused(JOIN);
    expect(message).toContain(words);
    expect(message).toMatch(/^swarmctl: root@m2: .*\. Nothing was changed\n$/);
  });

  it('names all that is missing at once', async () => {
    [m2.facts, m2.obstacle, m2.hasEsp] = [{ missingPrograms: ['nft'] }, 'docker.service is masked', false];
    fleet.closed.add('m2 4789/udp');
    expect(await refused(JOIN)).toMatch(/4 reasons:\n.*nftables.*\n.*--network-opt-rm encrypted.*\n.*masked\n.*4789/);
  });

  it('tests the ports to and from every node that ssh reaches', async () => {
    await ok(JOIN);
    fleet.add('m3');
    for (const port of ['m3 2377/tcp', 'm3 7946/udp', 'm2 4789/udp', 'm2 7946/tcp']) fleet.closed.add(port);
    const message = await refused('--context prod node add m3 --manager');
    expect(message).toContain('m1 (10.0.0.1), m2 (10.0.0.2) cannot reach 2377/tcp, 7946/udp at 10.0.0.3');
    expect(message).toContain('it cannot reach 7946/tcp, 4789/udp at m2 (10.0.0.2)');
    await ok('--context prod node add m3 --no-port-check');
  });

  it('adds the machine of the context while another manager answers for it, and tests from that one', async () => {
    fleet.contexts.set('prod', 'ssh://root@m2');
    fleet.closed.add('m2 4789/udp');
    expect(await refused(JOIN)).toContain('m1 (10.0.0.1) cannot reach 4789/udp');
    fleet.closed.clear();
    expect(await ok(JOIN)).not.toContain('cannot help');
  });

  it('adds a machine that has taken over the ssh address of a node', async () => {
    await ok(JOIN);
    fleet.machines.set('m2', fleet.add('m3'));
    expect(await ok('--context prod node add m3')).toContain(
      'm2 cannot help with the test: root@m2 is another machine',
    );
  });

  it('takes the ports of its own network process, which outlives a wiped state, for no other program', async () => {
    m2.busyPorts = ['2377/tcp', '7946/tcp', '7946/udp', '4789/udp'];
    expect(await refused(JOIN)).toContain('7946/tcp, 7946/udp, 4789/udp: stop it');
    m2.facts = { hasNetworkProcess: true };
    expect(await refused('--context prod node add m2 --manager')).toContain('is listening on 2377/tcp: stop it');
    m2.busyPorts = ['7946/tcp', '7946/udp', '4789/udp'];
    await ok(JOIN);
  });

  it('says which ports it could not test', async () => {
    fleet.machines.delete('m1');
    expect(await ok(JOIN)).toMatch(/m1 cannot help.*\n.*tested only after the join for 1 of the nodes/);
  });

  it('fails if the doctor finds a closed path afterwards', async () => {
    fleet.hasClosedPath = true;
    const { code, out, err } = await fleet.run(JOIN);
    expect([code, out, err]).toEqual([1, expect.stringContaining('ESP'), expect.stringContaining('is a node, but')]);
  });

  it.each([
    ['--context other node add m2', 'there is no docker context other'],
    ['--context prod node add m2 --no-encrypt', 'needs --init'],
    ['--context prod node add -- -oProxyCommand=x', 'write [user@]host[:port]'],
  ])('refuses %s', async (command, words) => {
    expect(await refused(command)).toContain(words);
  });
});
