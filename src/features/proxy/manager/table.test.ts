import fc from 'fast-check';
import { expect, it } from 'vitest';

import { create, ServiceSchema } from '../../../api/index.js';
import { AUTH_LABEL, HOST_LABEL, HTTP2_LABEL, HTTPS_LABEL, REDIRECT_LABEL } from '../model/index.js';
import { CertificateWorld } from './certificate-world.test-helper.js';
import { tableOf } from './table.js';

interface Router {
  readonly rule: string;
  readonly service: string;
  readonly entryPoints: readonly string[];
  readonly middlewares?: readonly string[];
}

interface Http {
  readonly routers: Readonly<Record<string, Router>>;
  readonly middlewares: Readonly<Record<string, object>>;
}

const HOSTS = ['a.test', 'b.a.test', '*.a.test', 'c.test:81'].flatMap((name) => [name, `${name}/x`, `${name}/x/y`]);

const SITE = fc.record({
  hosts: fc.subarray(HOSTS, { minLength: 1, maxLength: 3 }),
  isHttps: fc.boolean(),
  isHttp2: fc.boolean(),
  hasAuth: fc.boolean(),
  hasRedirect: fc.boolean(),
});

it('gives every public router that reaches a service all its middlewares, after the redirect to HTTPS', async () => {
  const world = new CertificateWorld();
  await world.enable({ acmeDirectory: '' });
  const chains = new Set<string>();
  const property = fc.asyncProperty(fc.tuple(SITE, SITE, SITE), async (sites) => {
    for (const [at, { hosts, isHttps, isHttp2, hasAuth, hasRedirect }] of sites.entries()) {
      const labels = {
        [HOST_LABEL]: hosts.join(),
        [HTTPS_LABEL]: `${isHttps}`,
        [HTTP2_LABEL]: `${isHttp2}`,
        [AUTH_LABEL]: hasAuth ? 'users' : '',
        [REDIRECT_LABEL]: hasRedirect ? `old${at}.test` : '',
      };
      const spec = { annotations: { name: `s${at}`, labels }, task: { networks: [{ target: 'network' }] } };
      const endpoint = { virtualIps: [{ networkId: 'network', addr: `10.0.${at}.2/16` }] };
      await world.put('service', create(ServiceSchema, { id: `s${at}`, spec, endpoint }));
    }
    const { http } = JSON.parse(world.store.view((tx) => tableOf(tx, 0))?.text ?? '') as { readonly http: Http };
    for (const { rule, service, entryPoints, middlewares = [] } of Object.values(http.routers)) {
      // Only the proxy's own container reaches the entry point of the checks.
      if (service === 'noop@internal' || entryPoints.join() === 'status') continue;
      const { isHttps, hasAuth } = sites.find((_, at) => service.startsWith(`to-10-0-${at}-`)) ?? expect.unreachable();
      const chain = middlewares.flatMap((name) => Object.keys(http.middlewares[name] ?? expect.unreachable()));
      expect(chain).toEqual([
        ...(isHttps && entryPoints.includes('http') ? ['redirectScheme'] : []),
        ...(hasAuth ? ['basicAuth'] : []),
        ...(rule.includes('PathRegexp') ? ['replacePathRegex'] : []),
        ...(rule.includes('grpc') ? ['errors'] : []),
      ]);
      chains.add(chain.join());
    }
  });
  await fc.assert(property, { numRuns: 300 });
  expect(chains.size).toBe(16);
});
