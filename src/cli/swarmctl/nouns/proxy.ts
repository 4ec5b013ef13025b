import { Option } from 'commander';

import { explainStockLeader, ReadProxyResponseSchema, type ReadProxyResponse } from '../../../api/index.js';
import { decodeText, errorText } from '../../../base/index.js';
import { withRetries } from '../../../features/connection.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import { DEFAULT_SETTINGS, HOST_LABEL } from '../../../features/proxy/model/index.js';
import { requestLines } from '../pages/proxy-requests.js';
import { listOption, type BackupFiles, type Program } from '../program.js';
import type { Column } from '../render/table.js';
import { showRoutes, targetOf } from '../routes.js';
import { followService } from '../service/follow.js';
import { WAIT_OPTIONS } from '../service/options.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

const COLUMNS: readonly Column[] = [
  { title: 'URL', weight: 9 },
  { title: 'Service', weight: 8 },
  { title: 'Port', weight: 5 },
  { title: 'Problem', weight: 7, widthMin: 30 },
];

interface EnableFlags extends WaitFlags {
  readonly email?: string;
  readonly acmeDirectory?: string;
  readonly acmeRoot?: string;
  readonly trustedProxies?: string[];
  readonly proxyProtocol?: string[];
  readonly subnet?: string;
  readonly constraint?: string[];
  readonly image?: string;
  readonly httpPort?: string;
  readonly httpsPort?: string;
  readonly upgrade?: boolean;
}

const explain = explainStockLeader('run a proxy');

export function addProxyCommands(program: Program, files: BackupFiles): void {
  const noun = program.noun('proxy', `Serve the host names of the label ${HOST_LABEL}, with HTTPS, on every node`);
  const settings = [
    new Option('--email <address>', 'email address of the ACME account; none removes it'),
    new Option(
      '--acme-directory <url>',
      "ACME directory URL of the CA; none disables ACME (default: Let's Encrypt, whose terms you accept)",
    ),
    new Option('--acme-root <file>', "root certificate of a private CA's directory; none removes it"),
    listOption(
      '--trusted-proxies <list>',
      'subnets of HTTP proxies whose X-Forwarded headers are kept; none removes them',
    ),
    listOption(
      '--proxy-protocol <list>',
      'subnets of TCP load balancers that send the PROXY protocol; none removes them',
    ),
    new Option(
      '--subnet <cidr>',
      "subnet of the proxy's network; a change interrupts the sites (default: from the address pool)",
    ),
    listOption('--constraint <list>', 'limit the nodes that run it and hold the keys; none removes them'),
    new Option(
      '--image <image>',
      `an image of Traefik 3 with wget; none resets it (default: ${DEFAULT_SETTINGS.image})`,
    ),
    new Option('--http-port <port>', 'published port for HTTP (default: 80)'),
    new Option('--https-port <port>', 'published port for HTTPS (default: 443)'),
  ];
  const options = [
    ...settings,
    new Option(
      '--upgrade',
      'only update a proxy that is enabled, and keep its network, as node upgrade does',
    ).conflicts(settings.map((option) => option.attributeName())),
    ...WAIT_OPTIONS(),
  ];
  noun.command<EnableFlags>(
    { usage: 'enable', description: 'Start the proxy, or update Traefik and change the given settings', options },
    (session, _args, flags) => (flags.upgrade === true ? upgradeProxy(session, flags) : enable(session, files, flags)),
  );
  noun.command(
    { usage: 'status', description: 'Show the settings, nodes, routes and recent requests of the proxy' },
    async (session) => {
      const status = await session.proxy.readProxy({}, session.call).catch(explain);
      await session.printObject(ReadProxyResponseSchema, status, async () => statusPage(session, status));
    },
  );
  const force = new Option('-f, --force', 'even if host names then stop answering');
  noun.command<{ readonly force?: boolean }>(
    { usage: 'disable', description: 'Stop the proxy; its settings and certificates stay', options: [force] },
    async (session, _args, flags) => {
      await session.proxy.disableProxy({ force: flags.force === true }, session.call).catch(explain);
      await session.report.note('The proxy is disabled.');
    },
  );
}

