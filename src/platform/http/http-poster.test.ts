import { describe, expect, it } from 'vitest';

import { startReceiver } from '../../../test/support/monitoring/receiver.js';
import { NodeHttpPoster } from './http-poster.js';

function post(url: string): Promise<number> {
  return new NodeHttpPoster().post({ url, headers: {}, body: 'ä' }, new AbortController().signal);
}

describe('NodeHttpPoster', () => {
  it('follows no redirect', async () => {
    const { host, received } = await startReceiver(() => 307);
    expect(await post(`http://${host}/hook?a=b`)).toBe(307);
    expect(received).toMatchObject([{ path: '/hook?a=b', body: 'ä', headers: { 'content-length': '2' } }]);
    expect(received[0]?.headers.authorization).toBeUndefined();
  });

  it.each([
    ['ann:a%2Fb@ä', 'ann:a/b@ä'],
    ['ann:100%', 'ann:100%'],
    [':token', ':token'],
  ])('logs in as %s', async (written, meant) => {
    const { host, received } = await startReceiver(() => 200);
    await post(`http://${written}@${host}/`);
    expect(received[0]?.headers.authorization).toBe(`Basic ${Buffer.from(meant).toString('base64')}`);
  });

  it('explains a failure without the URL', async () => {
    const { host } = await startReceiver(() => 200);
    await expect(post(`https://${host}/hook`)).rejects.toThrow(
      /^TLS failed; does the receiver expect http:\/\/\? \(\w+\)$/,
    );
  });
});
