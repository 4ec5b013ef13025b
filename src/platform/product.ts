import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Set by `scripts/bundle.mjs`; undeclared if the modules run without bundling. */
declare const SWARMKIT_BUILD: { readonly commit: string; readonly time: string };

const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
  readonly version: string;
};

/** Commit of the build and its time (RFC 3339). Both are empty if the build had no repository. */
export const BUILD = typeof SWARMKIT_BUILD === 'undefined' ? { commit: '', time: '' } : SWARMKIT_BUILD;

/** The package version, with the commit as build metadata: `1.2.3+39864cf`. */
export const PRODUCT_VERSION = BUILD.commit === '' ? manifest.version : `${manifest.version}+${BUILD.commit}`;

export const SWARMD_PATH = fileURLToPath(new URL('../../bin/swarmd', import.meta.url));
export const NETWORK_PROGRAM = fileURLToPath(new URL('../../dist/programs/swarmd-network.cjs', import.meta.url));

/** Newest Docker Engine API version served. */
export const API_VERSION = '1.55';

/** Oldest Docker Engine API version served. */
export const MIN_API_VERSION = '1.24';

export const COPY_PROGRAM = fileURLToPath(new URL('../../dist/programs/swarmd-copy.cjs', import.meta.url));
