import { expect, it } from 'vitest';

import { TrafficMeter } from './traffic-meter.js';

function metrics(count: number, { code = 200, protocol = 'http', router = 'https-a' } = {}): readonly string[] {
  const labels = `code="${code}",method="GET",protocol="${protocol}",router="${router}@file",service="to-1@file"`;
  return [
    `bucket{${labels},le="10"} ${count}`,
    `bucket{${labels},le="+Inf"} ${count}`,
    `sum{${labels}} ${count * 3}`,
    `count{${labels}} ${count.toExponential()}`,
  ].map((line) => `traefik_router_request_duration_seconds_${line}`);
}

it('counts each request once, also after Traefik has reset a route', () => {
  const meter = new TrafficMeter();
  expect(meter.read(metrics(1_000_000), 0).routers).toEqual({});
  expect(meter.read([...metrics(1_000_005), ...metrics(2, { code: 503 })], 15_000).routers).toMatchObject({
    'https-a': { successes: 5, serverErrors: 2, errorStatus: 503, seconds: 21, durations: [0, 0, 0, 0, 0, 0, 7, 7] },
  });
  expect(meter.read(metrics(3), 30_000).routers).toMatchObject({ 'https-a': { successes: 3 } });
  expect(meter.read(metrics(900), 600_000).routers).toEqual({});
});

it('leaves out the checks, and the durations of streams', () => {
  const meter = new TrafficMeter();
  meter.read([], 0);
  const lines = [...metrics(1, { protocol: 'websocket', code: 0 }), ...metrics(1, { router: 'check-to-1' })];
  expect(meter.read(lines, 15_000).routers).toEqual({
    'https-a': expect.objectContaining({ successes: 1, seconds: 0 }),
  });
});

it('counts the requests of single tasks', () => {
  const meter = new TrafficMeter();
  meter.read([], 0);
  const lines = ['http://10.0.0.7:80', 'to-10-0-0-2-80'].map(
    (service) => `traefik_service_request_duration_seconds_count{code="500",service="${service}@file"} 4`,
  );
  const { servers, periodMs } = meter.read(lines, 1_000);
  expect([servers, periodMs]).toEqual([{ 'http://10.0.0.7:80': expect.objectContaining({ serverErrors: 4 }) }, 1_000]);
});
