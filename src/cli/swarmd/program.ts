import { isIP } from 'node:net';

import { Command, InvalidArgumentError, Option } from 'commander';

import { parseGenericResources, type ExternalCA } from '../../api/index.js';
import { errorText } from '../../base/index.js';
import { completeAddress } from '../../engine-api/cluster/addresses.js';
import { devicePath } from '../../features/devices/model/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import { parseExternalCa } from '../swarmctl/values/external-ca.js';
import { parseLabels } from '../swarmctl/values/pairs.js';

const DEFAULT_STATE_DIR = '/var/lib/swarmd';

/** The command line of swarmd. The error for a wrong value names the flag and what is allowed. */
export function swarmdProgram(): Command {
  const program = new Command('swarmd')
    .description('Runs one node of a swarm: an agent, and a manager when it has that role.')
    .version(PRODUCT_VERSION, '-v, --version');
  addGeneralOptions(program);
  addListeners(program);
  addClusterOptions(program);
  return program.helpOption('-h, --help');
}

function addGeneralOptions(program: Command): void {
  program
    .addOption(
      new Option('-l, --log-level <level>', 'minimum log level')
        .choices(['debug', 'info', 'warn', 'error', 'silent'])
        .default('info'),
    )
    .addOption(
      new Option('--log-format <format>', 'auto: text if standard error is a terminal, otherwise JSON')
        .choices(['auto', 'text', 'json'])
        .default('auto'),
    )
    .option('-d, --state-dir <directory>', 'state directory', DEFAULT_STATE_DIR)
    .option('--hostname <name>', 'hostname to show in the cluster instead of the host’s own')
    .addOption(
      new Option('--executor <kind>', 'executor that runs tasks').choices(['process', 'docker']).default('process'),
    )
    .option('--engine-addr <url>', 'Docker Engine of the docker executor', 'unix:///var/run/docker.sock')
    .option(
      '--engine-cert-path <directory>',
      'ca.pem, cert.pem and key.pem for an --engine-addr tcp:// with TLS; default: from DOCKER_TLS_VERIFY and DOCKER_CERT_PATH',
    )
    .option('--generic-node-resources <list>', 'resources of this node, such as gpu=a,gpu=b,fpga=2', resources)
    .option(
      '--csi-plugin <name=socket>',
      'CSI plugin for cluster volumes, such as nfs=unix:///run/csi/nfs.sock; may be repeated',
      collect,
      [],
    )
    .option(
      '--no-exec',
      'refuse exec, attach, cp and port-forward that come through managers for the tasks of this node',
    )
    .option('--allow-device <path>', 'let tasks use this device, such as /dev/ttyUSB0; may be repeated', devices)
    .option('--allow-gpus', 'let tasks use the GPUs that nvidia-smi -L lists')
    .option('--allow-privileged', 'let tasks run privileged, which makes them root on this machine')
    .option('--no-overlay-networks', 'with --executor docker: disable overlay networks and the routing mesh')
    .option('--label <key=value>', 'engine label of this node; may be repeated', label, []);
}

function addListeners(program: Command): void {
  program
    .option('--listen-remote-api <host:port>', 'listen address for other nodes', hostPort, '0.0.0.0:4242')
    .option('--advertise-remote-api <host:port>', 'address advertised to other nodes; default: this host’s own')
    .option(
      '--listen-control-api <path>',
      'control socket; default: /var/run/swarmd.sock, or in another state directory',
    )
    .option('--listen-metrics <host:port>', 'serve metrics for Prometheus at /metrics', hostPort)
    .option(
      '--listen-debug <host:port>',
      'serve the state of this process at /debug; keep the address private',
      hostPort,
    )
    .option('--listen-users <host:port>', 'serve the Engine API to the users of swarmctl user add', hostPort)
    .option('--users-name <name>', 'another name or address at which users reach it; may be repeated', hostName)
    .option('--listen-dashboard <host:port>', 'serve the dashboard; log in with swarmctl dashboard link', hostPort)
    .option('--dashboard-cert <file>', 'TLS certificate of the dashboard; default off loopback: self-signed')
    .option('--dashboard-key <file>', 'the key of that certificate')
    .option('--dashboard-origin <url>', 'URL of a reverse proxy for the dashboard; may be repeated', origin, [])
    .option(
      '--engine-api <url>',
      'serve the Docker Engine API on unix:///path, tcp://host:port or fd://, systemd’s socket',
    )
    .option(
      '--engine-api-group <group>',
      'group that may use the socket of --engine-api; default: docker, if it exists',
    )
    .option('--tls', 'serve --engine-api tcp:// with TLS; --tlsverify also checks the certificates of clients')
    .option('--tlsverify', 'serve --engine-api tcp:// with TLS, to clients with a certificate from --tlscacert')
    .option('--tlscacert <file>', 'CA of client certificates; default: ca.pem in DOCKER_CERT_PATH or ~/.docker')
    .option('--tlscert <file>', 'certificate of the Engine API; default: cert.pem there')
    .option('--tlskey <file>', 'its key; default: key.pem there')
    .option('--unauthenticated', 'serve --engine-api tcp:// beyond loopback without --tlsverify: every client is root')
    .option('--default-advertise-addr <address>', 'with --engine-api: address to advertise if init or join gives none');
}

