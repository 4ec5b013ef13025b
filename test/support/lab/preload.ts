import { writeFileSync } from 'node:fs';

/** The environment in which a program runs this code at the signal SIGUSR2. The product needs no hook for it. */
export function onSignal(directory: string, code: string): Record<string, string> {
  const path = `${directory}/preload.cjs`;
  writeFileSync(path, `process.on('SIGUSR2', () => { ${code} });`);
  return { NODE_OPTIONS: `--require ${path}` };
}
