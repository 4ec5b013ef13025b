import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { ARCHITECTURE, ROOT } from '../support/installation/package.js';
import { onServers, useServers } from '../support/installation/servers.js';
import type { SystemdMachine } from '../support/installation/systemd-machine.js';

const JOIN = '--context prod node add';
/** What an installation or a setup would leave. */
const TRACES =
  "find /opt /etc /usr/bin /usr/local/bin -maxdepth 3 -name '*swarm*'; cat /etc/docker/daemon.json || true";

onServers('swarmctl node add', () => {
  const servers = useServers(2);
  const { laptop } = servers;
  const [node1, node2] = servers.nodes as [SystemdMachine, SystemdMachine];
  const traces = (): Promise<string> => node2.ok(TRACES);
  let untouched = '';

  async function ok(args: string): Promise<string> {
    const { code, stdout, stderr } = await servers.swarmctl(args);
    expect(code, stderr + stdout).toBe(0);
    return stderr + stdout;
  }

  /** Returns what follows the steps. */
  async function refused(args: string): Promise<string> {
    const { code, stdout, stderr } = await servers.swarmctl(args);
    expect([code, stdout, await traces()], stderr).toEqual([1, '', untouched]);
    return stderr.slice(stderr.indexOf('swarmctl: '));
  }

  /** Changes a machine until the test ends. */
  async function meanwhile(machine: SystemdMachine, change: string, back: string): Promise<void> {
    await machine.ok(change);
    onTestFinished(async () => void (await machine.ok(back)));
  }

  const closing = (rule: string): [string, string] => [
    `nft 'table inet wall { chain in { type filter hook input priority 0; ${rule} drop; }; }'`,
    'nft delete table inet wall',
  ];

  beforeAll(async () => {
    await servers.start();
    await node2.ok(`for user in ann bob eve tom; do useradd --create-home --password '*' $user; done
      for user in ann bob tom; do cp /etc/ssh/keys/root /etc/ssh/keys/$user; done
      printf 'tom ALL=(ALL) NOPASSWD: ALL\\nDefaults:tom requiretty\\n' >/etc/sudoers.d/tty
      printf 'ann ALL=(ALL) NOPASSWD: ALL\\nbob ALL=(ALL) ALL\\n' >/etc/sudoers.d/test`);
    untouched = await traces();
    await ok('--context prod node add root@node1 --init');
  }, 600_000);

  it.each([
    [
      'a wrong host name',
      'root@node7',
      /^swarmctl: root@node7: ssh fails \(Could not resolve hostname.*check the name.*\n$/,
    ],
    ['a refused key', 'eve@node2', /^swarmctl: eve@node2: ssh fails \(.*Permission denied.*ssh-copy-id\n$/],
    ['sudo with a password', 'bob@node2', /^swarmctl: bob@node2: cannot become root \(.*password is required.*\n$/],
    ['sudo that wants a terminal', 'tom@node2', /^swarmctl: tom@node2: cannot become root .*requiretty.*\n$/],
  ])('gives one message for %s', async (_name, host, message) => {
    expect(await refused(`${JOIN} ${host}`)).toMatch(message);
  });

  it('checks the host key, even if the configuration of ssh does not', async () => {
    await meanwhile(laptop, "echo 'StrictHostKeyChecking no' >/root/.ssh/config", 'rm /root/.ssh/config');
    expect(await refused(`${JOIN} root@${node2.address}`)).toMatch(/^swarmctl: .*host key is not known.*\n$/);
  });

  it('gives one message for a missing Docker', async () => {
    const hide =
      'for cli in /usr/bin/docker /usr/local/bin/docker; do [ ! -e $cli ] || mount --bind /dev/null $cli; done';
    await meanwhile(node2, hide, 'umount /usr/bin/docker /usr/local/bin/docker || true');
    expect(await refused(`${JOIN} root@node2`)).toMatch(/^swarmctl: root@node2: Docker is not installed.*\n$/);
  });

  it('gives one message for an nftables that refuses the rules of networks', async () => {
    await node2.write(
      '/root/nft',
      '#!/bin/sh\n[ "$1" = --check ] || exec /usr/sbin/nft "$@"\necho "Error: syntax" >&2; exit 1\n',
    );
    await meanwhile(node2, 'install /root/nft /usr/local/sbin', 'rm /usr/local/sbin/nft');
    expect(await refused(`${JOIN} root@node2`)).toMatch(/^swarmctl: root@node2: .*rules that nft refuses.*syntax.*\n$/);
  });

  it('refuses to create a context with a key whose passphrase only a terminal can give', async () => {
    const change = (from: string, to: string): string => `ssh-keygen -p -P '${from}' -N '${to}' -f ~/.ssh/id_ed25519`;
    await meanwhile(laptop, change('', 'teapot'), change('teapot', ''));
    const command = `${ROOT}bin/swarmctl --context other node add root@node2 --init`;
    const said = await laptop.ok(`: >/run/said
      { until grep -q passphrase /run/said; do sleep 0.1; done; echo teapot; until grep -q ended /run/said; do sleep 0.1; done; } |
        script --quiet --flush --command '${command}; echo ended with $?' /run/said`);
    expect([said, await traces()]).toEqual([expect.stringMatching(/ssh-add[^]*ended with 1/), untouched]);
  });

  it('gives one message for closed ports of the machine', async () => {
    await meanwhile(node2, ...closing('meta l4proto { tcp, udp } th dport { 2377, 4789 }'));
    expect(await refused(`${JOIN} root@node2 --manager`)).toMatch(
      /^swarmctl: root@node2: node1 \(198.51.100.1\) cannot reach 2377\/tcp, 4789\/udp at 198.51.100.2: open.*\n$/,
    );
  });

  it('gives one message for closed ports of a node', async () => {
    await meanwhile(node1, ...closing('meta l4proto { tcp, udp } th dport 7946'));
    expect(await refused(`${JOIN} root@node2`)).toMatch(
      /^swarmctl: root@node2: it cannot reach 7946\/tcp, 7946\/udp at node1 .*\n$/,
    );
    expect(await node1.ok('nft list tables')).not.toContain('probes');
  });

  it('refuses a context that leads elsewhere, and a user for whom it would not work', async () => {
    expect(await refused(`${JOIN} ann@node2 --init`)).toMatch(/2 reasons:\n.*points to ssh:..root@node1.*\n.*usermod/);
  });

  it('completes a command that was killed in each step, by sudo and with the tarball', async () => {
    const args = `${JOIN} ann@node2 --package ${ROOT}dist/packages/*_${ARCHITECTURE}.tar.gz`;
    const watch = `until [ -e /run/enough ]; do grep -ls 'SWM[T]KN' /proc/[0-9]*/cmdline || true; sleep 0.05; done`;
    const seen = node2.ok(watch);
    for (const step of ['copying', 'testing', 'installing', 'starting swarmd', 'joining']) {
      await laptop.ok(`: >/run/said; setsid ${ROOT}bin/swarmctl ${args} --verbose >/run/said 2>&1 &
        until grep -q '${step}' /run/said; do kill -0 $! || { cat /run/said; exit 1; }; sleep 0.05; done
        sleep 0.2; kill -KILL -$!`);
    }
    expect(await ok(args)).toContain('it is a node of the swarm');
    expect(await ok(args)).toContain('nothing to do');
    expect(await node1.ok("docker node ls --format '{{.Hostname}}:{{.Status}}' | xargs")).toBe(
      'node1:Ready node2:Ready',
    );
    await node2.ok('touch /run/enough; test ! -e /opt/.swarmkit-ts-upload');
    expect(await seen).toBe('');
  });

  it("waits while another program holds dpkg's lock, and names it", async () => {
    await servers.makePackages();
    const hold = `import fcntl, time; lock = open("/var/lib/dpkg/lock-frontend", "w"); fcntl.lockf(lock, fcntl.LOCK_EX); time.sleep(600)`;
    await node1.ok(`systemd-run --unit holder /usr/bin/python3 -c '${hold}'`);
    await laptop.ok(': >/run/said');
    const upgrade = laptop.ok(`${ROOT}bin/swarmctl node upgrade --yes root@node1 >/run/said 2>&1; cat /run/said`);
    await laptop.until(`grep 'for python3 .* holds dpkg' /run/said`);
    await node1.ok('systemctl stop holder');
    expect(await upgrade).toContain('Upgraded 1 of 1');
  });
});