function addClusterOptions(program: Command): void {
  program
    .option('--join-addr <host:port>', 'join the cluster of this manager; default port: 2377', managerAddress)
    .option('--join-token-file <file>', 'file with the join token')
    .option('--join-token <token>', 'the token itself; others on this machine can see it')
    .option('--no-gossip-relay', 'do not let stock engines find each other through port 7946 of this manager')
    .option(
      '--force-new-cluster',
      'continue as the only manager, with this one’s state, if the others are permanently lost',
    )
    .option('--heartbeat-tick <seconds>', 'Raft heartbeat interval', seconds)
    .option('--election-tick <seconds>', 'Raft election timeout', seconds)
    .addOption(
      new Option(
        '--raft-timing <mode>',
        'ours: elections take 1 to 2 s; stock: 10 to 20 s; auto: stock while a stock manager is a member',
      )
        .choices(['auto', 'ours', 'stock'])
        .default('auto'),
    )
    .option(
      '--external-ca <spec>',
      'signs the certificates of a new cluster: protocol=cfssl,url=https://…[,cacert=file]; may be repeated',
      externalCa,
      [],
    )
    .option('--autolock', 'lock a new cluster’s managers: the unlock key is then needed at every start')
    .option('--no-encrypt', 'leave a new swarm unencrypted, even at a public address')
    .option('--unlock-key-file <file>', 'file with the key that unlocks this manager (SWMKEY-1-…)')
    .option('--unlock-key <key>', 'the key itself; others on this machine can see it')
    .option(
      '--import-docker <directory>',
      'import the state of a stopped Docker manager: the directory “swarm” in its data directory',
    )
    .option('--restore <file>', 'restore this backup into an empty state directory')
    .option('--restore-key-file <file>', 'file with the key or passphrase of the backup')
    .option(
      '--restore-key <key>',
      'key of the backup (SWMBKP-1-…) or its passphrase; others on this machine can see it',
    );
}

function collect(value: string, previous: readonly string[]): readonly string[] {
  return [...previous, value];
}

function origin(value: string, previous: readonly string[]): readonly string[] {
  if (/^https?:\/\/[^/]+\/?$/.test(value) && URL.canParse(value)) return [...previous, value];
  throw new InvalidArgumentError('Write the address as the browser has it, such as https://swarm.example.org.');
}

function label(value: string, previous: readonly string[]): readonly string[] {
  try {
    return [...previous, ...Object.entries(parseLabels('--label', [value])).map((pair) => pair.join('='))];
  } catch {
    throw new InvalidArgumentError('Write key=value, such as disk=ssd.');
  }
}

function devices(value: string, previous: readonly string[] = []): readonly string[] {
  const paths = value.split(',').map(devicePath);
  if (paths.every((path) => path !== undefined) && !/[*?]|:[rwm]+$/.test(value)) return [...previous, ...paths];
  throw new InvalidArgumentError('Write only its path below /dev, without ".." or "*", such as /dev/ttyUSB0.');
}

export function managerAddress(value: string): string {
  const address = value.trim() === '' ? '' : completeAddress(value, '--join-addr');
  return hostPort(address);
}

function seconds(value: string): number {
  if (/^[1-9]\d{0,4}$/.test(value)) return Number(value);
  throw new InvalidArgumentError('It must be a whole number of seconds, at least 1.');
}

function resources(value: string): string {
  try {
    parseGenericResources(value);
  } catch (error) {
    throw new InvalidArgumentError(`${errorText(error)}.`);
  }
  return value;
}

/** `host:port` with an optional host. */
function hostPort(value: string): string {
  const match = /^(?:\[[0-9a-fA-F:.]+\]|[^:[\]/\s]*):(\d{1,5})$/.exec(value);
  if (match !== null && Number(match[1]) <= 65_535) return value;
  throw new InvalidArgumentError('It must be host:port, such as 127.0.0.1:9323.');
}

function hostName(value: string, previous: readonly string[] = []): readonly string[] {
  if (isIP(value) !== 0 || /^(\*\.)?[\w.-]+$/.test(value)) return [...previous, value];
  throw new InvalidArgumentError('It must be a name or address without a port, such as swarm.example.org.');
}

function externalCa(value: string, previous: readonly ExternalCA[]): readonly ExternalCA[] {
  let parsed: ExternalCA;
  try {
    parsed = parseExternalCa('--external-ca', value);
  } catch (error) {
    throw new InvalidArgumentError(errorText(error));
  }
  if (!/^https:\/\/[^/\s]/.test(parsed.url) || !URL.canParse(parsed.url)) {
    throw new InvalidArgumentError('Its url must begin with https:// and name a host.');
  }
  return [...previous, parsed];
}
