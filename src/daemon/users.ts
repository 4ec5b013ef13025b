import { hostname } from 'node:os';

import { DAY_MS, isUnspecifiedHost, splitHostPort } from '../base/index.js';
import { certifyListener } from '../ca/index.js';
import { UserApi } from '../engine-api/index.js';
import type { Node, NodeDeps } from '../node/index.js';
import { HttpServer, type Gateway, type TlsByAddress, type ServerTls } from '../platform/index.js';
import { blameOn } from './flag-error.js';

export interface UserFlags {
  readonly listenUsers?: string;
  readonly usersName?: readonly string[];
  readonly hostname?: string;
}

/** One is kept for each address of this machine that clients have dialled today. */
const CERTIFICATES_MAX = 32;

interface Deps extends Pick<NodeDeps, 'clock' | 'random' | 'crypto' | 'log'> {
  readonly node: () => Node | undefined;
  readonly gateway: Gateway | undefined;
}

/** Serves the Engine API at `--listen-users`. */
export async function serveUsers(
  flags: UserFlags & { readonly listenUsers: string },
  parts: ConstructorParameters<typeof UserApi>,
  deps: Deps,
): Promise<HttpServer> {
  const api = new UserApi(...parts);
  const { host, port } = splitHostPort(flags.listenUsers);
  const names = [hostname(), flags.hostname ?? '', 'localhost', host, ...(flags.usersName ?? [])];
  const access = { tls: listenerTls(names, deps), hasSessions: true };
  return HttpServer.listen({ kind: 'tcp', host, port }, api, deps.gateway, access).catch(blameOn('--listen-users'));
}

function listenerTls(names: readonly string[], { node, clock, random, crypto, log }: Deps): TlsByAddress {
  const made = new Map<string, Promise<ServerTls | undefined>>();
  return async (localAddress) => {
    const ca = node()?.users()?.ca();
    const nowMs = clock.nowMs();
    const advertised = splitHostPort(node()?.view().advertiseAddr || ':0').host;
    const key = [Math.floor(nowMs / DAY_MS), localAddress, advertised, ca?.cert].join();
    const make = async (): Promise<ServerTls | undefined> => {
      if (ca === undefined) {
        log.warn(
          {},
          '--listen-users closes connections: this node is not a manager, or swarmctl user add has not been run',
        );
        return undefined;
      }
      const hosts = [...new Set([...names, advertised, localAddress])].filter(
        (host) => /^[\w.:*-]+$/.test(host) && !isUnspecifiedHost(host),
      );
      return { ...(await certifyListener(ca, hosts, { crypto, random, nowMs })), ca: ca.cert };
    };
    if (made.size >= CERTIFICATES_MAX) made.clear();
    if (!made.has(key)) made.set(key, make());
    return made.get(key);
  };
}
