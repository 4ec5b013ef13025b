import { NAMESPACE_LABEL } from '../../../src/api/index.js';
import { IMAGE, MISTYPED_IMAGE, type Keys } from './project.js';
import { activateLater, scaleBackLater, withoutHarm } from './steps.js';
import type { CarelessUser, Move } from './user.js';

const UPDATE = 'POST /services/:id/update';
const PRUNES = ['POST /containers/prune', 'POST /networks/prune', 'POST /images/prune', 'POST /volumes/prune'];

interface Spec extends Keys {
  readonly Labels: Keys;
  readonly TaskTemplate: Keys & { readonly ContainerSpec: Keys };
}

interface Shown<T> {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: T;
}

/** What the docker command and other clients send. No check of swarmctl stands in their way. */
export const ROUTE_MOVES: readonly Move[] = [
  {
    name: 'scales to 2 and back with docker',
    covers: [UPDATE],
    make(user) {
      scaleBackLater(user);
      return update(user, () => ({ Mode: { Replicated: { Replicas: 2 } } }));
    },
  },
  {
    name: 'mistypes the image with docker',
    covers: [UPDATE],
    turn: 'alone',
    make: (user) =>
      withoutHarm(user, () => {
        user.correctLater('image', () => update(user, (spec) => withImage(spec, IMAGE)));
        return update(user, (spec) => withImage(spec, MISTYPED_IMAGE));
      }),
  },
  {
    name: 'forces an update with start-first with docker',
    covers: [UPDATE],
    make: (user) =>
      update(user, ({ TaskTemplate }) => ({
        UpdateConfig: { Parallelism: 1, Order: 'start-first' },
        TaskTemplate: { ...TaskTemplate, ForceUpdate: user.newNumber() },
      })).then(() => user.redeployLater()),
  },
  {
    name: 'copies the service with docker',
    covers: ['POST /services/create'],
    async make(user) {
      const spec = (await inspect<Spec>(user, 'services', user.service))?.Spec;
      const Labels = { ...spec?.Labels, [NAMESPACE_LABEL]: undefined };
      const body = { ...spec, Name: `hand${user.newNumber()}`, Labels, EndpointSpec: {} };
      user.redeployLater();
      await user.request('POST /services/create', { body });
      await user.linger();
    },
  },
  {
    name: 'removes the service with docker',
    covers: ['DELETE /services/:id'],
    make(user) {
      user.redeployLater();
      return user.request('DELETE /services/:id', { name: user.service });
    },
  },
  {
    name: 'drains the node with docker',
    covers: ['POST /nodes/:id/update'],
    async make(user) {
      const node = await inspect<Keys>(user, 'nodes', user.home);
      activateLater(user, user.home);
      const [query, body] = [`version=${node?.Version.Index}`, { ...node?.Spec, Availability: 'drain' }];
      await user.request('POST /nodes/:id/update', { name: node?.ID ?? '', query, body });
      await user.linger();
    },
  },
  {
    name: 'removes the node in use with docker',
    covers: ['DELETE /nodes/:id'],
    turn: 'first',
    make: (user) => user.request('DELETE /nodes/:id', { name: user.home }),
  },
  {
    name: 'scales to 0, and prunes',
    covers: PRUNES,
    turn: 'first',
    needsEngine: true,
    async make(user) {
      const node = user.home;
      scaleBackLater(user);
      await user.succeed(`service scale --detach ${user.service}=0`);
      await user.stage.until('the server to stop', async () => (await containersOn(user, node)).length === 0);
      const all = `filters=${encodeURIComponent('{"all":["true"]}')}`;
      for (const route of PRUNES) await user.request(route, { node, query: route.includes('volumes') ? all : '' });
    },
  },
  {
    name: 'removes the volume, image and network in use, and creates the volume again',
    covers: ['DELETE /volumes/:name', 'DELETE /images/*', 'DELETE /networks/:id', 'POST /volumes/create'],
    turn: 'first',
    needsEngine: true,
    async make(user) {
      const { home: node, volume } = user;
      await user.request('DELETE /volumes/:name', { node, name: volume, query: 'force=true' });
      await user.request('DELETE /images/*', { node, name: IMAGE });
      await user.request('DELETE /networks/:id', { name: `${user.project.stack}_default` });
      await user.request('POST /volumes/create', { node, body: { Name: volume } });
    },
  },
  onContainer('kills the container', 'POST /containers/:id/kill'),
  onContainer('restarts the container', 'POST /containers/*', '/restart', 'POST /containers/:id/restart'),
  onContainer(
    'removes the container with its volumes',
    'DELETE /containers/*',
    '?force=true&v=true',
    'DELETE /containers/:id',
  ),
];

function onContainer(name: string, route: string, rest = '', ...guardedRoutes: readonly string[]): Move {
  return {
    name,
    covers: [route, ...guardedRoutes],
    turn: 'first',
    needsEngine: true,
    async make(user) {
      const node = user.home;
      const [container] = await containersOn(user, node);
      await user.request(route, { node, name: `${container?.Id}${rest}` });
      await user.linger();
    },
  };
}

async function containersOn(user: CarelessUser, node: string): Promise<readonly { readonly Id: string }[]> {
  return JSON.parse((await user.request('GET /containers/json', { node })).text) as readonly { readonly Id: string }[];
}

/** Undefined if an earlier move has removed it. */
async function inspect<T>(user: CarelessUser, kind: string, name: string): Promise<Shown<T> | undefined> {
  const { status, text } = await user.request(`GET /${kind}/:id`, { name });
  return status === 200 ? (JSON.parse(text) as Shown<T>) : undefined;
}

async function update(user: CarelessUser, change: (spec: Spec) => Keys): Promise<void> {
  const shown = await inspect<Spec>(user, 'services', user.service);
  if (shown === undefined) return;
  const body = { ...shown.Spec, ...change(shown.Spec) };
  await user.request(UPDATE, { name: user.service, query: `version=${shown.Version.Index}`, body });
  await user.linger();
}

function withImage({ TaskTemplate }: Spec, Image: string): Keys {
  return { TaskTemplate: { ...TaskTemplate, ContainerSpec: { ...TaskTemplate.ContainerSpec, Image } } };
}
