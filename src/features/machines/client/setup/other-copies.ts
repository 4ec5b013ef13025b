import { shellWord } from '../../../../base/index.js';

const PACKAGE_PROGRAM = '/opt/swarmkit-ts/bin/swarmd';
const NPM_PROGRAM = /^(.*\/node_modules\/swarmkit-ts)\/bin\/swarmd$/;
const UNINSTALL = 'remove it with "npm uninstall --global swarmkit-ts"';

export interface Copies {
  /** The swarmd that has just set the machine up, and the one of the previous setup. */
  readonly program: string;
  readonly earlier: string | undefined;
  /** The variable PATH. */
  readonly path: string;
}

/**
 * What the user should know about other installations of swarmd.
 * @param resolve follows all links of a path; undefined if the target does not exist.
 */
export function otherCopy(
  { program, earlier, path }: Copies,
  resolve: (path: string) => string | undefined,
): string | undefined {
  const [first, ...later] = path.split(':').flatMap((directory) => {
    const link = `${directory}/swarmd`;
    const target = resolve(link);
    return target === undefined ? [] : [{ link, target }];
  });
  if (NPM_PROGRAM.test(program) && resolve(PACKAGE_PROGRAM) !== undefined) {
    return `warning: this is npm's swarmd. To run the installed package instead: "${PACKAGE_PROGRAM} setup --upgrade"`;
  }
  if (first !== undefined && first.target !== program) {
    const remedy = NPM_PROGRAM.test(first.target) ? `It is npm's copy: ${UNINSTALL}` : 'Call this one by its full path';
    return `warning: ${first.link} hides ${program} in PATH. ${remedy}`;
  }
  const [, directory] = NPM_PROGRAM.exec(earlier ?? '') ?? [];
  if (directory === undefined || earlier === program || resolve(directory) === undefined) return undefined;
  if (later.some(({ target }) => target === earlier)) return `npm's copy is no longer used: ${UNINSTALL}`;
  // The package's links have taken the place of npm's, and "npm uninstall" would remove them.
  return `npm's copy is no longer used: remove it with "rm -r ${shellWord(directory)}"`;
}
