import { LogStream } from '../../../src/api/index.js';
import { isAnonymousName } from '../../../src/specs/kept-mounts.js';
import { checkoutOf } from '../takeovers/project.js';
import { actionOf, deployShop, loseNode } from './shop.js';
import { transcript } from './transcript.js';

const logStream = LogStream.STDERR;

transcript('backup', async (scene) => {
  await deployShop(scene);
  await scene.run('data backup --stack shop');
  scene.say("The repository's password is wrong for one job.");
  const logs = ['Fatal: wrong password or no key found'];
  scene.script = (task) =>
    task.serviceAnnotations?.name.includes('conf') && actionOf(task) ? { exitCode: 102, logs, logStream } : {};
  await scene.run('data backup --stack shop');
});

transcript('restore', async (scene) => {
  await deployShop(scene);
  await scene.run('data restore shop_pg --test');
  await scene.run('data restore shop_pg', { typed: ['y'] });
  await scene.run('data restore shop_pg --undo --yes');
});

transcript('restore-lost-node', async (scene) => {
  await deployShop(scene);
  await loseNode(scene, 'w2');
  await scene.run('data restore --stack shop --yes');
  await scene.run('data restore --stack shop --yes --allow-empty');
});

transcript('restore-anonymous', async (scene) => {
  await scene.swarm.composeUp('w2');
  await scene.prepare(`stack deploy app0 --adopt --yes --file ${scene.swarm.checkOut(checkoutOf())}`);
  const volume = [...scene.swarm.machine('w2').executor.localVolumes.volumes.keys()].find(isAnonymousName);
  scene.swarm.shell.files.set('/restic.env', 'RESTIC_PASSWORD=a');
  await scene.prepare('secret create keys --file /restic.env');
  await scene.prepare(`data backup ${volume} --schedule @yearly --secret keys`);
  scene.say('The stack has taken over an anonymous volume of Compose.');
  await scene.run('data ls', { columns: 80 });
  await scene.run(`data restore ${volume} --yes`);
});

transcript('restore-fails', async (scene) => {
  await deployShop(scene);
  scene.say('The download fails.');
  const full = ['Fatal: write /data/base/1/1259: no space left on device'];
  scene.script = (task) => (actionOf(task) === 'restore' ? { exitCode: 1, logs: full, logStream } : {});
  await scene.run('data restore shop_pg --yes');
  scene.say('The database crashes on the restored files.');
  const crash = { runMs: 300, exitCode: 1, logs: ['FATAL: database files are incompatible with server'] };
  scene.script = (task) => (task.serviceAnnotations?.name === 'shop_db' ? crash : {});
  await scene.run('data restore shop_pg --yes');
});

transcript('move', async (scene) => {
  await deployShop(scene);
  scene.say('The disk of w3 fills up.');
  const { localVolumes } = scene.swarm.machine('w3').executor;
  localVolumes.disk = 'full';
  await scene.run('data move shop_pg --to w3');
  localVolumes.disk = 'well';
  scene.say('It has free space again.');
  await scene.run('data move shop_pg --to w3');
});

transcript('drain', async (scene) => {
  await deployShop(scene);
  await scene.run('node drain w2 --wait --timeout 30s');
  await scene.prepare('node activate w2');
  await scene.swarm.cluster.step(30_000);
  await scene.run('node drain w2 --move-data', { typed: ['y'] });
});
