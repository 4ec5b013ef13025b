import { fileURLToPath } from 'node:url';

import { beforeAll, expect, it } from 'vitest';

import { normalizeJson } from '../../support/differential/differential.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { startOneSocket, type OneSocket } from '../../support/engine-api/one-socket.js';
import { COMPOSE, requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

/** Debian's Python, which always finds Debian's SDK. */
const PYTHON = '/usr/bin/python3';
const CONTAINERS = fileURLToPath(new URL('../../support/engine-api/containers.py', import.meta.url));
const PROJECT = fileURLToPath(new URL('../../support/engine-api/compose.yml', import.meta.url));

const needs = { root: true, dockerd: true, netns: true, cli: true, pythonSdk: true, compose: true };
requires(needs)('programs at the socket of swarmd', () => {
  const lab = useLab();
  let one: OneSocket;

  beforeAll(async () => {
    one = await startOneSocket(lab);
  });

  async function seen(socketPath: string): Promise<unknown> {
    const { code, stdout, stderr } = await runCommand(PYTHON, [CONTAINERS, socketPath], { timeoutMs: 90_000 });
    if (code !== 0) throw new Error(`exit code ${code}\n${stderr}${stdout}`);
    return normalizeJson(JSON.parse(stdout));
  }

  it('the Docker SDK for Python gets the same results as from the engine', async () => {
    const ofStock = await seen(one.engine.socketPath);
    expect(await seen(one.swarmd.socketPath)).toEqual(ofStock);
    expect(ofStock).toContainEqual(['run', "b'hello\\n'"]);
  });

  it('Docker Compose runs a project in local networks and swarm networks', async () => {
    // To recreate containers, Compose 1 needs a field of images that engines leave out from API 1.45 on.
    const env = {
      DOCKER_HOST: `unix://${one.swarmd.socketPath}`,
      COMPOSE_API_VERSION: '1.41',
      COMPOSE_INTERACTIVE_NO_CLI: '1',
    };
    const compose = async (...args: readonly string[]): Promise<string> => {
      const all = ['--ansi', 'never', '--project-name', 'town', '--file', PROJECT, ...args];
      const { code, stdout, stderr } = await runCommand(COMPOSE, all, { env, timeoutMs: 90_000 });
      if (code !== 0) throw new Error(`docker-compose ${args.join(' ')}: exit code ${code}\n${stderr}${stdout}`);
      return stdout;
    };
    await one.docker.ok(['network', 'create', '--driver', 'overlay', '--attachable', 'open']);
    await compose('up', '--detach');
    expect(await compose('ps', '--services', '--filter', 'status=running')).toMatch(/^(\w+\n){4}$/);
    await waitFor('the client to be answered', async () => (await compose('logs', 'client')).includes('hello'));
    const fetch = ['wget', '-qO-', 'http://web/'];
    for (const service of ['far', 'beside']) expect(await compose('exec', '-T', service, ...fetch)).toBe('hello\n');
    expect(await compose('exec', '-T', 'web', 'nslookup', 'away')).toMatch(/Name:\s+away/);
    expect(await compose('port', 'web', '80')).toBe('0.0.0.0:18080\n');
    await compose('up', '--detach', '--force-recreate', '--timeout', '0');
    // Check the exit code, because this version of Compose sometimes loses the output, with any engine.
    await compose('run', '--rm', '-T', 'far', 'sh', '-c', 'wget -qO- http://web/ | grep hello');
    await compose('down', '--volumes', '--timeout', '0');
    expect(await one.docker.ok(['ps', '--all', '--quiet'])).toBe('');
    expect(await one.docker.ok(['volume', 'ls', '--quiet'])).toBe('');
    // The managers release the network a moment after the last container has gone.
    await waitFor('the network to be free', async () => (await one.docker.run(['network', 'rm', 'open'])).code === 0);
  });
});
