import { checkoutOf } from '../takeovers/project.js';
import { transcript } from './transcript.js';

transcript('stack-ps', async (scene) => {
  scene.checkOut(checkoutOf());
  await scene.prepare('stack deploy shop --yes');
  await scene.run('stack ps shop');
});
