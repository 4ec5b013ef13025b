// Makes failed gRPC calls countable. Traefik counts a call by its header Grpc-Status, which neither a successful call
// nor Traefik's own 502 has. So an error page adds that header to 502, 503 and 504.
import { Code } from '../../../base/index.js';
import { STATUS_ADDRESS } from '../model/traefik.js';

/**
 * The host of the error page. It reaches the loopback device, and no other request to the status entry point has it.
 */
const HOST = '0.0.0.0';
/** Above the routers of URL checks, because the request for an error page has the client's headers. */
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

/**
 * A copy of a router that takes its gRPC calls, and has the error page. Its priority is higher by one. The router of a
 * nested path still comes first, because its path is at least two characters longer.
 */
export function grpcRouter([name, router]: [string, Router]): [string, Router] {
  const { rule, priority, middlewares = [] } = router;
  const forGrpc = { rule: `${rule} && HeaderRegexp(\`Content-Type\`, \`^application/grpc\`)`, priority: priority + 1 };
  return [`${name}-grpc`, { ...router, ...forGrpc, middlewares: [...middlewares, NAME] }];
}
