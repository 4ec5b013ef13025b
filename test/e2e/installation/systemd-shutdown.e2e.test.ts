import { beforeAll, beforeEach, describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { ROOT } from '../../support/installation/package.js';
import { requires } from '../../support/runner/requirements.js';
import { SystemdMachine } from '../../support/installation/systemd-machine.js';

const [SETUP, SWARMCTL] = [`${ROOT}bin/swarmd setup`, `${ROOT}bin/swarmctl`];

/** Needs two seconds for its first step after the signal, and more than its grace period for the second. */
const TASK = `trap 'sleep 2; echo stopping >>/root/heard; sleep 20; echo late >>/root/heard' TERM
echo started >>/root/heard
while :; do sleep 1; done
`;

requires({ root: true, dockerd: true, netns: true, cli: true, systemd: true })('a server', () => {
  describe('under systemd', () => {
    const machine = new SystemdMachine(useLab());
    const heard = (): Promise<string> => machine.ok('xargs </root/heard');

    beforeEach(({ onTestFailed }) => onTestFailed(() => machine.showJournal()));
    beforeAll(() => machine.boot());

    it('stops its processes at a shutdown as their service asks, but not when swarmd restarts', async () => {
      await machine.write('/root/task', TASK);
      await machine.ok(`${SETUP} --executor process`);
      const flags = '--stop-grace-period 8s --restart-delay 1s --command sh --args /root/task';
      await machine.until(`${SWARMCTL} node ls`);
      await machine.ok(`${SWARMCTL} service create --detach --name slow --image none ${flags}`);
      await machine.until('grep started /root/heard');
      await machine.ok('systemctl restart swarmd');
      await machine.until(`${SWARMCTL} service ls`);
      expect(await heard()).toBe('started');
      await machine.reboot();
      await machine.until('[ $(grep -c started /root/heard) = 2 ]');
      expect(await heard()).toBe('started stopping started');
    });

    it('stops them in the same way when the setup is undone, and keeps none of its files', async () => {
      const files = 'find /etc/systemd/system /etc/needrestart ! -type d -name "swarmd*" | wc -l';
      expect(await machine.ok(files)).toBe('4');
      await machine.ok(`${SETUP} --undo`);
      expect([await heard(), await machine.ok(files)]).toEqual(['started stopping started stopping', '0']);
    });

    it('says in the setup and in the doctor that its nftables refuses the rules of networks', async () => {
      await machine.write('/usr/local/sbin/nft', '#!/bin/sh\necho "Error: syntax error" >&2; exit 1\n');
      await machine.ok('chmod +x /usr/local/sbin/nft; rm -r /var/lib/swarmd');
      expect(await machine.ok(SETUP)).toMatch(/^# warning: this machine can have no overlay networks: .*syntax error/);
      await machine.ok('docker swarm init --advertise-addr 127.0.0.1');
      await machine.until(`${SWARMCTL} cluster doctor --verbose | grep 'it has no overlay networks'`);
    });
  });
});
