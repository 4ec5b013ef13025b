import { invalid } from '../../base/index.js';
import { jsonResponse, type HttpRequest, type HttpResponse } from '../../engine-api/index.js';
import type { Engine } from '../model/index.js';
import type { ApiContext } from './context.js';
import { missing } from './refusal.js';

/** What an operator can set for an engine, in the terms that swarm mode uses for nodes. */
const AVAILABILITIES = ['activate', 'pause', 'drain'];

/** `GET /engines` */
export async function listEngines({ cluster }: ApiContext): Promise<HttpResponse> {
  return jsonResponse(
    200,
    cluster.engines.all.map(({ view }) => ({
      Name: view.name,
      Addr: view.addr,
      ID: view.id,
      State: view.state,
      InService: view.isInService,
      Containers: view.containers.size,
      ...(view.error === '' ? {} : { Error: view.error }),
    })),
  );
}

/** `POST /engines/{name}/{availability}` */
export async function setAvailability({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const { name = '', availability = '' } = request.params;
  if (!AVAILABILITIES.includes(availability)) {
    throw invalid(`cannot ${availability} an engine: choose one of ${AVAILABILITIES.join(', ')}`);
  }
  const engine = find(cluster.engines.all, name);
  if (availability !== 'drain') {
    await cluster.engines.setInService(engine.view.addr, availability === 'activate');
    return { status: 204 };
  }
  const { moved, stayed } = await cluster.drain(engine.view.addr, request.signal);
  return jsonResponse(200, {
    Moved: moved,
    Stayed: stayed.map(({ name, reason }) => ({ Name: name, Reason: reason })),
  });
}

function find(engines: readonly Engine[], text: string): Engine {
  const found = engines.filter(({ view }) => text === view.addr || text === view.name || text === view.id);
  const [engine] = found;
  if (engine === undefined) throw missing(`No such engine: ${text}`);
  if (found.length > 1) {
    throw invalid(`${text} is the name of several engines: name one by its address, such as ${engine.view.addr}`);
  }
  return engine;
}
