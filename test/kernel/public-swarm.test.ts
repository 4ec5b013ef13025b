import { expect, it } from 'vitest';

import { useLab } from '../support/lab/lab.js';
import { requires } from '../support/runner/requirements.js';
import { IMAGE } from './host.js';
import { SERVER } from './requests.js';
import { EMULATOR, ENCRYPTED, expectAnswers, NAMES, prepare, Swarm } from './swarm.js';

/** These addresses exist only on the bridge inside the guest, which has no network card. */
const PUBLIC_SUBNET = '100.128.0';

requires(EMULATOR)("a swarm that docker swarm init has created at a public address, on Debian's kernel", () => {
  const lab = useLab();
  let swarm: Swarm;

  prepare(lab, async () => {
    swarm = await Swarm.start(lab, PUBLIC_SUBNET);
    await swarm.manager.docker('network create --driver overlay inner');
    const flags = '--detach --no-resolve-image --mode global --network inner --publish 8080:80';
    await swarm.manager.docker(
      `service create --name web --hostname {{.Node.Hostname}} ${flags} ${IMAGE} sh -c`,
      SERVER,
    );
    await swarm.untilRunning('web', NAMES.length);
  });

  it('carries requests by name only as ESP, although nobody has asked for that', async () => {
    const task = (command: string) => swarm.hosts['ours-2'].runInTask('web', command);
    expect(await swarm.crossing(() => expectAnswers(task, 'web', NAMES))).toEqual(ENCRYPTED);
  });

  it('carries requests from a published port only as ESP', async () => {
    const ask = () => expectAnswers((command) => swarm.guest.run(command), `${swarm.addresses['ours-1']}:8080`, NAMES);
    expect(await swarm.crossing(ask, 'ours-1')).toEqual(ENCRYPTED);
  });
});
