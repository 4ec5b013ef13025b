import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';

import { describe, it } from 'vitest';

import { DOCKERD, engineMajor, hasNewestEngine, NEWEST_ENGINE, versionOf } from '../engines/engine-programs.js';
import { quickToStart } from './fixed-address.js';
import { canMakeNetworks, isPrivileged, PRIVILEGES } from './privileges.js';
import { isEarlierAvailable } from '../releases/commits.js';
import { runDirectory } from './scratch.js';

/** What a group of tests needs on this machine. */
export interface Requirements {
  /** The full permissions of root, which it lacks in most containers. */
  readonly root?: boolean;
  /** The previous release, which is built from the git history. */
  readonly earlierRelease?: true;
  /** A Docker engine, and a static busybox for its image. */
  readonly dockerd?: boolean;
  /** Network namespaces, and the tools for them. */
  readonly netns?: boolean;
  /** At least one docker CLI. */
  readonly cli?: boolean;
  /** The docker CLI 29. */
  readonly cli29?: boolean;
  /** A docker CLI of version 23 or later, which has cluster volumes. */
  readonly volumeCli?: boolean;
  /** An engine of this machine that shares networks through a store. Docker removed this in version 23. */
  readonly clusterStore?: boolean;
  /** The signing service of CFSSL. */
  readonly cfssl?: boolean;
  /** A registry for images and plugins. */
  readonly registry?: boolean;
  /** The Docker SDK for Python. */
  readonly pythonSdk?: boolean;
  readonly sqlite?: boolean;
  readonly openldap?: boolean;
  /** libfaketime, which changes the wall clock of a program. */
  readonly faketime?: boolean;
  /** Docker Compose 1, a client of the SDK for Python. */
  readonly compose?: boolean;
  /** Compose 2 or later, with buildx and a docker CLI for them. */
  readonly newestClients?: boolean;
  /** Compose 5. */
  readonly compose5?: boolean;
  /** The server of PostgreSQL. */
  readonly postgres?: boolean;
  readonly shellcheck?: boolean;
  readonly actionlint?: boolean;
  /** The backup program restic. */
  readonly restic?: boolean;
  /** The S3 server MinIO, and the databases MariaDB and MongoDB. Only a full run installs them. */
  readonly dumps?: boolean;
  /** An image of Debian with Patroni, and the S3 server MinIO. Only a run that selects their test installs both. */
  readonly patroni?: boolean;
  /** The server and the client of OpenSSH. */
  readonly ssh?: boolean;
  /** The program sudo. */
  readonly sudo?: boolean;
  /** The store etcd. */
  readonly etcd?: boolean;
  /** The server and the client of Redis. */
  readonly redis?: boolean;
  readonly nginx?: boolean;
  /** The store ZooKeeper. */
  readonly zookeeper?: boolean;
  /** lego, and the name server Knot. */
  readonly dnsChallenge?: boolean;
  /** Traefik, and the ACME server Pebble. */
  readonly https?: boolean;
  /** ufw and firewalld. Only a run that selects their test unpacks them. */
  readonly firewalls?: boolean;
  /** A headless browser. */
  readonly browser?: boolean;
  /** Docker Engine 28 or later. */
  readonly newestEngine?: boolean;
  /** systemd, and Docker's units. */
  readonly systemd?: boolean;
  /** Debian's checker of packages, and dpkg. */
  readonly lintian?: boolean;
  /** QEMU, Debian's kernel for it, and tcpdump. */
  readonly emulator?: boolean;
  /** QEMU, tcpdump, and the disk images of Debian 13. */
  readonly virtualMachines?: readonly ('amd64' | 'arm64')[];
}

