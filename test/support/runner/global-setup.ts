import { rmSync } from 'node:fs';

import { removeDeadPlugins } from '../../../src/platform/engine/plugin-server.js';
import { prepareEngines } from '../engines/engine-programs.js';
import { copyWithFixedAddress } from './fixed-address.js';
import { CLIS, everyCli } from './requirements.js';
import { abandonedRuns, claim, isClean, remainsOf, runDirectory, sweep } from './scratch.js';

/**
 * Removes what killed runs have left, and creates the directory of this one. After the run, it removes everything that
 * tests have left behind, and reports it.
 */
export default async function setup(): Promise<() => void> {
  for (const abandoned of abandonedRuns()) sweep(abandoned);
  await removeDeadPlugins();
  const directory = runDirectory();
  claim(directory);
  for (const program of CLIS) copyWithFixedAddress(program);
  const clis = everyCli().map(({ version }) => version);
  process.stderr.write(`${prepareEngines()}\ndocker CLI: ${clis.join(', ') || 'none'}\n`);
  return () => {
    const remains = remainsOf(directory);
    if (!isClean(remains)) process.stderr.write(`left behind and removed: ${JSON.stringify(remains, undefined, 2)}\n`);
    sweep(directory);
    rmSync(directory, { recursive: true, force: true });
  };
}
