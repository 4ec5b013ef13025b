// Installs programs for the end-to-end tests from conda-forge, if possible. Debian lacks them, has them too old, or
// would start them as a service.
import { existsSync } from 'node:fs';

import { runChild } from './children.mjs';
import { mayInstall } from './testing/consent.mjs';

/** The first versions are those that examples/https and the backup jobs name. */
const PROGRAMS = [
  { name: 'traefik', version: '3.7', tests: 'the test of examples/https' },
  { name: 'restic', version: '0.18', tests: 'the tests of backups' },
  { name: 'openssh', program: 'sshd', version: '10', tests: 'the tests that use ssh' },
  { name: 'docker-cli', program: 'docker', version: '29', tests: 'the tests with CLI 29' },
  { name: 'redis-server', version: '8', tests: 'the test of names in Compose projects' },
  { name: 'nginx', version: '1', tests: 'the test of names in Compose projects' },
  { name: 'docker-compose', version: '5', tests: 'the comparison with Compose' },
  { name: 'shellcheck', version: '0.11', tests: 'the check of the backup scripts' },
  { name: 'actionlint', version: '1', tests: 'the check of the workflows' },
];

const FULL_RUN_PROGRAMS = [
  { name: 'minio-server', program: 'minio', version: '2025', tests: 'the tests of backups to S3' },
  { name: 'mongodb', program: 'mongod', version: '8', more: ['mongo-tools'], tests: 'the test of dumps of MongoDB' },
];

/** @param isShort leaves out what only the slow variants of tests need. */
export async function installCondaPrograms(isShort = true) {
  if (process.getuid?.() !== 0) return;
  for (const program of isShort ? PROGRAMS : [...PROGRAMS, ...FULL_RUN_PROGRAMS]) await install(program);
  if (!isShort) await installMongosh();
}

export function installGitea() {
  return install({ name: 'gitea', version: '1.25', tests: 'the restore of Gitea' });
}

/** Neither Debian nor conda-forge has the shell of MongoDB. Its makers publish it on npm. */
async function installMongosh() {
  const prefix = '/var/cache/swarmkit-ts/mongosh';
  if (existsSync(`${prefix}/package-lock.json`) || !existsSync('/var/cache/swarmkit-ts/mongodb')) return;
  const args = ['install', '--prefix', prefix, '--ignore-scripts', '--omit=optional', '--no-audit', '--loglevel=error'];
  const { status } = await runChild('npm', [...args, 'mongosh@2.12.0'], { stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) process.stdout.write('cannot install mongosh: the tests of dumps cannot run\n');
}

async function install({ name, program = name, version, more = [], tests }) {
  const prefix = `/var/cache/swarmkit-ts/${name}`;
  if (existsSync(`${prefix}/bin/${program}`) || !(await mayInstall(`${name} from conda-forge`))) return;
  const args = ['create', '--yes', '--quiet', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge'];
  const { status, error } = await runChild('micromamba', [...args, `${name}=${version}`, ...more], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (status === 0) return;
  // Without micromamba, the summary of the run says what is missing.
  if (error?.code !== 'ENOENT') process.stdout.write(`micromamba could not install ${name}: ${tests} cannot run\n`);
}
