import { resolve } from 'node:path';

import type { DeployTools } from '../../features/compose/client/deps.js';
import { NodeCredentialHelpers } from '../engine/credential-helpers.js';
import { DockerClient } from '../docker-client/index.js';
import type { RunDocker } from '../docker-command/run-docker.js';
import { PRODUCT_VERSION } from '../product.js';
import { CryptoRandom } from '../random.js';

/** What a deployment needs of this machine. */
export function deployTools(): DeployTools & { readonly docker: RunDocker; readonly version: string } {
  return {
    version: PRODUCT_VERSION,
    files: { random: new CryptoRandom(), absolute: (path) => resolve(path) },
    openEngine: (address) => new DockerClient(address),
    docker: async (...call) => (await import('../docker-command/run-docker.js')).runDocker(...call),
    credentialHelpers: new NodeCredentialHelpers(process.env, 'this command'),
    openDocker: async () => (await import('../docker-command/process-docker.js')).processDocker(),
    describeClient: async (directory, inner) => (await import('./describe-client.js')).describeClient(directory, inner),
  };
}
