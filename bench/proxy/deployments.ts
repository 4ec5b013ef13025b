import { writeFile } from 'node:fs/promises';

import { SITE_IMAGE, type ProxyLab } from '../../test/support/proxy/proxy-lab.js';
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { median } from '../managers/surroundings.js';

const ROUNDS = setting('BENCH_ROUNDS', { usual: 5, quick: 1 });

/** Deploys new versions of a site without a health check, in turns with and without the check of its URL. */
export async function measureDeployments(swarm: ProxyLab, directory: string): Promise<readonly Row[]> {
  let version = 0;
  const deployMs = async (isChecked: boolean): Promise<number> => {
    const web = {
      image: SITE_IMAGE,
      command: ['sh', '-c', `echo ${++version} >/index.html && exec httpd -f -p 8080 -h /`],
      stop_signal: 'SIGKILL',
      deploy: { labels: { 'com.swarmkit.host': 'blog.test:8080', 'com.swarmkit.host.check': `${isChecked}` } },
    };
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: { web } }));
    const startMs = performance.now();
    const output = await swarm.swarmctl(`stack deploy blog --yes --file ${directory}/compose.yaml`);
    if (output.includes('answers 200') !== isChecked) throw new Error(`unexpected output: ${output}`);
    return performance.now() - startMs;
  };
  await deployMs(true);
  const [checked, unchecked] = [[] as number[], [] as number[]];
  for (let round = 0; round < ROUNDS; round++) {
    unchecked.push(await deployMs(false));
    checked.push(await deployMs(true));
  }
  return [
    { name: 'a deployment without the check of its URL', value: median(unchecked), unit: 'ms' },
    { name: 'a deployment with the check', value: median(checked), unit: 'ms' },
  ];
}
