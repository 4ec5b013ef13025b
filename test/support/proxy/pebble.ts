import { writeFile } from 'node:fs/promises';

import { makeCertificate } from '../lab/certificate.js';
import { runCommand, words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { eventually } from '../networks/probes.js';
import { Program } from '../lab/program.js';
import { PEBBLE } from '../runner/requirements.js';

/** Let's Encrypt's test CA, and the name server that it asks. */
export interface Pebble {
  readonly program: Program;
  /** The URL of its ACME directory. */
  readonly directory: string;
  /** The files with the certificate of that URL, and with its key. */
  readonly serverRoot: string;
  readonly serverKey: string;
  /** The file with the root of the certificates that it issues. */
  readonly issuingRoot: string;
  /** Replaces the A records of a name. */
  point(name: string, ...addresses: readonly string[]): Promise<void>;
  /** Starts the CA again after `program` has ended. It has a new root and no accounts. */
  restart(certificateLifeSeconds: number): Promise<void>;
  orders(): number;
  issued(): number;
}

interface PebbleOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Where its own name server listens. */
  readonly dns?: string;
  /** The name server that the CA asks instead. */
  readonly resolver?: string;
}

/**
 * Starts the CA and a name server at `address`, and writes pebble.pem and root.pem into `folder`.
 * @param node where names lead until they are pointed elsewhere. Empty for nowhere.
 */
export async function startPebble(
  lab: Lab,
  folder: string,
  address: string,
  node: string,
  { env = {}, dns = `${address}:53`, resolver = dns }: PebbleOptions = {},
): Promise<Pebble> {
  const { cert: certificate, key: privateKey } = await makeCertificate(folder, 'pebble', address);
  const listeners = { listenAddress: `${address}:14000`, managementListenAddress: `${address}:15000` };
  const config = { ...listeners, certificate, privateKey, httpPort: 80, tlsPort: 443 };
  const configure = (more = {}) =>
    writeFile(`${folder}/pebble.json`, JSON.stringify({ pebble: { ...config, ...more } }));
  await configure();
  const start = (command: string, flags: string): Program => {
    // By default, pebble sleeps and refuses nonces at random.
    const all = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', ...env };
    const program = lab.keepKilled(new Program({ name: command, command, args: words(flags), env: all }));
    program.start();
    return program;
  };
  const onlyNames = `-http01= -https01= -tlsalpn01= -dns01=${dns} -management=127.0.0.1:8055`;
  const names = start(`${PEBBLE}-challtestsrv`, `${onlyNames} -defaultIPv4=${node} -defaultIPv6=`);
  const program = start(PEBBLE, `-config ${folder}/pebble.json -dnsserver ${resolver}`);
  await names.waitForOutput(/Starting challenge servers/);
  const fetchRoot = () =>
    eventually(async () => {
      await curl(`--cacert ${certificate} --output ${folder}/root.pem https://${address}:15000/roots/0`);
    });
  await fetchRoot();
  return {
    program,
    directory: `https://${address}:14000/dir`,
    serverRoot: certificate,
    serverKey: privateKey,
    issuingRoot: `${folder}/root.pem`,
    point: async (host, ...addresses) => {
      await curl(`--data ${JSON.stringify({ host })} http://127.0.0.1:8055/clear-a`);
      await curl(`--data ${JSON.stringify({ host, addresses })} http://127.0.0.1:8055/add-a`);
    },
    restart: async (certificateValidityPeriod) => {
      await configure({ certificateValidityPeriod });
      program.start();
      await fetchRoot();
    },
    orders: () => program.output.match(/Added order/g)?.length ?? 0,
    issued: () => program.output.match(/Issued certificate/g)?.length ?? 0,
  };
}

/** Throws unless the answer is a success. */
export async function curl(flags: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand(
    'curl',
    words(`--silent --show-error --fail --noproxy * --max-time 10 ${flags}`),
  );
  if (code !== 0) throw new Error(stderr);
  return stdout;
}
