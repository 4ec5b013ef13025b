import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import type { Plugin } from 'vitest/config';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Gives tests the built modules instead of those in `src`. Node.js loads them itself, in a tenth of the processor time
 * that the test runner needs to translate their sources, and runs them faster.
 */
export function builtCode(): Plugin {
  return {
    name: 'built-code',
    enforce: 'pre',
    async resolveId(id, importer, options) {
      if (!id.startsWith('.') || mocksModules(importer)) return undefined;
      const found = await this.resolve(id, importer, { ...options, skipSelf: true });
      if (found?.id.startsWith(`${ROOT}src/`) !== true) return undefined;
      const built = found.id.replace(`${ROOT}src/`, `${ROOT}dist/`).replace(/\.ts$/, '.js');
      return existsSync(built) ? built : undefined;
    },
  };
}

/** Gives an example the same client as its test, in place of the bundle that the package exports. */
export function exportedClient(): Plugin {
  return {
    name: 'exported-client',
    enforce: 'pre',
    resolveId(id) {
      return id === 'swarmkit-ts/client' ? this.resolve('./src/client/index.ts', `${ROOT}package.json`) : undefined;
    },
  };
}

/** Mocks only reach the modules that the test runner loads. */
function mocksModules(file = ''): boolean {
  return file.endsWith('.test.ts') && readFileSync(file, 'utf8').includes('vi.mock(');
}

/** The built modules. The test runner must leave them to Node.js. */
export const BUILT = new RegExp(`^${ROOT.replaceAll(/\W/g, '\\$&')}dist/`);
