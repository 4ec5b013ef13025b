// Makes failed gRPC calls countable. Traefik counts a call by its header Grpc-Status, which neither a successful call
// nor Traefik's own 502 has, so the two would look alike. Therefore an error page adds that header to 502, 503 and 504.
import { Code } from '../../../base/index.js';
import { STATUS_ADDRESS } from '../model/traefik.js';

/**
 * The host name under which Traefik fetches the error page from itself. `0.0.0.0` reaches the loopback device, and no
 * other request to the entry point `status` has that host, so a router can tell these requests apart.
 */
const HOST = '0.0.0.0';
/**
 * The error page's router comes before those of URL checks. Its request carries the client's headers, which could
 * otherwise match one of them.
 */
const PRIORITY = 2_000;
const NAME = 'grpc-failure';

/** The parts of Traefik's routes file that serve the error page. */
export const GRPC_FAILURES = {
  routers: {
    [NAME]: {
      rule: `Host(\`${HOST}\`)`,
      priority: PRIORITY,
      entryPoints: ['status'],
      middlewares: ['grpc-status'],
      service: 'noop@internal',
    },
  },
  middlewares: {
    [NAME]: { errors: { status: ['502-504'], service: NAME, query: '/' } },
    'grpc-status': { headers: { customResponseHeaders: { 'Grpc-Status': `${Code.UNAVAILABLE}` } } },
  },
  services: {
    [NAME]: {
      loadBalancer: { servers: [{ url: `http://${STATUS_ADDRESS.replace(/^[^:]+/, HOST)}` }], passHostHeader: false },
    },
  },
};

/** A router in Traefik's routes file. */
export interface Router {
  readonly rule: string;
  readonly priority: number;
  readonly entryPoints: readonly string[];
  readonly middlewares?: readonly string[];
  readonly tls?: object;
}

/**
 * A copy of a router that matches only gRPC calls, and adds the error page. Its priority is higher by one than the
 * original's. The router of a nested path still comes first, because priorities grow with the path's length, and a
 * nested path is at least two characters longer.
 */
export function grpcRouter([name, router]: [string, Router]): [string, Router] {
  const { rule, priority, middlewares = [] } = router;
  const forGrpc = { rule: `${rule} && HeaderRegexp(\`Content-Type\`, \`^application/grpc\`)`, priority: priority + 1 };
  return [`${name}-grpc`, { ...router, ...forGrpc, middlewares: [...middlewares, NAME] }];
}
