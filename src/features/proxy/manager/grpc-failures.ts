// Traefik counts a gRPC call by the header Grpc-Status, which neither a successful call nor its own 502 has. An error
// page adds that header to failures.
import { Code } from '../../../base/index.js';
import { STATUS_ADDRESS } from '../model/traefik.js';

/** It reaches the loopback device, and no other request to the status entry point has this host. */
const HOST = '0.0.0.0';
/** Above the routers of checks, because the request for an error page has the client's headers. */
const PRIORITY = 2_000;
const NAME = 'grpc-failure';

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

export interface Router {
  readonly rule: string;
  readonly priority: number;
  readonly entryPoints: readonly string[];
  readonly middlewares?: readonly string[];
  readonly tls?: object;
}

/** Takes the gRPC calls of a router. A nested path is at least two characters longer, and so still comes first. */
export function grpcRouter([name, router]: [string, Router]): [string, Router] {
  const { rule, priority, middlewares = [] } = router;
  const own = { rule: `${rule} && HeaderRegexp(\`Content-Type\`, \`^application/grpc\`)`, priority: priority + 1 };
  return [`${name}-grpc`, { ...router, ...own, middlewares: [...middlewares, NAME] }];
}
