// Runs the two commands of the README in an empty folder, as newcomers do. It tests the last commit.
import { execFileSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { join } from 'node:path';

import { beforeAll, describe, expect, it } from 'vitest';

import { runCommand, words, type CommandResult, type DockerCli } from '../support/engines/docker-cli.js';
import { useLab } from '../support/lab/lab.js';
import { MACHINES, newestCli } from '../support/installation/machines.js';
import { REPOSITORY } from '../support/runner/repository.js';
import { requires } from '../support/runner/requirements.js';
import { HOST_NETWORK_ONLY } from '../support/lab/test-swarm.js';

const LONG = { timeoutMs: 3_000_000 };
const TWO_COMMANDS = 'npm start -- --once >&2; npm test 2>&1';
const FEW_SCREENS = 100;

/** The Node.js and npm with which the user has started this run. */
const NODE = realpathSync(process.env['npm_node_execpath'] ?? process.execPath);
const NPM = join(realpathSync(shell('command -v npm')), '../..');

/** How this machine reaches the npm registry. */
const FOR_REGISTRY: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => /^(NODE_EXTRA_CA_CERTS|\w+_PROXY)$/i.test(name)),
  ),
  npm_config_registry: shell('npm config get registry'),
};
const CERTIFICATES = FOR_REGISTRY['NODE_EXTRA_CA_CERTS'];

/** Like the image node:slim: without Docker, micromamba, git, OpenSSL, Python, ps or ip. */
const MAKE_IMAGE = `
  mmdebstrap --quiet --mode=root --variant=minbase \\
    --aptopt="$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date | tr '\\n' ' ')Acquire::Retries 3" \\
    --customize-hook='ln -s /opt/npm/bin/npm-cli.js "$1/usr/local/bin/npm"; install -d -m 777 "$1/cache" "$1/my work"' \\
    bookworm "$0/image.tar" "$(apt-get indextargets --format '$(REPO_URI)' | grep -v security | head -n 1)"
  git archive --output "$0/source.tar" HEAD`;

function shell(script: string, ...args: readonly string[]): string {
  return execFileSync('sh', ['-ec', script, ...args], { cwd: REPOSITORY, encoding: 'utf8' }).trim();
}

/** Returns the lines about skipped journeys. */
function expectPassed({ code, stdout, stderr }: CommandResult): readonly string[] {
  process.stdout.write(stdout);
  expect(code, stderr).toBe(0);
  expect(stdout).toMatch(/about \d+ minutes[^]*\n\d{4,} passed, 0 failed, \d+ skipped\n$/);
  expect(stdout).not.toContain('does not match a filter');
  expect(stdout.split('\n').length).toBeLessThan(FEW_SCREENS);
  return stdout.split('\n').filter((line) => /^skipped.*journey-/.test(line));
}

requires(MACHINES)('npm start and npm test pass in a path with a space, and without ../shared', () => {
  const lab = useLab(HOST_NETWORK_ONLY);

  it('as root, in a shallow clone', async () => {
    const script = `
      for built in /var/cache/swarmkit-ts/programs-*; do [ ! -d "$built" ] || mount -t tmpfs tmpfs "$built"; done
      git clone --quiet --depth 1 "file://$0" 'my work'
      cd 'my work'
      ${TWO_COMMANDS}`;
    const env = { ...FOR_REGISTRY, PATH: (process.env['PATH'] ?? '').replaceAll(/[^:]*node_modules[^:]*:/g, '') };
    const args = [...words('--mount sh -ec'), `mount --make-rshared /; ${script}`, REPOSITORY];
    const skipped = expectPassed(await runCommand('unshare', args, { ...LONG, env, cwd: lab.makeDirectory() }));
    expect(skipped).toEqual([expect.stringMatching(/git history.*: journey-stock \(all \d+\)$/)]);
  });

  describe('from an archive, in an unprivileged container that has only Node.js', () => {
    let docker: DockerCli;
    let files: string;

    beforeAll(async () => {
      files = lab.makeDirectory();
      shell(MAKE_IMAGE, files);
      docker = newestCli(lab, await lab.dockerd('laptop'));
      await docker.ok(['import', `${files}/image.tar`, 'slim'], LONG);
    });

    it.each([
      ['root', '0:0'],
      ['an ordinary user', '1000:1000'],
    ])('as %s', async (_name, user) => {
      const mounts = [
        `${NODE}:/usr/local/bin/node`,
        `${NPM}:/opt/npm`,
        `${files}/source.tar:/source.tar`,
        ...(CERTIFICATES === undefined ? [] : [`${CERTIFICATES}:${CERTIFICATES}`]),
      ];
      const args = [
        ...words(`run --rm --network host --user ${user} --env HOME=/cache`),
        ...mounts.map((mount) => `--volume=${mount}:ro`),
        ...Object.entries(FOR_REGISTRY).map(([name, value]) => `--env=${name}=${value}`),
        ...words('slim sh -ec'),
        `cd '/my work'; tar -xf /source.tar; ${TWO_COMMANDS}`,
      ];
      const skipped = expectPassed(await docker.run(args, LONG));
      expect(skipped).toEqual([expect.stringContaining('the right to create namespaces')]);
    });
  });
});
