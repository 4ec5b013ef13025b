import { beforeAll, expect, it } from 'vitest';

import { RESTIC_IMAGE } from '../../../src/features/backups/model/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { requires } from '../../support/runner/requirements.js';
import { startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { NumberWriter, RestoreProject } from '../../support/backups/restore-project.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { Host } from '../../support/traffic/host.js';

const LONG = { timeout: 480_000 };
const POLLING = { timeout: 180_000, interval: 500 };

requires({ ...MACHINES, newestClients: true, restic: true })('the locks of a repository', () => {
  const lab = useLab();
  let host: Host;
  let project: RestoreProject;
  let server: ResticServer;
  let isStalled = false;
  let stalledReads = 0;
  const control = (line: string, code = 0) => project.swarmctl(host.swarmd, line, code);
  const locks = () => [...server.files.keys()].filter((path) => path.startsWith('/locks/'));

  beforeAll(async () => {
    const network = await lab.network();
    server = await startResticServer(network.address);
    const read = server.files.get.bind(server.files);
    // restic repeats a request whose connection breaks, and keeps its lock meanwhile.
    server.files.get = (path) => {
      if (!isStalled || !path.startsWith('/data/')) return read(path);
      stalledReads++;
      throw new Error('stalled');
    };
    host = await Host.start(lab, 'm1', await network.namespace(), SWARMD);
    project = await RestoreProject.write(lab, `RESTIC_REPOSITORY=${server.url}\nRESTIC_PASSWORD=a\n`, ['uploads']);
    await project.importImages(lab, [host.docker]);
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    await control('stack deploy shop --yes');
    {
      await using writer = new NumberWriter(host.namespace.address, project.stores);
      await writer.written(1);
    }
    await control('data backup shop_uploads');
    return () => server[Symbol.dispose]();
  }, LONG.timeout);

  it("are removed after a power cut if they are the swarm's own, and a command names the others", LONG, async () => {
    const settings = `--network host --env RESTIC_REPOSITORY=${server.url} --env RESTIC_PASSWORD=a`;
    await host.docker.ok(words(`run --detach ${settings} ${RESTIC_IMAGE} backup --stdin-from-command sleep 9999`));
    await expect.poll(locks, POLLING).toHaveLength(1);
    const foreign = locks();

    isStalled = true;
    await control('data restore shop_uploads --yes --detach');
    await expect.poll(() => stalledReads, POLLING).toBeGreaterThan(0);
    await host.cutPower();
    expect(locks()).toHaveLength(2);
    isStalled = false;
    await host.boot();
    await expect.poll(locks, POLLING).toEqual(foreign);

    const said = await control('stack deploy shop --backup --yes --timeout 75s', 1);
    expect(said).toMatch(/gave up waiting: .*waits for a lock of the repository[^]*no service was changed/);
    expect(locks()).toEqual(expect.arrayContaining(foreign));
  });
});
