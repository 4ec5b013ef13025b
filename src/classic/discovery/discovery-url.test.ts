import { describe, expect, it } from 'vitest';

import { parseDiscoveryUrl, parseHub } from './discovery-url.js';

describe('a discovery URL', () => {
  it.each([
    ['10.0.0.1:2375,b:1', { kind: 'nodes', addresses: ['10.0.0.1:2375', 'b:1'] }],
    ['nodes://a:1', { kind: 'nodes', addresses: ['a:1'] }],
    ['tcp://a:1,tcp://b:1', { kind: 'nodes', addresses: ['a:1', 'b:1'] }],
    ['file:///etc/engines', { kind: 'file', path: '/etc/engines' }],
    ['file://engines.txt', { kind: 'file', path: 'engines.txt' }],
    [
      'token://hub.example:2374/v1/5f3a',
      { kind: 'token', hub: { host: 'hub.example:2374', path: '/v1' }, token: '5f3a' },
    ],
    ['consul://c:8500/a/b', { kind: 'store', store: 'consul', servers: ['c:8500'], prefix: 'a/b' }],
    ['consul://c', { kind: 'store', store: 'consul', servers: ['c:8500'], prefix: '' }],
    ['etcd://a:1,b,[::1]/p/', { kind: 'store', store: 'etcd', servers: ['a:1', 'b:2379', '[::1]:2379'], prefix: 'p' }],
    ['zk://a:1, b:2,//p//q', { kind: 'store', store: 'zk', servers: ['a:1', 'b:2'], prefix: 'p/q' }],
  ])('%s', (text, url) => {
    expect(parseDiscoveryUrl(text)).toEqual(url);
  });

  it.each([
    ['boltdb://x', 'discovery service not supported: boltdb:// is not one of'],
    ['file://', 'file:// names no file'],
    ['token://', 'token is empty'],
    ['token://hub.example/v1/', 'token is empty'],
    ['token://5f3a', "run a token server of your own with 'swarm hub'"],
    ['token://discovery.hub.docker.com/v1/5f3a', "run a token server of your own with 'swarm hub'"],
    ['consul://a:1,b:1/p', 'consul does not support multiple endpoints'],
    ['etcd:///p', 'etcd:// names no server'],
    ['zk://a:x/p', 'zk://: address a:x: the port is not a number'],
  ])('%s is refused: %s', (text, reason) => {
    expect(() => parseDiscoveryUrl(text)).toThrow(reason);
  });

  it('names a hub with or without https', () => {
    expect(parseHub('https://hub.example/v1/')).toEqual({ host: 'hub.example', path: '/v1' });
    expect(parseHub('127.0.0.1:2374')).toEqual({ host: '127.0.0.1:2374', path: '' });
    expect(() => parseHub('a b')).toThrow('is not a token server: write HOST:PORT/v1');
    expect(() => parseHub('')).toThrow('is not a token server');
  });
});
