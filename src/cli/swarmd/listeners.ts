import { create, ManagerListenersSchema, type ManagerListeners } from '../../api/index.js';
import { isUnspecifiedHost, joinHostPort, splitHostPort } from '../../base/index.js';
import type { DaemonFlags } from './flags.js';

export function listenersOf(flags: DaemonFlags): ManagerListeners {
  return create(ManagerListenersSchema, {
    users: flags.listenUsers ?? '',
    usersNames: [...(flags.usersName ?? [])],
    metrics: flags.listenMetrics ?? '',
    dashboard: flags.listenDashboard ?? '',
    dashboardOrigins: [...(flags.dashboardOrigin ?? [])],
  });
}

/**
 * The flags with which one new manager serves what the old ones did.
 * @param ownHost takes the place of an address that only an old machine had.
 */
export function flagsToServe(all: readonly ManagerListeners[], ownHost: string): readonly string[] {
  const listen = (kind: 'users' | 'metrics' | 'dashboard'): readonly string[] => {
    const address = all.map((one) => one[kind]).find(Boolean);
    if (address === undefined) return [];
    const { host, port } = splitHostPort(address);
    const isEverywhere = host === '' || isUnspecifiedHost(host) || /^(127\.|::1$|localhost$)/.test(host);
    return [`--listen-${kind}`, isEverywhere ? address : joinHostPort(ownHost, port)];
  };
  const each = (flag: string, values: readonly string[]) => [...new Set(values)].flatMap((value) => [flag, value]);
  const names = all.flatMap((one) => one.usersNames);
  const origins = all.flatMap((one) => one.dashboardOrigins);
  return [
    ...listen('users'),
    ...each('--users-name', names),
    ...listen('metrics'),
    ...listen('dashboard'),
    ...each('--dashboard-origin', origins),
  ];
}
