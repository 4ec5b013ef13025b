import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';

import { ar, tarGz } from './archives.ts';
import { PROGRAMS, type Build, type Contents } from './contents.ts';
import { below, file, script, text, type PackedFile } from './files.ts';

const HOME = 'opt/swarmkit-ts';
const MAINTAINER = 'The authors of swarmkit-ts <maintainers@swarmkit.invalid>';

export async function deb({ build, home, shared }: Contents, time: Date): Promise<Buffer> {
  const version = debianVersion(build, time);
  const files = [
    ...below(HOME, home),
    ...below('usr/share', [
      // Debian's zsh has a folder of its own for packages.
      ...shared.map((entry) => ({ ...entry, path: entry.path.replace('site-functions', 'vendor-completions') })),
      file('doc/swarmkit-ts/copyright', text('copyright')),
      file('doc/swarmkit-ts/changelog.gz', gzipSync(changelog(version, build, time), { level: 9 })),
      file('lintian/overrides/swarmkit-ts', text('lintian-overrides')),
    ]),
  ];
  const links = PROGRAMS.map((name) => ({ path: `usr/bin/${name}`, target: `/${HOME}/bin/${name}` }));
  const control = [
    file('control', controlText(version, build, files)),
    file('md5sums', files.map(({ path, content }) => `${md5(content)}  ${path}\n`).join('')),
    script('postinst', 'postinst'),
    script('prerm', 'prerm'),
  ];
  const members = [
    file('debian-binary', '2.0\n'),
    file('control.tar.gz', await tarGz(below('.', control), time)),
    file('data.tar.gz', await tarGz(below('.', [...files, ...links]), time)),
  ];
  return ar(members, time);
}

/** With the time in it, apt takes a later build of the same release for an upgrade: `0.9.0+20270102030405`. */
function debianVersion({ version }: Build, time: Date): string {
  return `${version.replaceAll('-', '~')}+${time.toISOString().replaceAll(/\D/g, '').slice(0, 14)}`;
}

/** Docker is only suggested: apt installs what is recommended, and that could replace another maker's Docker. */
function controlText(version: string, { architecture }: Build, files: readonly PackedFile[]): string {
  return `Package: swarmkit-ts
Version: ${version}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${files.reduce((sum, { content }) => sum + Math.ceil(content.length / 1024), 0)}
Depends: libc6 (>= 2.28), libgcc-s1 | libgcc1, libstdc++6, iproute2, iptables, nftables
Suggests: docker-ce | docker.io
Section: admin
Priority: optional
Description: swarm mode for Docker engines, with a control plane of its own
 swarmd runs a node of a swarm beside a Docker Engine, and answers the docker
 CLI. swarmctl controls the swarm. The package includes Node.js.
 .
 Installing it starts and restarts nothing: "swarmd setup" does that.
`;
}

function changelog(version: string, { build }: Build, time: Date): string {
  return `swarmkit-ts (${version}) unstable; urgency=medium

  * Build ${build}. /opt/swarmkit-ts/CHANGELOG.md says what has changed.

 -- ${MAINTAINER}  ${time.toUTCString().replace('GMT', '+0000')}
`;
}

function md5(content: Buffer): string {
  return createHash('md5').update(content).digest('hex');
}
