import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';

import { runCommand } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { startPebble } from './pebble.js';
import { Program } from '../lab/program.js';
import { PROXY_LAB, type ProxyLab } from './proxy-lab.js';
import { KNOT, LEGO } from '../runner/requirements.js';
import { HEAVY } from '../runner/time-limits.js';

export const DNS_LAB = { ...PROXY_LAB, dnsChallenge: true };

/** Its registry refuses at once. */
const LEGO_IMAGE = '127.0.0.1:1/lego';

/** Like the official image, it has /lego and BusyBox. This lego knows only the name server of the test. */
const COLLECT = `
mkdir -p root/bin root/opt && cp /bin/busybox root/bin && cp ${LEGO} root/opt
cp --parents --dereference $(ldd ${LEGO} | grep -o '/[^ ]*') root
for name in sh cat mkdir sed; do ln -s busybox "root/bin/$name"; done
printf '#!/bin/sh\\necho nameserver %s >/etc/resolv.conf && exec /opt/lego "$@"\\n' "$0" >root/lego
chmod -R a+rx root && tar -C root -cf image.tar . && rm -r root`;

/**
 * Starts Pebble and a name server for example.test that takes signed updates, and gives each host an image of lego.
 * All names lead to the first host. Returns the flags for `proxy enable` and for `certificate order`.
 */
export async function startDnsChallenge(lab: Lab, { lan: { address }, hosts }: ProxyLab) {
  const [folder, key] = [lab.makeDirectory(), randomBytes(32).toString('base64')];
  await startKnot(lab, folder, { address, node: hosts[0].namespace.address, key });
  const pebble = await startPebble(lab, folder, address, '', { dns: `${address}:8053`, resolver: `${address}:53` });
  const { code, stderr } = await runCommand('sh', ['-ec', COLLECT, address], { cwd: folder, ...HEAVY });
  if (code !== 0) throw new Error(`cannot make an image of lego: ${stderr}`);
  const args = ['import', '--change=ENTRYPOINT ["/lego"]', `${folder}/image.tar`, LEGO_IMAGE];
  await Promise.all(hosts.map(({ docker }) => docker.ok(args, HEAVY)));
  const envFile = `${folder}/dns.env`;
  const variables = { NAMESERVER: address, TSIG_KEY: 'lego', TSIG_ALGORITHM: 'hmac-sha256.', TSIG_SECRET: key };
  await writeFile(
    envFile,
    Object.entries(variables).map(([name, value]) => `export RFC2136_${name}="${value}"\r\n`),
  );
  return {
    pebble,
    key,
    envFile,
    caFlags: `--email ops@example.test --acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`,
    orderFlags: `--dns rfc2136 --env-file ${envFile} --resolver ${address} --image ${LEGO_IMAGE}`,
  };
}

async function startKnot(
  lab: Lab,
  folder: string,
  { address, node, key }: Record<'address' | 'node' | 'key', string>,
): Promise<void> {
  const records = [
    '@ 1 SOA ns ops 1 60 60 60 1',
    '@ 1 NS ns',
    `ns 1 A ${address}`,
    `* 1 A ${node}`,
    `*.preview 1 A ${node}`,
  ];
  await writeFile(`${folder}/example.test.zone`, `${records.join('\n')}\n`);
  const config = `
server:
  rundir: ${folder}
  listen: ${address}@53
log:
  - target: stderr
    any: info
database:
  storage: ${folder}
key:
  - id: lego
    algorithm: hmac-sha256
    secret: ${key}
acl:
  - id: update
    key: lego
    action: update
zone:
  - domain: example.test
    storage: ${folder}
    acl: update
`;
  await writeFile(`${folder}/knot.conf`, config);
  const knot = lab.keepKilled(new Program({ name: 'knotd', command: KNOT, args: ['--config', `${folder}/knot.conf`] }));
  knot.start();
  await knot.waitForOutput(/server started/);
}
