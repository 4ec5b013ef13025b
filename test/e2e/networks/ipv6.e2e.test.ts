import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually, OUTSIDE } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { remainsOf } from '../../support/runner/scratch.js';
import { BRISK, converged } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Application, SCRIPTS } from '../../support/traffic/application.js';

/** Its registry refuses at once. */
const IMAGE = '127.0.0.1:1/busybox';
const CLIENT = '2001:db8::1';
/** The worker has two addresses. */
const NODES = ['2001:db8::2', '2001:db8::3', '2001:db8::4'] as const;
const [KEPT, HIDDEN, CLOSED, ECHO] = [8000, 8001, 8002, 8003];
const RELAYED = [expect.stringMatching(/^240\.[\d.]+$/)];
const IN_INGRESS = /^10\.0\.0\.\d+$/;

const atAll = (protocol: string, port: number): string[] => NODES.map((node) => `${protocol} ${node} ${port}`);

/** The different answers of the mirror. */
async function ask(targets: readonly string[]): Promise<readonly string[]> {
  const { stdout } = await runCommand(process.execPath, [`${SCRIPTS}/mirror-client.mjs`, 'once', ...targets]);
  return JSON.parse(stdout) as string[];
}

/** The beginning of the mirror's answer. */
async function askLate(): Promise<string> {
  const socket = connect(KEPT, NODES[1], () => setTimeout(() => socket.write('question'), 300));
  const [answer] = await once(socket, 'data');
  socket.resetAndDestroy();
  return String(answer);
}

const expectAnswers = (targets: readonly string[], answers: readonly unknown[]): Promise<void> =>
  eventually(async () => expect(await ask(targets), targets.join()).toEqual(answers), HEAVY);

