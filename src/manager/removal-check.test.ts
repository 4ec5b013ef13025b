import { beforeEach, describe, expect, it } from 'vitest';

import { INITIAL_STATUS, type GroupStatus } from '../consensus/group/index.js';
import { TestWorld, simIdentity, type TestMember } from '../consensus/transport/world.test-helper.js';
import { RemovalCheck } from './removal-check.js';

let world: TestWorld;
/** A manager that was added while member 1 was away. */
let newcomer: TestMember;
let status: GroupStatus;
let outcome: unknown;

beforeEach(() => {
  world = new TestWorld();
  newcomer = world.member(5n);
  status = { ...INITIAL_STATUS, memberId: 1n, hasLostQuorum: true };
  outcome = undefined;
});

function check(): void {
  const deps = {
    network: world.network.host('10.0.0.1'),
    identity: simIdentity('node-1'),
    clock: world.clock,
    group: { status: () => status, subscribe: () => ({ [Symbol.dispose]: () => undefined }) },
    managers: () => ['10.0.0.4:2377', newcomer.addr],
  };
  void new RemovalCheck(deps).run(new AbortController().signal).catch((error: unknown) => (outcome = error));
}

describe('a manager without a leader', () => {
  it.each(['ours', 'stock'] as const)(
    'ends when a manager that only its agent knows says that it was removed (%s)',
    async (program) => {
      newcomer.receiver.removed.add(1n);
      await newcomer.listen(newcomer.services(program));
      check();
      await world.until(() => outcome !== undefined);
      expect(outcome).toMatchObject({ details: { kind: 'removed' } });
    },
  );

  it('continues when nobody says so, and passes nothing on to the Raft core', async () => {
    await newcomer.listen();
    check();
    await world.clock.advance(30_000);
    expect(outcome).toBeUndefined();
    expect(newcomer.receiver.received).toEqual([]);
  });
});

it('asks nobody while there is a leader', async () => {
  status = { ...status, hasLostQuorum: false };
  newcomer.receiver.removed.add(1n);
  await newcomer.listen();
  check();
  await world.clock.advance(30_000);
  expect(outcome).toBeUndefined();
});
