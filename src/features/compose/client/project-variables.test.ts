import { expect, it } from 'vitest';
import { create, Deployment_Origin, DeploymentSchema } from '../../../api/index.js';
import { Code, NEVER, SwarmError } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { deploymentResource } from '../../stacks/model/index.js';
import type { Toolchain } from './deps.js';
import { knownVariables, parseEnvFiles } from './project-variables.js';

/** @param errorFor what Compose prints for a project, if it fails. */
function parse(errorFor: (input: string) => string): Promise<unknown> {
  const run = async (_: unknown, { input = '' }) => ({ code: errorFor(input) ? 1 : 0, out: '', err: errorFor(input) });
  const deps = { docker: { run, temporaryFile: () => '/lent' }, connection: { signal: NEVER } } as unknown as Toolchain;
  return parseEnvFiles(deps, [{ file: '.env', bytes: Buffer.from('A=1') }], { stack: 'shop', file: '.env' });
}

it('blames an env file only if Compose works without it, and quotes no value', async () => {
  await expect(parse(() => 'getwd: no such file or directory\n')).rejects.toThrow(/^docker compose: getwd/);
  const refused = parse((input) => (input.includes('/lent') ? 'line 2: unterminated "sesame' : ''));
  await expect(refused).rejects.toThrow(/^\.env: Compose cannot read line 2: write NAME=value(?!.*sesame)/);
});

it('tells a user without the stack so, and does not blame the leader', async () => {
  const refuse = () => Promise.reject(new SwarmError(Code.PERMISSION_DENIED, 'stack shop is not granted'));
  const deployment = create(DeploymentSchema, {
    stack: 'shop',
    number: 1,
    origin: Deployment_Origin.DEPLOY,
    order: { hasStoredVariables: true },
  });
  const connection = {
    clock: new SimClock(),
    signal: NEVER,
    variables: { readVariables: refuse },
    deployments: { planStack: refuse },
    control: { listResources: async () => ({ resources: [deploymentResource(deployment)] }) },
  };
  const deps = { connection, machine: { files: { random: new SeededRandom(1) } }, isAdmin: false };
  await expect(knownVariables(deps as unknown as Toolchain, 'shop')).rejects.toThrow('stack shop is not granted');
});
