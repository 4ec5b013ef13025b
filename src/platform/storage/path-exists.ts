import { access } from 'node:fs/promises';

/** As `existsSync`, which would block the main thread for as long as the path's disk or file server does not answer. */
export function pathExists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