async function enable(session: Session, files: BackupFiles, flags: EnableFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const text = (value?: string) => (value === 'none' ? '' : value);
  const list = (values?: string[]) => (values?.length ? values.filter((value) => value !== 'none') : undefined);
  const root = text(flags.acmeRoot);
  const given = Object.entries({
    email: text(flags.email),
    acmeDirectory: text(flags.acmeDirectory),
    acmeRoot: root && (await readRoot(files, root)),
    trustedProxies: list(flags.trustedProxies),
    proxyProtocol: list(flags.proxyProtocol),
    subnet: text(flags.subnet),
    constraints: list(flags.constraint),
    image: text(flags.image),
    httpPort: portOf('--http-port', flags.httpPort),
    httpsPort: portOf('--https-port', flags.httpsPort),
  }).filter(([, value]) => value !== undefined);
  const request = { settings: Object.fromEntries(given), fields: given.map(([field]) => field) };
  const { serviceId, warnings } = await session.proxy.enableProxy(request, session.call).catch(explain);
  session.report.warnOfEach(warnings);
  if (flags.detach === true) return;
  await followService(session, serviceId, { aim: 'forward', timeoutMs });
  await session.report.note(`The proxy is enabled. A service gets a name with the label ${HOST_LABEL}=NAME:PORT`);
  await showRoutes(session, () => true);
}

/** Does nothing without a proxy. */
export async function upgradeProxy(session: Session, flags: WaitFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const status = await withRetries(session, () => session.proxy.readProxy({}, session.call)).catch(unlessUnknown);
  if (status?.settings === undefined) return;
  const { serviceId, warnings } = await session.proxy.enableProxy({ isUpgrade: true }, session.call);
  session.report.warnOfEach(warnings);
  if (flags.detach !== true) await followService(session, serviceId, { aim: 'forward', timeoutMs });
}

async function readRoot(files: BackupFiles, path: string): Promise<string> {
  const bytes = await files.disk.readFile(files.absolute(path)).catch((error: unknown) => {
    throw new UsageError(`--acme-root: cannot read ${path}: ${errorText(error)}`);
  });
  return decodeText(bytes, '--acme-root');
}

function portOf(flag: string, text: string | undefined): number | undefined {
  if (text === undefined || /^\d{1,5}$/.test(text)) return text === undefined ? undefined : Number(text);
  throw new UsageError(`${flag}: must be a port, such as 8080`);
}

function statusPage(session: Session, status: ReadProxyResponse): string {
  const { settings, nodes, routes } = status;
  if (settings === undefined) return session.hinted('The proxy is disabled. To start it: swarmctl proxy enable');
  const facts = {
    Nodes: nodes.map(({ name, isCurrent }) => (isCurrent ? name : `${name} (behind)`)).join(', ') || 'none',
    Ports: `${settings.httpPort}, ${settings.httpsPort}`,
    Image: status.image || settings.image,
    Traefik: [...new Set(nodes.flatMap(({ traefikVersion }) => traefikVersion || []))].join(', '),
    'Last change': status.isRolledBack ? `failed with ${settings.image}, and was rolled back` : '',
    CA: settings.acmeDirectory,
    'E-mail': settings.email,
    'Trusted proxies': settings.trustedProxies.join(', '),
    'PROXY protocol': settings.proxyProtocol.join(', '),
    Subnet: settings.subnet,
    Constraints: settings.constraints.join(', '),
  };
  const lines = Object.entries(facts).flatMap(([title, value]) => (value === '' ? [] : `${title}: ${value}`));
  const rows = routes.map((route) => [
    route.url,
    targetOf(route, route.service),
    route.redirectTo ? '' : `${route.port}`,
    route.problem,
  ]);
  return [...lines, '', session.table(COLUMNS, rows), ...requestLines(session, status)].join('\n');
}
