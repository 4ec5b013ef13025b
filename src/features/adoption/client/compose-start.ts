import { posix } from 'node:path';

import type { HandbackPlan } from '../../../api/index.js';
import { argv, commandLine, shellWord } from '../../../base/index.js';
import { fileFlags } from '../model/file-flags.js';

/** The line that tells the user how to start the project with Compose, after a handback has returned its data. */
export function startLine(plan: HandbackPlan): string {
  const { project, hostname, directory, isAdopted, composeFiles } = plan;
  const isUsualName = isAdopted && posix.basename(directory) === project;
  const areFilesKnown = directory !== '' && composeFiles.length > 0;
  const flags = [...(isUsualName ? [] : ['-p', project]), ...(areFilesKnown ? fileFlags(plan) : [])];
  // The command has `--build`, because a deployment tags the images that it builds with Compose's names too. Without a
  // new build, Compose might start an image of a version that was rolled back.
  const up = ['docker', 'compose', ...flags, 'up', '-d', '--build'].map((word) => shellWord(word)).join(' ');
  const usual = areFilesKnown ? 'profiles' : 'profiles and files';
  const where = `To start the project, add your usual ${usual}, and run${hostname && ` on ${hostname}`}`;
  return directory === ''
    ? `${where} in its folder: ${up}`
    : `${where}: ${commandLine(argv`cd ${directory}`)} && ${up}`;
}
