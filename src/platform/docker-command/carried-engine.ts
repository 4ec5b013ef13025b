import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';

import { canceled, NEVER } from '../../base/index.js';
import { withoutEngine, type Environment } from '../../features/compose/client/docker-command.js';
import type { Connection } from '../../features/connection.js';
import { PrivateSocket } from './docker-relay.js';

/** A channel finds out that its link is silent only after it has sent something. */
const CHECK_PERIOD_MS = 10_000;

/**
 * A socket that goes to the manager's Engine API through the connection that this program has already. The docker
 * command would log in by ssh for each of its connections, and a build has more of them than sshd lets one login share.
 */
export class CarriedEngine implements Disposable {
  readonly #socket: PrivateSocket;
  readonly #checks: NodeJS.Timeout;

  constructor(private readonly connection: Pick<Connection, 'engineConnections' | 'health'>) {
    this.#socket = new PrivateSocket((socket) => void this.#carry(socket));
    const check = () => connection.health.check({}, { signal: NEVER }).catch(() => undefined);
    this.#checks = setInterval(() => void check(), CHECK_PERIOD_MS).unref();
  }

  get address(): string {
    return `unix://${this.#socket.path}`;
  }

  /** Variables with which the docker command uses this socket in place of the context. */
  variables(environment: Environment, context: string): Environment {
    const builder = environment['BUILDX_BUILDER'] ?? builderOf(environment, context);
    return { ...withoutEngine(environment), DOCKER_HOST: this.address, BUILDX_BUILDER: builder };
  }

  [Symbol.dispose](): void {
    clearInterval(this.#checks);
    this.#socket[Symbol.dispose]();
  }

  /** It does not end with Ctrl-C, so that a command can still clean up. */
  async #carry(socket: Socket): Promise<void> {
    const life = new AbortController();
    const { signal } = life;
    socket.once('close', () => life.abort(canceled('the connection')));
    async function* sent(): AsyncGenerator<{ readonly data: Uint8Array }, void> {
      for await (const data of socket.iterator({ destroyOnReturn: false })) yield { data: data as Buffer };
    }
    try {
      for await (const { data } of this.connection.engineConnections.connect(sent(), { signal })) {
        if (!socket.write(data)) await once(socket, 'drain', { signal });
      }
      socket.destroySoon();
    } catch {
      socket.destroy();
    }
  }
}

/** Buildx remembers the result of `docker buildx use` by the name of the context. */
function builderOf({ BUILDX_CONFIG, DOCKER_CONFIG }: Environment, context: string): string | undefined {
  try {
    const path = join(BUILDX_CONFIG || join(DOCKER_CONFIG || join(homedir(), '.docker'), 'buildx'), 'current');
    const { Key, Name } = JSON.parse(readFileSync(path, 'utf8')) as { readonly Key?: string; readonly Name?: string };
    return Key === context && Name !== context && Name !== '' ? Name : undefined;
  } catch {
    return undefined;
  }
}
