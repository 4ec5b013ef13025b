import { containerOfSpec, type Task } from '../../../src/api/index.js';
import { checkoutOf } from '../takeovers/project.js';
import type { Scene } from './transcript.js';

/** Deploys `shop` with its data on w2, and backs up the database and the folder `./conf`. */
export async function deployShop(scene: Scene): Promise<void> {
  scene.checkOut(checkoutOf());
  // The scenes need a node without a copy.
  await scene.prepare('node pause w3');
  await scene.prepare('stack deploy shop --yes');
  await scene.prepare('node activate w3');
  await scene.prepare('data move shop_pg shop_uploads --to w2');
  scene.swarm.shell.files.set('/restic.env', 'RESTIC_PASSWORD=a');
  await scene.prepare('secret create keys --file /restic.env');
  for (const volume of ['shop_pg', 'shop_folder.conf'])
    await scene.prepare(`data backup ${volume} --schedule @yearly --secret keys`);
  await scene.swarm.cluster.step(15_000);
}

/** What a job of the backup program does, such as `backup` or `restore`. Undefined for other tasks. */
export function actionOf(task: Task): string | undefined {
  return containerOfSpec(task.spec)?.args[0];
}

export async function loseNode(scene: Scene, node: string): Promise<void> {
  scene.swarm.cluster.crash(scene.swarm.machine(node), 'machine');
  await scene.swarm.cluster.step(60_000);
  scene.say(`${node} has lost its power.`);
}
