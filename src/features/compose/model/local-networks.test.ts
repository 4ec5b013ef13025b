import { describe, expect, it } from 'vitest';
import { create, NodeInventorySchema } from '../../../api/index.js';
import { projectsOn } from './found-projects.js';
import { checkExternalBridges, checkOutsideContainers } from './local-networks.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';
import { Remarks } from './remarks.js';

const RECREATE = 'up -d --force-recreate --no-deps';

const containerOf = (project: string, service: string, more = {}) => ({
  name: `${project}-${service}-1`,
  project,
  service,
  directory: `/srv/${project}`,
  composeFiles: [`/srv/${project}/compose.yaml`],
  isRunning: true,
  networks: ['shared'],
  ...more,
});

/** A node with the bridge `shared`, which the project `owner` has created, if there is one. */
function nodeWith(containers: ReturnType<typeof containerOf>[], owner = '', plain: string[] = []) {
  const attached = containers.flatMap(({ name, networks }) => (networks.includes('shared') ? name : []));
  const networks = [{ name: 'shared', driver: 'bridge', project: owner, containers: [...attached, ...plain] }];
  return create(NodeInventorySchema, { hostname: 'w1', containers, networks });
}

describe('an external bridge', () => {
  function refusalOn(node: ReturnType<typeof nodeWith>): string {
    const networks = { default: { name: 'shared', external: true } };
    const project = { name: 'shop', services: { web: { networks: { default: null } } }, networks } as Project;
    const takeoverContainers = node.containers.filter((one) => one.project === 'shop');
    const facts: Partial<DeployTarget> = { inventory: [node], takeoverContainers };
    const remarks = new Remarks();
    checkExternalBridges(project, facts as DeployTarget, remarks);
    return remarks.obstacles.join('\n');
  }

  it('is replaced by letting Compose recreate the containers, with the files that it has read', () => {
    const blog = containerOf('blog', 'web', { composeFiles: ['/srv/blog/live.yaml'] });
    const refusal = refusalOn(nodeWith([containerOf('shop', 'web'), blog]));
    expect(refusal).toContain(`cd /srv/shop && docker compose -p shop -f compose.yaml ${RECREATE} web && `);
    expect(refusal).toContain(`cd /srv/blog && docker compose -p blog -f live.yaml ${RECREATE} web`);
    expect(refusal).toContain('published ports may be closed');
    expect(refusal).not.toContain('network connect');
  });

  it('has sidecars recreated too, leaves other services alone, and starts no stopped one', () => {
    const refusal = refusalOn(
      nodeWith([
        containerOf('shop', 'web'),
        containerOf('shop', 'vpn', { networks: [] }),
        containerOf('shop', 'db', { networks: ['shop_inner'] }),
        containerOf('shop', 'migrate', { isRunning: false }),
      ]),
    );
    expect(refusal).toMatch(/--no-deps web vpn && .* up --no-start --force-recreate --no-deps migrate$/);
  });

  it('names the containers that Compose cannot recreate', () => {
    const node = nodeWith([containerOf('shop', 'run', { isOneOff: true })], '', ['plain']);
    expect(refusalOn(node)).toMatch(/create plain, shop-run-1 again, with --network shared$/);
  });

  it.each([
    ['blog', true],
    ['shop', false],
    ['gone', false],
  ])('that %s has created needs the takeover of that project first: %s', (owner, isAdvised) => {
    const refusal = refusalOn(nodeWith([containerOf('shop', 'web'), containerOf('blog', 'web')], owner));
    expect(refusal.includes('adopt that project first')).toBe(isAdvised);
  });
});

it("has Compose recreate another project's containers after the takeover of their network", () => {
  const node = nodeWith([containerOf('shop', 'web'), containerOf('blog', 'web')], 'shop');
  const project = { name: 'shop', services: {}, networks: { default: { name: 'shared' } } } as Project;
  const remarks = new Remarks();
  for (const found of projectsOn([node]).slice(0, 1)) checkOutsideContainers(project, found, remarks);
  expect(remarks.obstacles.join()).toMatch(/shared blog-web-1; then adopt the project; .* -p blog .* --no-deps web$/);
});
