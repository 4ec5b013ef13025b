import { readFile, realpath } from 'node:fs/promises';

/** A path as another process sees it, such as `/proc/1/root/srv`. */
const PATH_OF_PROCESS = /^\/proc\/(\d+)\/root(\/.*)$/;

/** The mount points that a process sees. Empty if they cannot be read. */
export async function mountPointsOf(pid: string | number): Promise<readonly string[]> {
  return mountPointsIn(await readFile(`/proc/${pid}/mountinfo`, 'utf8').catch(() => ''));
}

/** @param mountinfo the text of /proc/PID/mountinfo, which writes spaces and backslashes as octal numbers. */
export function mountPointsIn(mountinfo: string): readonly string[] {
  const unescaped = (path: string): string =>
    path.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(parseInt(code, 8)));
  return mountinfo.split('\n').flatMap((line) => line.split(' ').slice(4, 5).map(unescaped));
}

/** The mount points below a directory, as paths from it, such as `/media`. */
export function pathsBelow(directory: string, mountPoints: readonly string[]): readonly string[] {
  const below = mountPoints.filter((path) => path.startsWith(`${directory}/`));
  return [...new Set(below.map((path) => path.slice(directory.length)))].sort();
}

/** Where file systems are mounted below a directory, as paths from it. Empty if that cannot be found out. */
export async function mountsBelow(directory: string): Promise<readonly string[]> {
  const [, pid, path] = PATH_OF_PROCESS.exec(directory) ?? [];
  // `realpath` would leave the other process's root, so links in such a path are not followed.
  if (pid !== undefined && path !== undefined) return pathsBelow(path, await mountPointsOf(pid));
  return pathsBelow(await realpath(directory).catch(() => directory), await mountPointsOf('self'));
}