/** Debian's kernel and its modules. `npm test -- kernel` unpacks them. */
export const KERNEL = '/var/cache/swarmkit-ts/kernel';
export const QEMU = '/usr/bin/qemu-system-x86_64';
/** The start of the names of two folders with disk images. `npm test -- vm` makes them. */
export const DEBIAN_13 = '/var/cache/swarmkit-ts/debian-13';
export const QEMU_ARM = '/usr/bin/qemu-system-aarch64';
export const TCPDUMP = '/usr/bin/tcpdump';
const BUSYBOX = '/bin/busybox';
const UNSHARE = '/usr/bin/unshare';
export const CFSSL = '/usr/bin/cfssl';
export const REGISTRY = '/usr/bin/docker-registry';
const PYTHON_SDK = '/usr/lib/python3/dist-packages/docker/__init__.py';
const FAKETIME = ['x86_64', 'aarch64']
  .map((machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`)
  .find((path) => existsSync(path));
export const COMPOSE = '/usr/bin/docker-compose';
export const ETCD = '/usr/bin/etcd';
export const ZOOKEEPER_JAR = '/usr/share/java/zookeeper.jar';
export const TRAEFIK = '/var/cache/swarmkit-ts/traefik/bin/traefik';
export const SHELLCHECK = '/var/cache/swarmkit-ts/shellcheck/bin/shellcheck';
export const ACTIONLINT = '/var/cache/swarmkit-ts/actionlint/bin/actionlint';
export const RESTIC = '/var/cache/swarmkit-ts/restic/bin/restic';
export const REDIS = '/var/cache/swarmkit-ts/redis-server/bin';
export const MINIO = '/var/cache/swarmkit-ts/minio-server/bin/minio';
export const MONGODB = '/var/cache/swarmkit-ts/mongodb/bin';
export const MONGOSH = '/var/cache/swarmkit-ts/mongosh/node_modules';
export const MARIADB = '/var/cache/swarmkit-ts/mariadb-forky';
export const PATRONI_BASE = '/var/cache/swarmkit-ts/debian-trixie-patroni.tar';
export const NGINX = '/var/cache/swarmkit-ts/nginx/sbin/nginx';
export const OPENSSH = '/var/cache/swarmkit-ts/openssh/bin';
const CLI_29 = '/var/cache/swarmkit-ts/docker-cli/bin/docker';
export const COMPOSE_5 = '/var/cache/swarmkit-ts/docker-compose/bin/docker-compose';
export const LEGO = '/var/cache/swarmkit-ts/lego-forky/usr/bin/lego';
export const KNOT = '/usr/sbin/knotd';
export const PEBBLE = '/usr/bin/pebble';
export const BROWSER = '/usr/bin/chromium';
const LINTIAN = '/usr/bin/lintian';
const SYSTEMD = ['/lib/systemd/systemd', '/lib/systemd/system/docker.service'];
const POSTGRES = '/usr/share/doc/postgresql';
/** `npm test` unpacks them on Debian. */
const NEWEST_CLIENTS = '/var/cache/swarmkit-ts/docker-clients-forky';
export const NEWEST_CLI = `${NEWEST_CLIENTS}/usr/bin/docker`;
export const NEWEST_PLUGINS = `${NEWEST_CLIENTS}/usr/libexec/docker/cli-plugins`;
export const FIREWALLS = '/var/cache/swarmkit-ts/firewalls-forky';
/** If there are two, tests use both. */
export const CLIS = ['/usr/bin/docker', '/usr/local/bin/docker'];

/**
 * Environment variables that set a program's wall clock from a file with text such as `+20h`. Changes of the file take
 * effect at once. The monotonic clock is not affected.
 */
export function timeOfDayFrom(file: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: FAKETIME ?? '',
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_NO_CACHE: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
}

/** A docker CLI on this machine. */
export interface InstalledCli {
  readonly path: string;
  /** For example 20.10.24. */
  readonly version: string;
}

/** The docker CLIs on this machine, one per version. The unpacked one is added if all are older than 23. */
export function installedClis(): readonly InstalledCli[] {
  const found = CLIS.filter(isExecutable).map((installed) => {
    const path = quickToStart(installed);
    return { path, version: versionOf(path) };
  });
  if (found.every(({ version }) => Number.parseInt(version, 10) < 23) && hasNewestClients()) {
    found.push({ path: NEWEST_CLI, version: versionOf(NEWEST_CLI) });
  }
  return found.filter(({ version }, at) => found.findIndex((cli) => cli.version === version) === at);
}

/** The installed CLIs and CLI 29, for the tests in which the version of the client matters. */
export function everyCli(): readonly InstalledCli[] {
  const installed = installedClis();
  const has29 = installed.some(({ version }) => version.startsWith('29.'));
  return has29 || !isExecutable(CLI_29) ? installed : [...installed, { path: CLI_29, version: versionOf(CLI_29) }];
}

export function volumeCli(): InstalledCli | undefined {
  return installedClis().find(({ version }) => Number.parseInt(version, 10) >= 23);
}

/** The last CLI that can build with BuildKit. From version 23 on, a CLI needs the plugin buildx for that. */
export function buildKitCli(): InstalledCli | undefined {
  // Tests have their own configuration, and so lack the user's plugins.
  const options = { env: { DOCKER_CONFIG: runDirectory() }, timeout: 60_000 };
  return installedClis().findLast(
    ({ path, version }) =>
      Number.parseInt(version, 10) < 23 || spawnSync(path, ['buildx', 'version'], options).status === 0,
  );
}

/** Whether this machine's kernel can encrypt overlay networks. */
export function hasEsp(): boolean {
  const state = 'xfrm state add src 192.0.2.1 dst 192.0.2.2 proto esp spi 0x1000 mode transport aead rfc4106(gcm(aes))';
  const secret = [`0x${'0'.repeat(40)}`, '64'];
  return spawnSync(UNSHARE, ['--net', 'ip', ...state.split(' '), ...secret], { timeout: 20_000 }).status === 0;
}

/** Descriptions of missing requirements; empty if there are none. */
export function missing(requirements: Requirements): readonly string[] {
  // Nothing is installed without privileges, so further reasons would only mislead.
  if ((requirements.root === true || requirements.netns === true) && !isPrivileged()) return [`needs ${PRIVILEGES}`];
  const reasons: string[] = [];
  if (requirements.earlierRelease === true && !isEarlierAvailable())
    reasons.push('needs an earlier release from the git history (use a full clone, or run git fetch --unshallow)');
  if (requirements.dockerd === true && !isExecutable(DOCKERD)) reasons.push(`needs ${DOCKERD} (Debian: docker.io)`);
  if (requirements.dockerd === true && !isExecutable(BUSYBOX))
    reasons.push(`needs ${BUSYBOX} (Debian: busybox-static)`);
  if (requirements.faketime === true && FAKETIME === undefined) reasons.push('needs libfaketime (Debian: libfaketime)');
  if (requirements.netns === true && !canMakeNetworks())
    reasons.push('needs ip and nft (Debian: iproute2, nftables), and a kernel with bridges, veth, VXLAN and nftables');
  if (requirements.cli === true && !CLIS.some(isExecutable)) reasons.push(`needs a docker CLI (${CLIS.join(', ')})`);
  if (requirements.cli29 === true && !everyCli().some(({ version }) => version.startsWith('29.')))
    reasons.push(`needs ${CLI_29} (npm test installs it if micromamba exists)`);
  if (requirements.volumeCli === true && volumeCli() === undefined)
    reasons.push('needs a docker CLI of version 23 or later');
  if (requirements.clusterStore === true && !(isExecutable(DOCKERD) && engineMajor('machine') < 23))
    reasons.push(`needs a ${DOCKERD} before version 23`);
  if (requirements.cfssl === true && !isExecutable(CFSSL)) reasons.push(`needs ${CFSSL} (Debian: golang-cfssl)`);
  if (requirements.registry === true && !isExecutable(REGISTRY))
    reasons.push(`needs ${REGISTRY} (Debian: docker-registry)`);
  if (requirements.openldap === true && !['/usr/sbin/slapd', '/usr/bin/ldapadd'].every((path) => existsSync(path)))
    reasons.push('needs OpenLDAP (Debian: slapd and ldap-utils)');
  if (requirements.sqlite === true && !existsSync('/usr/bin/sqlite3'))
    reasons.push('needs /usr/bin/sqlite3 (Debian: sqlite3)');
  if (requirements.pythonSdk === true && !existsSync(PYTHON_SDK))
    reasons.push(`needs ${PYTHON_SDK} (Debian: python3-docker)`);
  if (requirements.compose === true && !isExecutable(COMPOSE))
    reasons.push(`needs ${COMPOSE} (Debian: docker-compose)`);
  if (requirements.newestClients === true && !hasNewestClients()) reasons.push(`needs Compose 2 in ${NEWEST_CLIENTS}`);
  if (requirements.compose5 === true && !isExecutable(COMPOSE_5))
    reasons.push(`needs ${COMPOSE_5} (npm test installs it if micromamba exists)`);
  if (requirements.postgres === true && !existsSync(POSTGRES)) reasons.push('needs PostgreSQL (Debian: postgresql)');
  if (requirements.shellcheck === true && !isExecutable(SHELLCHECK))
    reasons.push(`needs ${SHELLCHECK} (npm test installs it if micromamba exists)`);
  if (requirements.actionlint === true && !isExecutable(ACTIONLINT))
    reasons.push(`needs ${ACTIONLINT} (npm test installs it if micromamba exists)`);
  if (requirements.restic === true && !isExecutable(RESTIC))
    reasons.push(`needs ${RESTIC} (npm test installs it if micromamba exists)`);
  if (requirements.dumps === true && ![MINIO, MONGODB, MONGOSH, MARIADB].every((path) => existsSync(path)))
    reasons.push('needs MinIO, MongoDB and MariaDB (npm run test:all installs them)');
  if (requirements.patroni === true && ![PATRONI_BASE, MINIO].every((path) => existsSync(path)))
    reasons.push('needs Patroni and MinIO (npm run test:all installs them)');
  if (requirements.ssh === true && !isExecutable(`${OPENSSH}/sshd`))
    reasons.push(`needs ${OPENSSH}/sshd (npm test installs it if micromamba exists)`);
  if (requirements.sudo === true && !isExecutable('/usr/bin/sudo')) reasons.push('needs sudo (Debian: sudo)');
  if (requirements.etcd === true && !isExecutable(ETCD)) reasons.push(`needs ${ETCD} (Debian: etcd-server)`);
  if (requirements.redis === true && !isExecutable(`${REDIS}/redis-server`))
    reasons.push(`needs ${REDIS}/redis-server (npm test installs it if micromamba exists)`);
  if (requirements.nginx === true && !isExecutable(NGINX))
    reasons.push(`needs ${NGINX} (npm test installs it if micromamba exists)`);
  if (requirements.zookeeper === true && !existsSync(ZOOKEEPER_JAR))
    reasons.push(`needs ${ZOOKEEPER_JAR} (Debian: zookeeper)`);
  if (requirements.https === true && ![TRAEFIK, PEBBLE].every(isExecutable))
    reasons.push(`needs ${PEBBLE} (Debian: pebble) and ${TRAEFIK} (npm test installs it if micromamba exists)`);
  if (requirements.dnsChallenge === true && ![LEGO, KNOT].every(isExecutable))
    reasons.push(`needs ${KNOT} (Debian: knot) and ${LEGO} (npm test unpacks it)`);
  if (requirements.firewalls === true && !existsSync(FIREWALLS))
    reasons.push(`needs ufw and firewalld in ${FIREWALLS} (npm run test:all unpacks them)`);
  if (requirements.browser === true && !isExecutable(BROWSER)) reasons.push(`needs ${BROWSER} (Debian: chromium)`);
  if (requirements.newestEngine === true && !(hasNewestEngine() && engineMajor() >= 28))
    reasons.push(`needs Docker Engine 28 or later in ${NEWEST_ENGINE}`);
  if (requirements.systemd === true && !SYSTEMD.every((path) => existsSync(path)))
    reasons.push('needs systemd and the units of Docker (Debian: systemd, docker.io)');
  if (requirements.lintian === true && !isExecutable(LINTIAN)) reasons.push(`needs ${LINTIAN} (Debian: lintian)`);
  if (requirements.emulator === true && ![QEMU, TCPDUMP, KERNEL].every((path) => existsSync(path)))
    reasons.push(`needs Debian on x86-64 with qemu-system-x86, tcpdump and a kernel in ${KERNEL}`);
  const disks = requirements.virtualMachines?.map((architecture) => `${DEBIAN_13}-${architecture}`);
  if (disks !== undefined && ![QEMU, QEMU_ARM, TCPDUMP, ...disks].every((path) => existsSync(path)))
    reasons.push(`needs Debian on x86-64 with QEMU, tcpdump and the disk images in ${DEBIAN_13}-*`);
  return reasons;
}

/**
 * `describe` for tests with requirements. If some are missing, it skips the tests and reports the reason. With CI=true,
 * the tests fail instead.
 */
export function requires(requirements: Requirements): (name: string, body: () => void) => void {
  const reasons = missing(requirements);
  if (reasons.length === 0) return (name, body) => void describe(name, body);
  const reason = reasons.join('; ');
  return (name, body) => {
    if (process.env['CI'] === 'true') {
      describe(name, () => {
        it('finds what it needs', () => {
          throw new Error(reason);
        });
      });
      return;
    }
    describe(name, { skip: true, meta: { reason: reasons.join('\n') } }, body);
  };
}

/** They may be unpacked and still need a newer C library. */
function hasNewestClients(): boolean {
  return spawnSync(NEWEST_CLI, ['--version'], { timeout: 60_000 }).status === 0;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
