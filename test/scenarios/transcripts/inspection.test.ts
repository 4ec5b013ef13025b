import { checkoutOf } from '../takeovers/project.js';
import { deployShop, loseNode } from './shop.js';
import { transcript } from './transcript.js';

transcript('stack-ps', async (scene) => {
  await deployShop(scene);
  scene.say('At a terminal of 80 columns.');
  await scene.run('stack ps shop', { columns: 80 });
  await scene.run('data ls', { columns: 80 });
  scene.say('In a pipe.');
  await scene.run('stack ps shop');
  await scene.run('data ls');
});

transcript('stack-env', async (scene) => {
  await scene.run('stack env set shop GREETING=hello DB_PASSWORD=sesame');
  scene.checkOut(checkoutOf());
  await scene.prepare('stack deploy shop --yes');
  scene.say('Now the stack is deployed.');
  await scene.run('stack env set shop --for mail.env SMTP_KEY=sesame');
  await scene.run('stack env rm shop GREETING');
  await scene.run('stack env ls shop');
});

transcript('doctor-healthy', async (scene) => {
  await deployShop(scene);
  await scene.run('cluster doctor');
});

transcript('doctor-lost-node', async (scene) => {
  await deployShop(scene);
  await loseNode(scene, 'w2');
  await scene.run('cluster doctor');
});
