import { dirname } from 'node:path';

import { canceled, errorText, LinkedController, newId } from '../base/index.js';
import { rootIssuer } from '../ca/index.js';
import {
  auditedApi,
  engineRoutes,
  EventLog,
  GuardedPrunes,
  jsonResponse,
  offeredVersion,
  Router,
  type LocalNode,
  type RouteContext,
} from '../engine-api/index.js';
import { engineConnections } from '../platform/engine/engine-connections.js';
import { HttpServer, parseHttpAddress, serveUpgraded, systemInfo } from '../platform/index.js';
import { API_VERSION, BUILD, MIN_API_VERSION, PRODUCT_VERSION } from '../platform/product.js';
import { engineAccess } from './engine-access.js';
import { blameOn } from './flag-error.js';
import type { CurrentNode } from './local-node.js';
import { openMachine } from './machine.js';
import type { DaemonSettings } from './settings.js';
import type { World } from './world.js';

const ENGINE_ID_FILE = 'engine-id';

/** Where the Engine API is served, and for which node. */
export interface EngineStart {
  readonly url: string;
  /** The flag or option that has given the URL, for errors. */
  readonly urlName: string;
  readonly node: LocalNode;
  readonly current: CurrentNode;
  /** Starts the node. It is called once the API listens, and requests wait until it has resolved. */
  readonly startNode: () => Promise<void>;
}

/** Serves the Engine API, which starts, stops and erases the node. Stops the node at its end. */
export async function runEngine(
  flags: DaemonSettings,
  { url, urlName, node, current, startNode }: EngineStart,
  world: World,
  signal: AbortSignal,
): Promise<void> {
  const { deps } = world;
  const { clock, random, log, disk } = deps;
  const address = parseHttpAddress(url);
  await disk.makeDirectory(flags.stateDir, 0o700);
  const own = {
    id: await engineId(flags.stateDir, world),
    rootDir: flags.stateDir,
    productVersion: PRODUCT_VERSION,
    productCommit: BUILD.commit,
    productTime: BUILD.time,
    apiVersion: API_VERSION,
    minApiVersion: MIN_API_VERSION,
    executor: flags.executor,
    labels: flags.label,
  };
  using machine = openMachine(flags, world.engineTls);
  const volumes = deps.executor.localVolumes;
  const prunes =
    machine && volumes && new GuardedPrunes({ node, machine: machine.engine, volumes, clock, random, log });
  const users = () => current.node?.users();
  const context: RouteContext = {
    node,
    clock,
    random,
    log,
    systemInfo: async () => systemInfo(own),
    rootIssuer: rootIssuerOf,
    ...(machine === undefined ? {} : { machine: machine.engine }),
    prunes,
    volumes,
    takeAttachment: async (taskId, inner) => deps.executor.attachment?.(taskId, inner),
    joinedNetworks: () => deps.executor.joinedNetworks?.() ?? [],
    serveControl: (input, client) => {
      const offer = users()?.controlFor(client);
      // A client without a user's certificate has come through that server.
      const more = client.pass === undefined ? [engineConnections((connection) => server.accept(connection))] : [];
      return offer && serveUpgraded(input, { ...offer, services: [...offer.services, ...more] }, { clock, log });
    },
  };
  const events = new EventLog({ node, clock, log });
  const versions = {
    apiVersion: API_VERSION,
    offeredVersion: offeredVersion(context, API_VERSION),
    minApiVersion: MIN_API_VERSION,
    productVersion: PRODUCT_VERSION,
  };
  const router = new Router(versions, { log, routes: engineRoutes(context, events) });
  const audited = auditedApi(router, node, () => users()?.audit);
  const resumed = Promise.withResolvers<void>();
  let isResumed = false;
  let startFailure: string | undefined;
  // Requests wait until the node of a previous run is ready, or its timeout has passed. They are refused if it cannot
  // start, because they would take this machine for one without a swarm, and an init or join could erase its state.
  const handleAfterStart: Router['handle'] = async (request) => {
    await resumed.promise;
    return startFailure === undefined ? audited.handle(request) : jsonResponse(503, { message: startFailure });
  };
  const answers: Pick<Router, 'handle'> = {
    handle: (request) => (isResumed ? audited.handle(request) : handleAfterStart(request)),
  };
  const access = await engineAccess(flags, address, { disk, environment: process.env });
  if (address.kind === 'unix') {
    await disk.makeDirectory(dirname(address.path), 0o755).catch(blameOn(urlName));
  }
  const server: HttpServer = await HttpServer.listen(address, answers, machine?.gateway, {
    ...access,
    hasSessions: true,
  }).catch(blameOn(urlName));
  let userServer: HttpServer | undefined;
  using life = new LinkedController(signal);
  const loops: Promise<void>[] = [];
  try {
    const { listenUsers } = flags;
    if (listenUsers !== undefined) {
      const { serveUsers } = await import('./users.js');
      const serving = { ...deps, node: () => current.node, gateway: machine?.gateway };
      userServer = await serveUsers({ ...flags, listenUsers }, [versions, { context, events, router, users }], serving);
    }
    loops.push(events.run(life.signal), node.followAddressChanges(life.signal));
    if (prunes !== undefined) loops.push(prunes.run(life.signal));
    await Promise.all([
      ...loops,
      startNode().then(() => {
        isResumed = true;
        resumed.resolve();
        log.info({ 'engine.api': url }, 'Engine API is served');
      }),
    ]);
  } catch (error) {
    if (!signal.aborted) startFailure = `swarmd cannot start: ${errorText(error)}`;
    throw error;
  } finally {
    life.abort(canceled('the Engine API'));
    resumed.resolve();
    await Promise.all([server.close(), userServer?.close()]);
    await node.stop();
    await Promise.allSettled(loops);
  }
}

/** Empty before there is a root certificate. */
function rootIssuerOf(bundle: Uint8Array): ReturnType<RouteContext['rootIssuer']> {
  if (bundle.length === 0) return { certIssuerSubject: new Uint8Array(), certIssuerPublicKey: new Uint8Array() };
  const { subject, publicKey } = rootIssuer(bundle);
  return { certIssuerSubject: subject, certIssuerPublicKey: publicKey };
}

/** The id of this engine. It survives restarts and changes of the swarm. */
async function engineId(stateDir: string, { deps }: World): Promise<string> {
  const path = `${stateDir}/${ENGINE_ID_FILE}`;
  if (await deps.disk.exists(path)) return new TextDecoder().decode(await deps.disk.readFile(path)).trim();
  const id = newId(deps.random);
  await deps.disk.writeFileAtomic(path, new TextEncoder().encode(`${id}\n`), 0o600);
  return id;
}
