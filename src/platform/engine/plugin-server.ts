import { once } from 'node:events';
import { readdir, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { json } from 'node:stream/consumers';

import { errorText } from '../../base/index.js';
import { makeDirectories } from '../storage/make-directory.js';
import { removeStaleSocket } from '../sockets/stale-socket.js';

/** Where engines look for the sockets of plugins. Source: Docker Engine. */
export const PLUGIN_DIRECTORY = '/run/docker/plugins';

const OWN_SOCKET = /^swarmkit-ts-overlay-[\da-f]{12}\.sock$/;

/** A plugin's answers, by path. Each may throw. */
export type PluginAnswers<Request> = Readonly<Record<string, (request: Partial<Request>) => object | Promise<object>>>;

/** Serves a plugin to the Docker Engine of this machine. */
export async function servePlugin<Request>(
  name: string,
  answers: PluginAnswers<Request>,
  directory = PLUGIN_DIRECTORY,
): Promise<Server> {
  const path = `${directory}/${name}.sock`;
  await makeDirectories(directory);
  // A previous run may have left it.
  await rm(path, { force: true });
  const server = createServer((request, response) => {
    void answerTo(request, answers).then(([status, answer]) => {
      // The engine cannot repeat a request that it has sent on a connection to a process that is gone.
      response.writeHead(status, { 'Content-Type': 'application/vnd.docker.plugins.v1.1+json', Connection: 'close' });
      response.end(JSON.stringify(answer));
    });
  });
  await once(server.listen(path), 'listening');
  return server;
}

/** The engine retries each socket here for many seconds whenever it lists plugins, as for `docker volume prune`. */
export async function removeDeadPlugins(directory = PLUGIN_DIRECTORY): Promise<void> {
  const own = (await readdir(directory).catch(() => [])).filter((name) => OWN_SOCKET.test(name));
  await Promise.allSettled(own.map((name) => removeStaleSocket(`${directory}/${name}`)));
}

async function answerTo<Request>(request: IncomingMessage, answers: PluginAnswers<Request>): Promise<[number, object]> {
  const answer = answers[request.url ?? ''];
  if (answer === undefined) return [404, { Err: `unknown request ${request.url}` }];
  try {
    // Some requests have no body.
    return [200, await answer((await json(request).catch(() => undefined)) ?? {})];
  } catch (error) {
    return [400, { Err: errorText(error) }];
  }
}
