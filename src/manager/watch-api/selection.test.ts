import { create, type MessageInitShape } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { arbitraryMessage } from '../../api/arbitrary-message.test-helper.js';
import {
  NodeRole,
  NodeSpec_Membership,
  ResourceSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
  WatchActionKind,
  WatchRequestSchema,
  type SelectBySchema,
  type WatchRequest,
} from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { sampleObject } from '../../store/objects.test-helper.js';
import { TABLE_NAMES, type TableName } from '../../store/index.js';
import { selectionOf } from './selection.js';

type Filter = Exclude<MessageInitShape<typeof SelectBySchema>['By'], undefined>;

const { WATCH_ACTION_CREATE: CREATE, WATCH_ACTION_UPDATE: UPDATE, WATCH_ACTION_REMOVE: REMOVE } = WatchActionKind;

function entries(kind: string, filters: readonly Filter[] = [], action = 7): WatchRequest['entries'] {
  const request = { entries: [{ kind, action, filters: filters.map((By) => ({ By })) }] };
  return create(WatchRequestSchema, request).entries;
}

const matches = (table: TableName, filters: readonly Filter[], tag = 'a') =>
  selectionOf(entries(table, filters)).matches({
    action: CREATE,
    table,
    object: sampleObject[table](`id-${tag}`, tag),
  });

function refusal(run: () => unknown): unknown {
  try {
    run();
    return undefined;
  } catch (error) {
    return isSwarmError(error) ? [error.code, error.message] : error;
  }
}

describe('kinds', () => {
  it('include all tables', () => {
    for (const table of TABLE_NAMES) {
      expect(matches(table, [])).toBe(true);
      const other = TABLE_NAMES.find((name) => name !== table)!;
      expect(
        selectionOf(entries(table)).matches({ action: CREATE, table: other, object: sampleObject[other]('x', 'a') }),
      ).toBe(false);
    }
  });

  it('that are not tables select resources of that kind', () => {
    const selection = selectionOf(entries('kind-a'));
    expect(selection.tables).toEqual(['resource']);
    expect(selection.matches({ action: CREATE, table: 'resource', object: sampleObject.resource('x', 'a') })).toBe(
      true,
    );
    expect(selection.matches({ action: CREATE, table: 'resource', object: sampleObject.resource('x', 'b') })).toBe(
      false,
    );
  });

  it('must be named', () => {
    expect(refusal(() => selectionOf(entries('')))).toEqual([Code.INVALID_ARGUMENT, 'no kind of object specified']);
  });

  it('are combined: an object of any entry is watched', () => {
    const request = create(WatchRequestSchema, {
      entries: [
        { kind: 'node', action: CREATE },
        { kind: 'task', action: REMOVE, filters: [{ By: { case: 'id', value: 'x' } }] },
        { kind: 'task', action: UPDATE },
      ],
    });
    const selection = selectionOf(request.entries);
    const { tables } = selection;
    const has = (change: Parameters<typeof selection.matches>[0]) => selection.matches(change);
    expect(tables).toEqual(['node', 'task']);
    const task = (id: string) => sampleObject.task(id, 'a');
    expect(has({ action: CREATE, table: 'node', object: sampleObject.node('n', 'a') })).toBe(true);
    expect(has({ action: REMOVE, table: 'task', object: task('x') })).toBe(true);
    expect(has({ action: REMOVE, table: 'task', object: task('y') })).toBe(false);
    expect(has({ action: UPDATE, table: 'task', object: task('y') })).toBe(true);
    expect(selectionOf([]).matches({ action: CREATE, table: 'task', object: task('x') })).toBe(false);
  });

  it('are limited in number', () => {
    const many = Array.from({ length: 257 }, () => ({ kind: 'node', action: CREATE }));
    const request = create(WatchRequestSchema, { entries: many });
    expect(refusal(() => selectionOf(request.entries))).toEqual([
      Code.INVALID_ARGUMENT,
      'entries: at most 256 are allowed, not 257',
    ]);
  });
});

