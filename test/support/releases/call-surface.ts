import type { DescMethod } from '@bufbuild/protobuf';

import type { Lab } from '../lab/lab.js';
import { frame, RawConnection } from '../lab/raw-call.js';
import type { Swarmd } from '../lab/swarmd.js';
import { ENGINE_CALLS } from './engine-calls.js';

/** Address of the manager. */
const MANAGER_ADDR = '127.0.0.93:24793';

/** Malformed bodies, so that no call takes effect. */
const MALFORMED_JSON = '{';
const MALFORMED_MESSAGE = frame(Buffer.from([0xff]));

/** gRPC status of an unknown method. */
const UNIMPLEMENTED = 12;

/**
 * All calls that a daemon supports, one per line: of the Engine API with each executor, and of gRPC at the remote API
 * and at the control socket.
 */
export async function callSurface(lab: Lab, methods: readonly DescMethod[]): Promise<readonly string[]> {
  const alone = lab.swarmd('alone');
  const before = lab.swarmd('before', {
    executor: 'docker',
    args: ['--engine-addr', `unix://${lab.directory}/no-engine.sock`],
  });
  await Promise.all([alone.start(), before.start()]);
  const routes = [
    ...(await routesOf(alone)).map((call) => `${call} with --executor process`),
    ...(await routesOf(before)).map((call) => `${call} with --executor docker`),
  ];
  await before.stop();
  const body = { ListenAddr: MANAGER_ADDR, AdvertiseAddr: MANAGER_ADDR, Spec: {} };
  await alone.engine.json('POST', '/swarm/init', { body });
  const paths = methods.map(({ parent, name }) => `/${parent.typeName}/${name}`);
  return [
    ...routes,
    ...(await methodsAt(MANAGER_ADDR, paths)).map((path) => `${path} at the remote API`),
    ...(await methodsAt(`unix://${alone.controlSocket}`, paths)).map((path) => `${path} at the control socket`),
  ];
}

/** The supported calls: their response differs from that of an unknown route. */
async function routesOf({ engine }: Swarmd): Promise<readonly string[]> {
  const ask = async (method: string, path: string): Promise<string> => {
    const body = method === 'POST' || method === 'PUT' ? { body: MALFORMED_JSON } : {};
    const { status, headers, text } = await engine.request(method, path, body);
    return `${status} ${String(headers['content-length'])} ${text}`;
  };
  const known: string[] = [];
  for (const call of ENGINE_CALLS) {
    const [method = '', path = ''] = call.split(' ');
    if ((await ask(method, path)) !== (await ask(method, '/no-such-route'))) known.push(call);
  }
  return known;
}

async function methodsAt(addr: string, paths: readonly string[]): Promise<readonly string[]> {
  using connection = new RawConnection(addr);
  const known: string[] = [];
  for (const path of paths) {
    const { status, message } = await connection.call(path, MALFORMED_MESSAGE);
    if (status !== UNIMPLEMENTED || !/^unknown (service|method) /.test(message)) known.push(path);
  }
  return known;
}
