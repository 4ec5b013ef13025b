import { copyFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { NODE, packCheckout, ROOT } from '../../support/installation/package.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { converged, runInside } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** Programs of this machine that replace the base image from a registry. Node.js is mounted. */
const BASE = [
  '/bin/sh',
  'readlink',
  'ip',
  'bridge',
  'nft',
  'iptables',
  'iptables-restore',
  'cat',
  'grep',
  'tee',
  'nsenter',
];

/** Packs programs with the libraries that they and Node.js need. Follows links. */
const ARCHIVE = `
target=$1 node=$2
shift 2
files=$(for program; do command -v "$program"; done)
libraries=$(ldd $files "$node" | grep -o '/[^ :)]*' | sort -u | while read -r file; do [ "$file" = "$node" ] || echo "$file"; done)
extensions=$(find /usr/lib -type d -name xtables)
tar -C / -chf "$target" $(echo $files $libraries $extensions | tr ' ' '\\n' | sed 's#^/##' | sort -u)
`;

/** A build has 13 steps. */
const BUILD = { timeoutMs: 120_000 };

/** The test packs the checkout, and builds twice. */
const LONG = { timeout: 420_000 };

requires({ root: true, dockerd: true, netns: true, cli: true })('the container image', () => {
  const lab = useLab();

  it('runs a node that uses the engine of its machine, with overlay networks', {
    ...LONG,
  }, async () => {
    const { name: netns, address } = await (await lab.network()).namespace();
    const dockerd = await lab.dockerd('machine', { netns, args: ['--storage-driver', 'vfs'] });
    const cli = installedClis().at(-1)?.path ?? '';
    const engine = lab.cli(cli, dockerd);
    const directory = lab.makeDirectory('context');
    const archived = await runCommand('sh', ['-ec', ARCHIVE, 'sh', `${directory}/base.tar`, NODE, ...BASE]);
    expect(archived).toMatchObject({ code: 0 });
    await engine.ok(['import', `${directory}/base.tar`, 'base']);

    await packCheckout(directory);
    for (const file of ['Dockerfile', '.dockerignore']) copyFileSync(`${ROOT}${file}`, `${directory}/${file}`);
    await engine.ok(['build', '--build-arg', 'BASE=base', '--tag', 'swarmkit-ts', directory], BUILD);

    await engine.ok(['build', '--build-arg', 'BASE=base', '--target', 'swarm', '--tag', 'swarm', directory], BUILD);
    const classic = ['run', '--rm', '--volume', `${NODE}:/usr/local/bin/node:ro`, 'swarm'];
    expect(await engine.ok(classic)).toContain('manage|m');

    const shared = lab.makeDirectory('run');
    const socketPath = `${shared}/docker.sock`;
    const rights = '--cap-add NET_ADMIN --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt systempaths=unconfined';
    const paths = [shared, dockerd.directory, '/run/docker/plugins', '/run/swarmkit-ts'];
    const volumes = `${paths.map((path) => `--volume ${path}:${path}`).join(' ')} --volume /run/netns:/run/netns:rshared`;
    const sockets = `--engine-addr unix://${dockerd.socketPath} --engine-api unix://${socketPath}`;
    await engine.ok([
      ...words(`run --detach --name swarmd --network host --pid host ${rights} ${volumes}`),
      '--volume',
      `${NODE}:/usr/local/bin/node:ro`,
      ...words(`swarmkit-ts --executor docker ${sockets} --state-dir ${shared}/state`),
    ]);
    const docker = lab.cli(cli, { socketPath });
    lab.keep(engine.background('container', ['logs', '--follow', 'swarmd'])).start();
    await waitFor('the node to answer', async () => (await docker.run(['info'])).code === 0);
    await docker.ok(['swarm', 'init', '--advertise-addr', address]);
    await docker.ok(['network', 'create', '--driver', 'overlay', 'front']);
    await docker.ok(words('service create --detach --name web --network front --stop-signal KILL busybox sleep 1000'));
    await converged(docker, 'web', 1);
    const lookUp = await runInside(engine, { service: 'web' }, words('nslookup -type=a web.'));
    expect(lookUp?.stdout).toContain('Address: 10.0.');
    expect(await docker.ok(['ps', '--format', '{{.Image}}'])).toContain('swarmkit-ts');
    await docker.ok(words('swarm leave --force'));
  });
});