describe('actions', () => {
  it('are a mask', () => {
    const object = sampleObject.node('n', 'a');
    const seen = (mask: number) =>
      [CREATE, UPDATE, REMOVE].filter((action) =>
        selectionOf(entries('node', [], mask)).matches({ action, table: 'node', object }),
      );
    expect([1, 2, 3, 4, 5, 6, 7, 15].map(seen)).toEqual([[1], [2], [1, 2], [4], [1, 4], [2, 4], [1, 2, 4], [1, 2, 4]]);
  });

  it.each([0, 8, -8])('must be one that exists: %d', (action) => {
    expect(refusal(() => selectionOf(entries('node', [], action)))).toEqual([
      Code.INVALID_ARGUMENT,
      'unrecognized action',
    ]);
  });
});

describe('filters', () => {
  it.each(TABLE_NAMES)('by id, name and index work for every table: %s', (table) => {
    const name = 'Name-a';
    const has = (filter: Filter) => [matches(table, [filter], 'a'), matches(table, [filter], 'b')];
    expect(has({ case: 'id', value: 'id-a' })).toEqual([true, false]);
    expect(has({ case: 'idPrefix', value: 'id-' })).toEqual([true, true]);
    expect(has({ case: 'idPrefix', value: 'id-b' })).toEqual([false, true]);
    expect(has({ case: 'name', value: name })).toEqual([true, false]);
    expect(has({ case: 'name', value: name.toLowerCase() })).toEqual([false, false]);
    expect(has({ case: 'namePrefix', value: 'Name-' })).toEqual([true, true]);
    expect(has({ case: 'namePrefix', value: 'Name-b' })).toEqual([false, true]);
    expect(has({ case: 'custom', value: { index: 'zone', value: 'rack-a' } as never })).toEqual([true, false]);
    expect(has({ case: 'custom', value: { index: 'row', value: 'rack-a' } as never })).toEqual([false, false]);
    expect(has({ case: 'customPrefix', value: { index: 'zone', value: 'rack-' } as never })).toEqual([true, true]);
  });

  it.each<[TableName, Filter, boolean, boolean]>([
    ['node', { case: 'role', value: NodeRole.MANAGER }, true, false],
    ['node', { case: 'membership', value: NodeSpec_Membership.PENDING }, false, true],
    ['task', { case: 'serviceId', value: 'service-a' }, true, false],
    ['task', { case: 'nodeId', value: 'node-b' }, false, true],
    ['task', { case: 'slot', value: { serviceId: 'service-a', slot: 1n } as never }, true, false],
    ['task', { case: 'slot', value: { serviceId: 'service-a', slot: 2n } as never }, false, false],
    ['task', { case: 'desiredState', value: TaskState.SHUTDOWN }, false, true],
    ['task', { case: 'referencedNetworkId', value: 'network-a' }, true, false],
    ['task', { case: 'referencedSecretId', value: 'secret-a' }, true, false],
    ['service', { case: 'referencedConfigId', value: 'config-a' }, true, false],
    ['service', { case: 'referencedNetworkId', value: 'network-b' }, false, true],
    ['resource', { case: 'kind', value: 'kind-b' }, false, true],
  ])('for a single table select its objects: %s by %o', (table, filter, a, b) => {
    expect([matches(table, [filter], 'a'), matches(table, [filter], 'b')]).toEqual([a, b]);
  });

  it('find a service by its deprecated list of networks', () => {
    const object = create(ServiceSchema, { spec: { networks: [{ target: 'net' }] } });
    const selection = selectionOf(entries('service', [{ case: 'referencedNetworkId', value: 'net' }]));
    expect(selection.matches({ action: CREATE, table: 'service', object })).toBe(true);
  });

  it('find tasks of a service by the name that users see', () => {
    const object = create(TaskSchema, { id: 't1', slot: 2n, serviceAnnotations: { name: 'web' } });
    const selection = selectionOf(entries('task', [{ case: 'name', value: 'web.2.t1' }]));
    expect(selection.matches({ action: CREATE, table: 'task', object })).toBe(true);
  });

  it('are combined: an object must pass all', () => {
    expect(
      matches('task', [
        { case: 'idPrefix', value: 'id' },
        { case: 'nodeId', value: 'node-a' },
      ]),
    ).toBe(true);
    expect(
      matches('task', [
        { case: 'idPrefix', value: 'id' },
        { case: 'nodeId', value: 'node-b' },
      ]),
    ).toBe(false);
  });

  it.each<[TableName, Filter]>([
    ['node', { case: 'serviceId', value: 'x' }],
    ['service', { case: 'role', value: NodeRole.MANAGER }],
    ['network', { case: 'referencedNetworkId', value: 'x' }],
    ['task', { case: 'kind', value: 'x' }],
    ['secret', { case: 'desiredState', value: TaskState.NEW }],
  ])('that a table lacks are refused: %s by %o', (table, filter) => {
    expect(refusal(() => selectionOf(entries(table, [filter])))).toEqual([
      Code.INVALID_ARGUMENT,
      expect.stringMatching(/^filter [a-z_]+: not for objects of kind [a-z]+; those are selected by id, id_prefix, /),
    ]);
  });

  it('that say nothing are refused', () => {
    const request = create(WatchRequestSchema, { entries: [{ kind: 'node', action: CREATE, filters: [{}] }] });
    expect(refusal(() => selectionOf(request.entries))).toEqual([
      Code.INVALID_ARGUMENT,
      'filter: must say what to select by',
    ]);
  });

  it.each<[Filter, Filter]>([
    [
      { case: 'id', value: 'a' },
      { case: 'idPrefix', value: 'a' },
    ],
    [
      { case: 'name', value: 'a' },
      { case: 'name', value: 'a' },
    ],
    [
      { case: 'custom', value: { index: 'a' } as never },
      { case: 'customPrefix', value: { index: 'a' } as never },
    ],
    [
      { case: 'serviceId', value: 'a' },
      { case: 'slot', value: { serviceId: 'a' } as never },
    ],
    [
      { case: 'nodeId', value: 'a' },
      { case: 'nodeId', value: 'b' },
    ],
    [
      { case: 'desiredState', value: TaskState.NEW },
      { case: 'desiredState', value: TaskState.NEW },
    ],
  ])('of the same sort are refused: %o and %o', (first, second) => {
    expect(refusal(() => selectionOf(entries('task', [first, second])))).toEqual([
      Code.INVALID_ARGUMENT,
      'conflicting filters specified',
    ]);
  });

  it('of objects without a spec select nothing and do no harm', () => {
    const has = (
      table: TableName,
      object: Parameters<ReturnType<typeof selectionOf>['matches']>[0]['object'],
      filter: Filter,
    ) => selectionOf(entries(table, [filter])).matches({ action: CREATE, table, object });
    expect(has('service', create(ServiceSchema), { case: 'name', value: 'x' })).toBe(false);
    expect(has('service', create(ServiceSchema), { case: 'referencedSecretId', value: 'x' })).toBe(false);
    expect(has('resource', create(ResourceSchema), { case: 'custom', value: { index: 'x' } as never })).toBe(false);
  });
});

it('answers any request with a selection or with InvalidArgument', () => {
  fc.assert(
    fc.property(arbitraryMessage(WatchRequestSchema, ['node', 'task', 'a', 'id-a']), (request) => {
      const { entries: given } = create(WatchRequestSchema, request);
      const refused = refusal(() => {
        const selection = selectionOf(given);
        for (const table of TABLE_NAMES) {
          selection.matches({ action: UPDATE, table, object: sampleObject[table]('id-a', 'a') });
        }
      });
      expect(refused === undefined || (refused as unknown[])[0] === Code.INVALID_ARGUMENT).toBe(true);
    }),
    { numRuns: 500 },
  );
});
