import { posix } from 'node:path';

import type { HandbackPlan } from '../../../api/index.js';
import { argv, commandLine, shellWord } from '../../../base/index.js';

/** The files that Compose finds without flags. */
const USUAL_FILE = /^(docker-)?compose\.ya?ml$/;
const USUAL_OVERRIDE = /^(docker-)?compose\.override\.ya?ml$/;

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

/** The flags with which Compose, in the project's folder, reads the same files as before the takeover. */
export function fileFlags({ directory, composeFiles }: Pick<HandbackPlan, 'directory' | 'composeFiles'>): string[] {
  const files = composeFiles.map((path) => posix.relative(directory, path));
  const [first = '', ...others] = files;
  if (USUAL_FILE.test(first) && others.length <= 1 && others.every((file) => USUAL_OVERRIDE.test(file))) return [];
  // Without `--project-directory`, Compose would resolve relative paths from the folder of the first file.
  const folder = posix.dirname(first) === '.' ? [] : ['--project-directory', '.'];
  return [...folder, ...files.flatMap((file) => ['-f', file])];
}
