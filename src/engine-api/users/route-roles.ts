import type { UserRole } from '../../api/index.js';

/** The lowest role for each route. One that is missing here counts as `admin`. */
export const ROUTE_ROLES: Readonly<Record<UserRole, readonly string[]>> = {
  view: [
    'GET /_ping', 'HEAD /_ping', 'GET /version', 'GET /info', 'GET /events',
    'GET /nodes', 'GET /nodes/:id', 'GET /services', 'GET /services/:id', 'GET /services/:id/logs',
    'GET /tasks', 'GET /tasks/:id', 'GET /tasks/:id/logs', 'GET /secrets', 'GET /secrets/:id', 'GET /configs', 'GET /configs/:id',
    'GET /networks', 'GET /networks/', 'GET /networks/:id', 'GET /volumes', 'GET /volumes/:name',
    // `docker inspect` begins here, and needs the 404. The container of a task opens only as for exec.
    'GET /containers/:id/json',
  ],
  deploy: [
    'POST /services/create', 'POST /services/:id/update', 'DELETE /services/:id',
    'POST /secrets/create', 'POST /secrets/:id/update', 'DELETE /secrets/:id',
    'POST /configs/create', 'POST /configs/:id/update', 'DELETE /configs/:id',
    'POST /networks/create', 'DELETE /networks/:id', 'GET /distribution/*',
    'POST /containers/:id/exec', 'POST /containers/:id/attach', 'POST /containers/:id/kill', 'POST /containers/:id/resize', 'POST /containers/:id/wait',
    'HEAD /containers/:id/archive', 'GET /containers/:id/archive', 'PUT /containers/:id/archive',
    'POST /exec/:id/start', 'POST /exec/:id/resize', 'GET /exec/:id/json',
  ],
  admin: [
    'GET /swarm', 'GET /swarm/unlockkey', 'POST /swarm/init', 'POST /swarm/join', 'POST /swarm/leave', 'POST /swarm/update', 'POST /swarm/unlock',
    'POST /nodes/:id/update', 'DELETE /nodes/:id',
    'POST /networks/prune', 'POST /networks/:id/connect', 'POST /networks/:id/disconnect',
    'POST /volumes/create', 'POST /volumes/prune', 'PUT /volumes/:name', 'DELETE /volumes/:name',
    'GET /containers/json', 'POST /containers/create',
    'GET /containers/*', 'HEAD /containers/*', 'POST /containers/*', 'PUT /containers/*', 'DELETE /containers/*',
    'GET /images/*', 'POST /images/*', 'DELETE /images/*', 'GET /exec/*', 'POST /exec/*',
    'GET /plugins', 'GET /plugins/*', 'POST /plugins/*', 'DELETE /plugins/*',
    'GET /system/df', 'POST /build', 'POST /build/*', 'POST /commit', 'POST /session', 'POST /grpc', 'POST /auth',
  ],
};

/** In all other routes, the roles view and deploy have no way to the engine of this machine. */
export const WITH_MACHINE: readonly string[] = ['GET /_ping', 'HEAD /_ping', 'GET /version', 'GET /info', 'GET /distribution/*'];

export function roleOfRoute(name: string): UserRole {
  return (['view', 'deploy'] as const).find((role) => ROUTE_ROLES[role].includes(name)) ?? 'admin';
}
