import { randomInt, type Random } from '../../../src/base/index.js';

/** Printed commands are recognised by names that have a digit. */
export const STACK = 'shop0';
export const PREVIEW = 'pr7';

/** The health check of every member passes only while it has joined its group. This is its interval times its retries. */
export const UNHEALTHY_MS = 30_000;
const HEALTH_CHECK = { test: ['CMD', 'joined'], interval: '10s', retries: 3 };

/**
 * How a version fails: it never becomes healthy, it exits soon after its start, no node can pull it, or it crashes some
 * seconds after it has become healthy.
 */
export const FLAWS = ['hangs', 'exits', 'missing', 'crashes'] as const;
export type Flaw = (typeof FLAWS)[number];

export interface GroupShape {
  /** The value of the label, and the start of the names of its services. */
  readonly name: string;
  readonly primary: 'elected' | 'fixed';
  readonly size: number;
  /** A service for each member, or one service with a replica for each. */
  readonly layout: 'services' | 'replicas';
  /** Whether a failed update rolls itself back. */
  readonly rollsBack: boolean;
}

export interface Shape {
  readonly groups: readonly GroupShape[];
  readonly nodes: number;
  readonly hasPreview: boolean;
}

export function randomShape(random: Random): Shape {
  const isOneIn = (count: number): boolean => randomInt(random, count) === 0;
  const size = isOneIn(5) ? 5 : 3;
  const group = (primary: GroupShape['primary']): GroupShape => ({
    name: primary === 'elected' ? 'db' : 'kv',
    primary,
    size,
    layout: isOneIn(3) ? 'replicas' : 'services',
    rollsBack: isOneIn(6),
  });
  const hasBoth = size === 3 && isOneIn(5);
  const groups = hasBoth ? [group('elected'), group('fixed')] : [group(isOneIn(3) ? 'fixed' : 'elected')];
  return { groups, nodes: size === 5 ? 5 : 3 + randomInt(random, 3), hasPreview: isOneIn(5) };
}

/** The names of a group's services in the Compose file. */
export function servicesOf({ name, size, layout }: GroupShape): readonly string[] {
  return layout === 'replicas' ? [name] : numbersTo(size).map((number) => `${name}${number}`);
}

/** As the swarm names them, such as `shop0_db1` or `shop0_db.1`. A fixed primary is the first. */
export function membersOf({ name, size, layout }: GroupShape): readonly string[] {
  return numbersTo(size).map((number) => `${STACK}_${name}${layout === 'replicas' ? '.' : ''}${number}`);
}

/** In the order of the members. No such name contains that of a member. */
export function volumesOf(group: GroupShape): readonly string[] {
  return numbersTo(group.size).map((number) => `${STACK}_${volumeKey(group)}${number}`);
}

/** The swarm recognises Patroni by the name of its image. */
export function imageOf({ primary }: GroupShape, version: number, flaw?: Flaw): string {
  return `${primary === 'elected' ? 'patroni' : 'store'}:${version}${flaw === undefined ? '' : `-${flaw}`}`;
}

export function flawOf(image: string): Flaw | undefined {
  return FLAWS.find((flaw) => image.endsWith(flaw));
}

/** What `docker compose config` prints. */
export function stackFile(groups: readonly GroupShape[], imageFor: (group: GroupShape, service: string) => string) {
  const members = groups.flatMap((group) =>
    servicesOf(group).map((service, at) => {
      const isOnly = group.layout === 'replicas';
      const key = `${volumeKey(group)}${isOnly ? '' : at + 1}`;
      const keys = {
        image: imageFor(group, service),
        restart: 'always',
        healthcheck: HEALTH_CHECK,
        volumes: [{ type: 'volume', source: key, target: '/data' }],
        deploy: {
          replicas: isOnly ? group.size : 1,
          labels: { 'com.swarmkit.member-of': group.name },
          ...(group.rollsBack && { update_config: { failure_action: 'rollback' } }),
        },
      };
      return { service, keys, key, name: `${STACK}_${key}${isOnly ? '{{.Task.Slot}}' : ''}` };
    }),
  );
  return {
    services: Object.fromEntries(members.map(({ service, keys }) => [service, keys])),
    volumes: Object.fromEntries(members.map(({ key, name }) => [key, { name }])),
  };
}

function volumeKey({ primary }: GroupShape): string {
  return primary === 'elected' ? 'pg' : 'keys';
}

function numbersTo(count: number): readonly number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}
