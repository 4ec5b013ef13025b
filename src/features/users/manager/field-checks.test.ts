import { expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  MountSchema,
  NetworkAttachmentConfigSchema,
  NetworkSchema,
  TaskSpecSchema,
  UserSchema,
} from '../../../api/index.js';
import { ADDRESS_LABEL } from '../../ports/model/index.js';
import { aliasProblem, containerProblem, mountSourceProblem, type Scope } from './field-checks.js';

const networkOf = (stack: string, subnet: string) => {
  const annotations = { name: `${stack}_net`, labels: { 'com.docker.stack.namespace': stack } };
  return create(NetworkSchema, { id: stack, spec: { annotations, ipam: { configs: [{ subnet }] } } });
};

it.each([
  ['keep', undefined],
  ['10.5.0.9', undefined],
  ['10.6.0.9', expect.stringContaining('only for the role admin')],
])('lets the role deploy fix an address only in its own network: %s', (address, problem) => {
  const networks = [networkOf('shop', '10.5.0.0/24'), networkOf('proxy', '10.6.0.0/24')];
  const user = create(UserSchema, { name: 'ci', role: 'deploy', grant: { stacks: ['shop'] } });
  const facts = { get: (_table: string, id: string) => networks.find((network) => network.id === id) };
  const task = create(TaskSpecSchema, {
    runtime: { case: 'container', value: { labels: { [ADDRESS_LABEL]: address } } },
    networks: networks.map(({ id }) => ({ target: id })),
  });
  expect(containerProblem(task, { user, facts } as unknown as Scope)).toEqual(problem);
});

it.each([
  ['shop', true],
  ['blog', false],
  [undefined, false],
])('lets the role deploy mount an anonymous volume by name only if its stack has it: %s', (owner, isAllowed) => {
  const user = create(UserSchema, { name: 'ci', role: 'deploy', grant: { stacks: ['shop'] } });
  const facts = { stackOfVolume: () => owner, all: () => [], users: () => [] };
  const mount = create(MountSchema, { type: Mount_Type.VOLUME, source: 'a'.repeat(64) });
  expect(mountSourceProblem(mount, { user, facts, stack: 'shop' } as unknown as Scope) === undefined).toBe(isAllowed);
});

it.each([
  ['app-web-1', true],
  ['app-db-1', false],
  ['app-web-2', false],
])("lets the role deploy keep the name of a service's former container on a shared network: %s", (alias, isAllowed) => {
  const user = create(UserSchema, { name: 'ci', role: 'deploy', grant: { stacks: ['shop'] } });
  const aliases = ['web', 'db'].map((service) => ({ service, name: `app-${service}-1` }));
  const network = networkOf('proxy', '10.6.0.0/24');
  const facts = { get: () => network, adopted: () => ({ aliases }), named: () => undefined, all: () => [] };
  const scope = { user, facts, stack: 'shop', name: 'shop_web' } as unknown as Scope;
  const attachment = create(NetworkAttachmentConfigSchema, { target: 'proxy', aliases: [alias, 'web'] });
  expect(aliasProblem(attachment, scope) === undefined).toBe(isAllowed);
});
