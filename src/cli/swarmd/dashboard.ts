import { hostname } from 'node:os';

import { canceled, errorText, invalid, isUnspecifiedHost, joinHostPort, splitHostPort } from '../../base/index.js';
import { createWebCertificate, parseCertificates, webFingerprint } from '../../ca/index.js';
import { readKeyPair } from '../../ca/tls-files.js';
import { blameOn } from '../../daemon/flag-error.js';
import { Dashboard, managerAt, withSocket, type Grant, type Manager } from '../../dashboard/index.js';
import type { DashboardLink } from '../../features/operator/manager/index.js';
import type { Node, NodeDeps } from '../../node/index.js';
import { askLink } from '../../platform/http/http-request.js';
import { HttpServer, type ServerTls } from '../../platform/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import { openPage } from '../page-file.js';

/** Flags of the dashboard that a manager serves to others. */
export interface DashboardFlags {
  readonly listenDashboard?: string;
  readonly dashboardCert?: string;
  readonly dashboardKey?: string;
  readonly dashboardOrigin: readonly string[];
  readonly stateDir: string;
}

/** File in the state directory with the generated certificate of the server, followed by its key. */
const OWN_CERTIFICATE = 'dashboard.pem';

const LOOPBACK = /^(127\.|::1$|localhost$)/;

type Deps = Pick<NodeDeps, 'disk' | 'clock' | 'random' | 'log' | 'crypto'>;

/** A dashboard that is being served. */
export interface ServedDashboard extends AsyncDisposable {
  /** Creates a login link that works once, and returns its URL. */
  readonly newLink: DashboardLink;
}

/** Serves the dashboard at `--listen-dashboard`. @param node the running node, if there is one. */
export async function serveDashboard(
  flags: DashboardFlags & { readonly listenDashboard: string; readonly socket?: string },
  node: () => Node | undefined,
  deps: Deps,
): Promise<ServedDashboard> {
  const { host, port } = splitHostPort(flags.listenDashboard);
  const tls = await tlsFor(flags, host, deps);
  // The hint is shown without a login, so other machines are not told the socket's path.
  const isPrivate = LOOPBACK.test(host) && flags.dashboardOrigin.length === 0;
  const dashboard = new Dashboard(
    {
      hosts: [hostname()],
      origins: flags.dashboardOrigin,
      version: PRODUCT_VERSION,
      linkHint: withSocket('swarmctl dashboard link NAME on this manager', isPrivate ? flags.socket : undefined),
      ...(flags.socket === undefined ? {} : { socket: flags.socket }),
    },
    { ...deps, askLink, pageFile: openPage(), manager: managerOf(node), users: () => node()?.users() },
  );
  const address = { kind: 'tcp', host: host === '' ? '::' : host, port } as const;
  const server = await HttpServer.listen(address, dashboard, undefined, tls === undefined ? {} : { tls }).catch(
    blameOn('--listen-dashboard'),
  );
  const stop = new AbortController();
  const running = dashboard.run(stop.signal).catch((error: unknown) => {
    deps.log.error({ error: errorText(error) }, 'the dashboard stopped');
  });
  const base = (): string => {
    const [origin] = flags.dashboardOrigin;
    if (origin !== undefined) return origin.replace(/\/$/, '');
    // Other machines can reach the address that the manager advertises.
    const advertised = splitHostPort(node()?.view().advertiseAddr || ':0').host;
    const own = isUnspecifiedHost(host) ? advertised || hostname() : host;
    return `${tls === undefined ? 'http' : 'https'}://${joinHostPort(own, server.port)}`;
  };
  const linkCommand = withSocket('swarmctl dashboard link NAME', flags.socket);
  deps.log.info({ port: server.port }, `the dashboard is served: ${linkCommand} creates a login link`);
  return {
    newLink: (grant, isRoleGiven) => `${base()}${dashboard.newLink(grantFor(grant, isRoleGiven, node()))}`,
    [Symbol.asyncDispose]: async () => {
      stop.abort(canceled('the dashboard'));
      await Promise.all([running, server.close()]);
    },
  };
}

/** A link with the name of a user acts as that user. */
function grantFor({ name, role, forMs }: Grant, isRoleGiven: boolean, node: Node | undefined): Grant {
  const passes = node?.users()?.passes;
  if (passes?.has(name) !== true) return { name, role, forMs };
  const pass = passes.admit(name, undefined);
  if (!isRoleGiven || role === pass.user.role) return { name: pass.user.name, role, forMs, pass };
  throw invalid(`--role ${role}: user ${name} has the role ${pass.user.role}; leave the flag out, or use another name`);
}

/** Looks up the manager on every call, because the node may be promoted, demoted or replaced. */
function managerOf(node: () => Node | undefined): () => Manager | undefined {
  let known: { readonly channel: object; readonly manager: Manager } | undefined;
  return () => {
    const channel = node()?.control();
    const store = node()?.store();
    if (channel === undefined) return undefined;
    if (known?.channel !== channel) known = { channel, manager: managerAt(channel, store) };
    return known.manager;
  };
}

/**
 * TLS settings of the dashboard. On loopback it uses TLS only if the flags name the files, because nothing leaves the
 * machine.
 */
export async function tlsFor(flags: DashboardFlags, host: string, deps: Deps): Promise<ServerTls | undefined> {
  const { dashboardCert: cert, dashboardKey: key, stateDir } = flags;
  if (cert !== undefined && key !== undefined) {
    return readKeyPair({ flag: '--dashboard-cert', path: cert }, { flag: '--dashboard-key', path: key }, deps.disk);
  }
  if (LOOPBACK.test(host)) return undefined;
  const tls = await ownCertificate(stateDir, deps);
  const fingerprint = await webFingerprint(deps.crypto, tls.cert);
  deps.log.info(
    { fingerprint },
    'the dashboard has a self-signed certificate: compare this with what the browser shows',
  );
  return tls;
}

/** Loads the generated certificate, or creates one. It is kept across restarts, so that browsers warn only once. */
async function ownCertificate(stateDir: string, deps: Deps): Promise<ServerTls> {
  const { disk, clock } = deps;
  const path = `${stateDir}/${OWN_CERTIFICATE}`;
  if (await disk.exists(path)) {
    const text = new TextDecoder().decode(await disk.readFile(path));
    const cert = text.slice(0, text.indexOf('-----BEGIN PRIVATE KEY'));
    if (parseCertificates(cert, path)[0].notAfterMs > clock.nowMs()) return { cert, key: text.slice(cert.length) };
  }
  const { certificatePem, keyPem } = await createWebCertificate([hostname()], { ...deps, nowMs: clock.nowMs() });
  await disk.makeDirectory(stateDir, 0o700);
  await disk.writeFileAtomic(path, new TextEncoder().encode(certificatePem + keyPem), 0o600);
  return { cert: certificatePem, key: keyPem };
}
