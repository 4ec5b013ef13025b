import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { runCommand, words, type DockerCli } from './docker-cli.js';
import type { Lab } from '../lab/lab.js';

const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url));
const BUILD_TIMEOUT_MS = 120_000;

/**
 * Builds a root file system with the libraries of Node.js, busybox, and the hostpath plugin with its imports. Node.js
 * itself is mounted: an engine would take ten seconds to pack it.
 */
const BUILD = `
set -e
mkdir -p $1/bin $1/tmp $1/data $1/app/dist $1/app/test $1/app/node_modules/@bufbuild
: > $1/bin/node
for library in $(ldd "$2" | grep -o '/[^ ]*'); do
  mkdir -p $1$(dirname $library)
  cp -L $library $1$library
done
cp /bin/busybox $1/bin/busybox
ln -s busybox $1/bin/mount
ln -s busybox $1/bin/umount
cp -r $3/dist/api $3/dist/base $1/app/dist/
cp -r $3/test/csi-hostpath $1/app/test/
cp -r $3/node_modules/@bufbuild/protobuf $1/app/node_modules/@bufbuild/
cp -r $3/node_modules/tslib $3/node_modules/@exodus $1/app/node_modules/
cp $3/package.json $1/app/
`;

const NODE_MOUNT = {
  name: 'node',
  description: '',
  source: process.execPath,
  destination: '/bin/node',
  type: 'bind',
  options: ['bind', 'ro'],
};

/** The permission that users grant for this mount. */
export const MOUNT_PRIVILEGE = { name: 'mount', description: 'host path to mount', value: [process.execPath] };

/** The configuration of a plugin that the engine runs. */
export interface ManagedPluginConfig {
  readonly entrypoint: readonly string[];
  readonly interface: { readonly socket: string; readonly types: readonly string[] };
  readonly propagatedMount?: string;
  readonly linux?: { readonly capabilities: readonly string[] };
  readonly network?: { readonly type: string };
  readonly env?: readonly { readonly name: string; readonly settable: readonly string[]; readonly value: string }[];
}

export const HOSTPATH: ManagedPluginConfig = {
  entrypoint: words(
    `/bin/node /app/test/csi-hostpath/driver.ts --socket /run/docker/plugins/csi.sock --root /data/root
     --node-id managed --mount`,
  ),
  interface: { socket: 'csi.sock', types: ['docker.csinode/1.0', 'docker.csicontroller/1.0'] },
  propagatedMount: '/data/published',
  linux: { capabilities: ['CAP_SYS_ADMIN'] },
};

const KEEPER = `require('node:http').createServer((request, response) => {
  request.resume();
  response.end(JSON.stringify({ Value: Buffer.from('from ' + request.url).toString('base64') }));
}).listen('/run/docker/plugins/secrets.sock')`;

/** A secret driver whose secrets contain the name of the called method. */
export const SECRET_KEEPER: ManagedPluginConfig = {
  entrypoint: ['/bin/node', '-e', KEEPER],
  interface: { socket: 'secrets.sock', types: ['docker.secretprovider/1.0'] },
};

/** Installs and enables plugins on an engine, with the same result as `docker plugin install`. */
export async function installPlugins(
  lab: Lab,
  engine: DockerCli,
  plugins: Readonly<Record<string, ManagedPluginConfig>>,
): Promise<void> {
  await createPlugins(lab, engine, plugins);
  for (const name of Object.keys(plugins)) await engine.ok(['plugin', 'enable', name]);
}

/** Creates plugins without a registry. They are disabled initially. */
export async function createPlugins(
  lab: Lab,
  engine: DockerCli,
  plugins: Readonly<Record<string, ManagedPluginConfig>>,
): Promise<void> {
  const directory = lab.makeDirectory('plugin');
  const args = ['-c', BUILD, 'sh', `${directory}/rootfs`, process.execPath, REPOSITORY];
  const { code, stderr } = await runCommand('sh', args, { timeoutMs: BUILD_TIMEOUT_MS });
  if (code !== 0) throw new Error(`cannot make a plugin: ${stderr}`);
  for (const [name, config] of Object.entries(plugins)) {
    // An engine refuses a plugin with exactly the same files as another one.
    writeFileSync(`${directory}/rootfs/name`, name);
    writeFileSync(
      `${directory}/config.json`,
      JSON.stringify({ description: name, network: { type: 'none' }, mounts: [NODE_MOUNT], ...config }),
    );
    await engine.ok(['plugin', 'create', name, directory], { timeoutMs: BUILD_TIMEOUT_MS });
  }
}
