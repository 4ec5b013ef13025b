import { tarGz } from './archives.ts';
import type { Contents } from './contents.ts';
import { below, script } from './files.ts';

export function tarball({ home, shared }: Contents, time: Date): Promise<Buffer> {
  const scripts = ['install', 'uninstall'].map((name) => script(`${name}.sh`, 'tarball', name));
  return tarGz(below('swarmkit-ts', [...home, ...below('share', shared), ...scripts]), time);
}