requires(MACHINES)('published ports over IPv6', () => {
  describe('on two nodes', () => {
    const lab = useLab();
    let manager: OurMachine;
    let worker: OurMachine;
    let client4: string;

    const docker = (command: string): Promise<string> => manager.docker.ok(words(command));
    const doctor = async (): Promise<string> =>
      words(
        (await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} cluster doctor --verbose`))).stdout,
      ).join(' ');
    const networkPids = (): number[] =>
      remainsOf(lab.directory).processes.flatMap(({ pid, command }) =>
        command.includes('swarmd-network') && command.includes(worker.swarmd.stateDir) ? pid : [],
      );
    /** A connection to the echo server, after the header. */
    const openEcho = async (): Promise<Socket> => {
      const socket = connect(ECHO, NODES[1]);
      const [header] = await once(socket, 'data');
      expect(String(header)).toBe(`PROXY TCP6 ${CLIENT} ${NODES[1]} ${socket.localPort} ${ECHO}\r\n`);
      return socket.pause();
    };

    beforeAll(async () => {
      const [lan, application] = await Promise.all([lab.network(), Application.install(lab)]);
      const start = async (name: string, options = {}) => addSwarmd(lab, await startMachine(lab, lan, name, options));
      [manager, worker] = await Promise.all([start('manager'), start('worker', { engine: 'machine' })]);
      await manager.engine.ok(['tag', 'busybox', IMAGE]);
      client4 = lan.address;
      await OUTSIDE.run(`ip address add ${CLIENT}/64 nodad dev $(ip -o address show to ${client4} | cut -d' ' -f2)`);
      for (const [at, address] of NODES.entries()) {
        await (at === 0 ? manager : worker).view.run(`ip address add ${address}/64 nodad dev eth0
          echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter`);
      }
      await docker(`swarm init --advertise-addr ${manager.address} --dispatcher-heartbeat 1m`);
      await joinWorker(manager, worker);
      const create = async (name: string, flags: string, container = application.container('mirror', IMAGE)) => {
        const common = `service create --detach --no-resolve-image --constraint node.role==manager --name ${name}`;
        await manager.docker.ok([...words(`${common} ${flags}`), ...BRISK, ...container]);
        await converged(manager.docker, name, 1, HEAVY);
      };
      const [label, keep] = ['--container-label com.swarmkit.ipv6', '--container-label com.swarmkit.client-ip=keep'];
      await Promise.all([
        create('kept', `${label}=true ${keep} -p ${KEPT}:80 -p ${KEPT}:80/udp`),
        create('hidden', `${label}=${HIDDEN} -p ${HIDDEN}:80 -p ${CLOSED}:80`),
        create('echo', `${label}=proxy-protocol ${keep} -p ${ECHO}:80`, words(`${IMAGE} nc -ll -p 80 -e cat`)),
      ]);
    });

    it('answer at every address of every node, and show the task one address that is not local', async () => {
      const targets = [...atAll('tcp', KEPT), ...atAll('udp', KEPT)];
      await expectAnswers(targets, RELAYED);
      const counted = Array.from({ length: 50 }, () => targets).flat();
      const { stdout } = await runCommand('timeout', [
        ...words(`--preserve-status 5 ${process.execPath} ${SCRIPTS}/mirror-client.mjs 20000`),
        ...counted,
      ]);
      expect(JSON.parse(stdout.split('\n')[1] ?? '')).toEqual(RELAYED);
      await expectAnswers([`tcp ${worker.address} ${KEPT}`], [client4]);
    });

    it("show a node's address unless the service keeps those of clients, and open only the listed ports", async () => {
      await expectAnswers(atAll('tcp', HIDDEN), [expect.stringMatching(IN_INGRESS), expect.stringMatching(IN_INGRESS)]);
      await expectAnswers([`tcp ${worker.address} ${CLOSED}`], [expect.stringMatching(IN_INGRESS)]);
      expect(await ask(atAll('tcp', CLOSED))).toEqual(['ECONNREFUSED']);
    });

    it('hold back a client that does not read, and return all its bytes after it has ended its side', async () => {
      const [socket, megabytes] = [await openEcho(), 200];
      const memoryMb = async (): Promise<number> =>
        Number(/VmRSS:\s*(\d+)/.exec(await readFile(`/proc/${networkPids()[0]}/status`, 'utf8'))?.[1]) / 1_024;
      const [before, chunk] = [await memoryMb(), Buffer.alloc(2 ** 20)];
      for (let sent = 0; sent < megabytes; sent++) socket.write(chunk);
      socket.end();
      await delay(3_000);
      expect(socket.writableLength).toBeGreaterThan((megabytes / 2) * chunk.length);
      expect((await memoryMb()) - before).toBeLessThan(megabytes / 4);
      let received = 0;
      for await (const part of socket) received += (part as Buffer).length;
      expect(received).toBe(megabytes * chunk.length);
    });

    it('reach no task while the rules are missing, rather than as a local client', async () => {
      // The node would restore a deleted rule too fast.
      await worker.view.run('nft insert rule ip swarmkit-ts answers accept');
      const target = `tcp ${NODES[1]} ${KEPT}`;
      const answers = await ask([target]);
      await worker.view.run('nft delete table ip swarmkit-ts');
      expect(answers).toEqual([`nothing from ${target}`]);
      await expectAnswers([target], RELAYED);
    });

    it('are named by the doctor while only IPv4 is filtered, with a remedy that works', async () => {
      await manager.view.run(`ip route add default via ${client4}
        iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport ${HIDDEN} -j DROP`);
      await eventually(async () =>
        expect(await doctor()).toContain('IPv6 clients reach published ports on node manager'),
      );
      await manager.view.run(`ip6tables -A INPUT -p tcp --dport ${HIDDEN} -j REJECT`);
      expect(await ask([`tcp ${NODES[0]} ${HIDDEN}`])).toEqual(['ECONNREFUSED']);
      await eventually(async () => expect(await doctor()).not.toContain('IPv6 clients'));
    });

    it('leave a port to the program that holds it, say so, and take it when it is free', async () => {
      const script = `require('net').createServer().listen({ port: ${CLOSED}, host: '::', ipv6Only: true })`;
      const args = [`--net=${worker.view.netns}`, process.execPath, '-e', script];
      const holder = lab.keepKilled(new Program({ name: 'holder', command: 'nsenter', args }));
      holder.start();
      await docker('service update --detach --no-resolve-image --container-label-add com.swarmkit.ipv6=true hidden');
      const reason = `cannot open published ports for IPv6: port ${CLOSED}/tcp: another program listens there`;
      await eventually(async () => expect(await doctor()).toContain(reason), HEAVY);
      await expectAnswers(
        [`tcp ${worker.address} ${CLOSED}`, `tcp ${NODES[1]} ${HIDDEN}`],
        [expect.stringMatching(IN_INGRESS)],
      );
      process.kill(holder.pid, 'SIGTERM');
      await expectAnswers([`tcp ${NODES[1]} ${CLOSED}`], [expect.stringMatching(IN_INGRESS)]);
      await eventually(async () => expect(await doctor()).not.toContain(reason));
    });

    it('lose no request and no open connection when an upgrade replaces the network process', async () => {
      const [open, [old]] = [await openEcho(), networkPids()];
      const answers: Promise<string>[] = [];
      // As with distant clients, some handshakes are always under way: only the late question completes one.
      await worker.view.run(`nft 'add table ip6 slow; add chain ip6 slow in { type filter hook input priority 0; }
        add rule ip6 slow in tcp dport ${KEPT} tcp flags == ack drop'`);
      const upgrade = { isOver: false };
      const asking = (async () => {
        for (; !upgrade.isOver; await delay(50)) answers.push(askLate().catch(String));
      })();
      await worker.swarmd.stop();
      await worker.installAnotherBuild();
      await worker.swarmd.start();
      await eventually(async () => expect(networkPids()).toHaveLength(2), HEAVY);
      await eventually(async () => {
        expect(await worker.view.run(`ss -Hltnp sport :${ECHO}`)).not.toContain(`pid=${old},`);
      }, HEAVY);
      expect(await text(open.end('still here'))).toBe('still here');
      await eventually(async () => expect(networkPids()).not.toContain(old));
      upgrade.isOver = true;
      await asking;
      expect((await Promise.all(answers)).filter((answer) => !answer.startsWith('240.'))).toEqual([]);
      expect(answers.length).toBeGreaterThan(50);
      expect(Number(await worker.view.run('cat /proc/sys/net/ipv4/tcp_migrate_req'))).toBe(0);
      await expectAnswers(atAll('udp', KEPT), RELAYED);
    });

    it('close with their services', async () => {
      await docker('service rm kept hidden echo');
      await expectAnswers([...atAll('tcp', KEPT), ...atAll('udp', KEPT)], ['ECONNREFUSED']);
    });
  });
});
