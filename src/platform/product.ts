import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

/** Set by `scripts/bundle.mjs`; undeclared if the modules run without bundling. */
declare const SWARMKIT_BUILD: { readonly commit: string; readonly time: string };
declare const SWARMKIT_VERSION: string;

/** The package is found by its name, because the benchmarks compile this file into a deeper folder. */
const VERSION =
  typeof SWARMKIT_VERSION === 'undefined'
    ? (createRequire(import.meta.url)('swarmkit-ts/package.json') as { readonly version: string }).version
    : SWARMKIT_VERSION;

/** Commit of the build and its time (RFC 3339). Both are empty if the build had no repository. */
export const BUILD = typeof SWARMKIT_BUILD === 'undefined' ? { commit: '', time: '' } : SWARMKIT_BUILD;

/** The package version, with the commit as build metadata: `1.2.3+39864cf`. */
export const PRODUCT_VERSION = BUILD.commit === '' ? VERSION : `${VERSION}+${BUILD.commit}`;

export const SWARMD_PATH = pathOf('bin/swarmd');
export const NETWORK_PROGRAM = pathOf('dist/programs/swarmd-network.cjs');

/** Newest Docker Engine API version served. */
export const API_VERSION = '1.55';

/** Oldest Docker Engine API version served. */
export const MIN_API_VERSION = '1.24';

export const COPY_PROGRAM = pathOf('dist/programs/swarmd-copy.cjs');

/** A file of the package. A user's bundle has none of them, and as CommonJS not even a URL of its own. */
function pathOf(file: string): string {
  const here = import.meta.url as string | undefined;
  return here === undefined ? `swarmkit-ts/${file}` : fileURLToPath(new URL(`../../${file}`, here));
}
