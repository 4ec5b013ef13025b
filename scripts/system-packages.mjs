// Installs the Debian packages that the end-to-end tests and the tests under QEMU need, if possible.
import { chmodSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { onInterrupt, runChild } from './children.mjs';
import { mayInstall } from './testing/consent.mjs';

/** The packages of a host with an engine, each with a file that shows whether it is installed. */
const HOST_PACKAGES = [
  ['docker.io', '/usr/sbin/dockerd'],
  ['iptables', '/usr/sbin/iptables'],
  ['busybox-static', '/bin/busybox'],
  ['iproute2', '/sbin/ip'],
  ['nftables', '/usr/sbin/nft'],
];
const EMULATOR_PACKAGES = [
  ['qemu-system-x86', '/usr/bin/qemu-system-x86_64'],
  ['tcpdump', '/usr/bin/tcpdump'],
];
const VM_PACKAGES = [
  ...EMULATOR_PACKAGES,
  ['qemu-system-arm', '/usr/bin/qemu-system-aarch64'],
  ['kmod', '/sbin/depmod'],
  ['xz-utils', '/usr/bin/xz'],
  ['openssh-client', '/usr/bin/ssh'],
];
const END_TO_END_PACKAGES = [
  ['systemd', '/lib/systemd/systemd'],
  ['procps', '/usr/bin/ps'],
  ['sudo', '/usr/bin/sudo'],
  ['curl', '/usr/bin/curl'],
  ['openssl', '/usr/bin/openssl'],
  ['e2fsprogs', '/sbin/mkfs.ext4'],
  ['xfsprogs', '/sbin/mkfs.xfs'],
  ['btrfs-progs', '/sbin/mkfs.btrfs'],
  ['pebble', '/usr/bin/pebble'],
  ['knot', '/usr/sbin/knotd'],
  ['golang-cfssl', '/usr/bin/cfssl'],
  ['docker-registry', '/usr/bin/docker-registry'],
  ['docker-compose', '/usr/bin/docker-compose'],
  ['sqlite3', '/usr/bin/sqlite3'],
  ['python3-docker', '/usr/lib/python3/dist-packages/docker/__init__.py'],
  ['etcd-server', '/usr/bin/etcd'],
  ['zookeeper', '/usr/share/java/zookeeper.jar'],
  ['libfaketime', '/usr/share/doc/libfaketime'],
  ['chromium', '/usr/bin/chromium'],
  ['mmdebstrap', '/usr/bin/mmdebstrap'],
  ['lintian', '/usr/bin/lintian'],
  ['patchelf', '/usr/bin/patchelf'],
  ['postgresql', '/usr/share/doc/postgresql'],
  ['slapd', '/usr/sbin/slapd'],
  ['ldap-utils', '/usr/bin/ldapadd'],
];
/** The release of Debian that has the engine, the clients and lego for the end-to-end tests. They are only unpacked. */
const ENGINE_SUITE = 'forky';
const UNPACK_PACKAGES = `
rm -rf "$0.new"
mkdir -p "$0.new"
# mmdebstrap does not read this machine's settings about the age of a mirror's index.
settings="$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date | tr '\\n' ' ')"
mmdebstrap --quiet --mode=root --variant=extract --aptopt="$settings"'APT::Install-Recommends "false"' \\
  --keyring=/usr/share/keyrings/debian-archive-keyring.gpg --include="$2" \\
  "$1" "$0.new" "$(apt-get indextargets --format '$(REPO_URI)' | grep -v security | head -n 1)"
`;
/** Packages that are only unpacked lack these. */
const COMPLETE_ENGINE = `
cd "$0.new"
mkdir -p proc sys run
for part in bin sbin lib lib64; do [ -e "$part" ] || ln -s "usr/$part" "$part"; done
ln -s busybox usr/bin/sh
ln -s iptables-nft usr/sbin/iptables
ln -s ip6tables-nft usr/sbin/ip6tables`;
/** A folder that exists is never refreshed: other packages need another name. */
const UNPACKED = [
  {
    name: 'docker',
    packages: 'docker.io,iptables,busybox-static',
    finish: COMPLETE_ENGINE,
    otherwise: 'the tests will fall back to the engine of this machine',
  },
  {
    name: 'docker-clients',
    packages: 'docker-cli,docker-compose,docker-buildx',
    finish: '',
    otherwise: 'tests that need them will be skipped',
  },
  {
    name: 'lego',
    packages: 'lego',
    finish: '',
    otherwise: 'the tests of the DNS challenge will be skipped',
  },
];
/** Only the slow variants of tests need it. */
const MARIADB = {
  name: 'mariadb',
  packages: 'mariadb-server-core,mariadb-client,busybox-static',
  finish: '',
  otherwise: 'the tests of dumps of MariaDB will be skipped',
};
/** Only test/e2e/compose/applications.e2e.test.ts needs them. */
const APPLICATIONS = {
  name: 'applications',
  packages: 'postgresql-18-cron,postgresql-18-timescaledb,libnss-wrapper,wordpress,php-cli',
  finish: '',
  otherwise: 'the restores of applications will be skipped',
};

/** What the packages' scripts would do. Installed on this machine, firewalld would close its ports at the next boot. */
const COMPLETE_FIREWALLS = `${COMPLETE_ENGINE}
for tool in iptables ip6tables; do
  for part in save restore; do ln -s "$tool-nft-$part" "usr/sbin/$tool-$part"; done
done
cp usr/share/ufw/iptables/*.rules usr/share/ufw/ufw.conf etc/ufw
echo root:x:0:0::/:/bin/sh >etc/passwd
echo root:x:0: >etc/group`;
/** Only test/e2e/networks/firewalls.e2e.test.ts needs them. */
const FIREWALLS = {
  name: 'firewalls',
  packages: 'ufw,firewalld,dbus-daemon,iptables,busybox-static,coreutils,grep,sed',
  finish: COMPLETE_FIREWALLS,
  otherwise: 'the tests with ufw and firewalld will be skipped',
};

/** Stands in for Debian's image. It has the packages that examples/shop-ha installs, since tests have no network. */
const PATRONI_BASE = '/var/cache/swarmkit-ts/debian-trixie-patroni.tar';
const MAKE_PATRONI_BASE = `
settings="$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date | tr '\\n' ' ')"
# The test copies the image many times, so it lacks what is large and unused, such as PostgreSQL's JIT compiler.
unused='usr/share/doc usr/share/locale usr/share/man usr/bin/etcdutl var/lib/postgresql/17'
unused="$unused usr/lib/*/libLLVM* usr/lib/*/libz3* usr/lib/postgresql/17/lib/llvmjit*"
mmdebstrap --quiet --mode=root --variant=apt --format=tar --aptopt="$settings" \\
  --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \\
  --include=patroni,python3-etcd,postgresql-17,locales,etcd-server,etcd-client,busybox,ca-certificates,curl \\
  --customize-hook='cd "$1" && rm -rf etc/apt/sources.list '"$unused" \\
  trixie "$0.new" "$(apt-get indextargets --format '$(REPO_URI)' | grep -v security | head -n 1)"
mv "$0.new" "$0"`;

const KERNEL = '/var/cache/swarmkit-ts/kernel';
const UNPACK_KERNEL = `
rm -rf "$0.new"
install -d -o _apt "$0.new/download"
cd "$0.new/download"
apt-get -qq update
package="$(apt-cache depends linux-image-amd64 | grep -o -m 1 'linux-image-[0-9].*')"
apt-get -qq download "$package"
dpkg-deb --extract ./*.deb files
cd ..
mkdir lib
cp download/files/boot/vmlinuz-* vmlinuz
mv "$(find download/files -maxdepth 3 -path '*/lib/modules')" lib
rm -r download
# The index of the modules is only made during an installation.
busybox depmod -b . "$(ls lib/modules)"
mv "$0.new" "$0"`;

const MAKE_IMAGE = fileURLToPath(new URL('../test/vm/make-image.sh', import.meta.url));

/** Debian checks this file before it starts a newly installed service. */
const SERVICE_POLICY = '/usr/sbin/policy-rc.d';

/** Installs missing packages, and the newest engine and clients. First it prints what it installs, or why it cannot. */
export async function installSystemPackages(isShort = true) {
  await installPackages([...HOST_PACKAGES, ...END_TO_END_PACKAGES]);
  for (const folder of isShort ? UNPACKED : [...UNPACKED, MARIADB]) await unpack(folder);
}

export function installApplications() {
  return unpack(APPLICATIONS);
}

export function installFirewalls() {
  return unpack(FIREWALLS);
}

export async function installPatroni() {
  if (existsSync(PATRONI_BASE) || (await reasonNotToInstall('an image of Debian with Patroni')) !== undefined) return;
  process.stdout.write(`making an image of Debian with Patroni in ${PATRONI_BASE}: some 300 MB, a minute or two\n`);
  const options = { stdio: ['ignore', 'ignore', 'inherit'] };
  const { status } = await runChild('sh', ['-ec', MAKE_PATRONI_BASE, PATRONI_BASE], options);
  if (status !== 0) process.stdout.write('it could not be made: the test of high availability will be skipped\n');
}

/** The same for the kernel tests. The kernel is only unpacked, so this machine boots as before. */
export async function installEmulatorAndKernel() {
  if (process.arch !== 'x64') return;
  await installPackages([...HOST_PACKAGES, ...EMULATOR_PACKAGES]);
  if (existsSync(KERNEL) || (await reasonNotToInstall("a copy of Debian's kernel")) !== undefined) return;
  process.stdout.write(`unpacking Debian's kernel into ${KERNEL}: some 400 MB, half a minute\n`);
  const { status } = await runChild('sh', ['-ec', UNPACK_KERNEL, KERNEL], { stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) process.stdout.write('linux-image-amd64 could not be unpacked: the kernel tests will be skipped\n');
}

/** The same for the tests with virtual machines. Their disk images are made once. */
export async function installVirtualMachines() {
  if (process.arch !== 'x64') return;
  await installPackages(VM_PACKAGES);
  for (const architecture of ['amd64', 'arm64']) {
    const folder = `/var/cache/swarmkit-ts/debian-13-${architecture}`;
    if (existsSync(folder) || (await reasonNotToInstall('disk images of Debian')) !== undefined) continue;
    process.stdout.write(`making a disk image in ${folder}: some 1 GB, a minute or two\n`);
    const { status } = await runChild(MAKE_IMAGE, [architecture, folder], { stdio: ['ignore', 'ignore', 'inherit'] });
    if (status !== 0) process.stdout.write('it could not be made: the tests that need it will be skipped\n');
  }
}

async function unpack({ name, packages, finish, otherwise }) {
  const root = `/var/cache/swarmkit-ts/${name}-${ENGINE_SUITE}`;
  if (existsSync(root) || (await reasonNotToInstall(`${packages} of Debian ${ENGINE_SUITE}`)) !== undefined) return;
  process.stdout.write(`unpacking ${packages} into ${root}: some 100 MB, half a minute\n`);
  const script = `${UNPACK_PACKAGES}${finish}\nmv "$0.new" "$0"`;
  const { status } = await runChild('sh', ['-ec', script, root, ENGINE_SUITE, packages], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (status !== 0) process.stdout.write(`they could not be unpacked: ${otherwise}\n`);
}

async function installPackages(packages) {
  const missing = packages.filter(([, file]) => !existsSync(file)).map(([name]) => name);
  if (missing.length === 0) return;
  const why = await reasonNotToInstall(`${missing.join(', ')} (up to 600 MB)`);
  if (why !== undefined) {
    process.stdout.write(`tests that need ${missing.join(', ')} will be skipped: ${why}\n`);
    return;
  }
  process.stdout.write(
    `installing ${missing.join(', ')} for the tests: up to 600 MB, about a minute; no service is started (SKIP_SYSTEM_PACKAGES=1 prevents this)\n`,
  );
  const release = forbidServices();
  onInterrupt(release);
  try {
    const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
    const options = { env, stdio: ['ignore', 'ignore', 'inherit'] };
    await runChild('apt-get', ['-qq', 'update'], options);
    // An interrupted installation would leave broken packages.
    const install = ['-qq', 'install', '-y', '--no-install-recommends', ...missing];
    const { status } = await runChild('apt-get', install, { ...options, isFinished: true });
    if (status !== 0)
      process.stdout.write('the packages could not be installed: tests that need them will be skipped\n');
  } finally {
    release();
  }
}

async function reasonNotToInstall(what) {
  if (process.getuid?.() !== 0) return 'they can only be installed by root';
  if (!existsSync('/usr/bin/apt-get')) return 'this is neither Debian nor Ubuntu';
  return (await mayInstall(what)) ? undefined : 'you have declined, or SKIP_SYSTEM_PACKAGES=1 is set';
}

function forbidServices() {
  if (existsSync(SERVICE_POLICY)) return () => undefined;
  writeFileSync(SERVICE_POLICY, '#!/bin/sh\nexit 101\n');
  chmodSync(SERVICE_POLICY, 0o755);
  return () => rmSync(SERVICE_POLICY, { force: true });
}
