import { expect, test } from 'vitest';

import { Operator } from '../../../api/index.js';
import { canceled, Code, SwarmError } from '../../../base/index.js';
import { bindService } from '../../../rpc/index.js';
import { TestWorld } from '../world.test-helper.js';

test('the dashboard is served until Ctrl-C, and Enter prints another link', async () => {
  const world = new TestWorld();
  let links = 0;
  let isClosed = false;
  const opened: unknown[] = [];
  world.web.openDashboard = async (port, _manager, socket) => {
    opened.push(port, socket);
    return {
      port: 9325,
      newLink: ({ role }) => `/#code=${role}${++links}`,
      [Symbol.asyncDispose]: async () => void (isClosed = true),
    };
  };
  world.terminal.isInputTyped = true;
  world.terminal.readHidden = async () => {
    if (links === 2) {
      world.interrupt.abort(canceled('swarmctl'));
      throw new Error('interrupted');
    }
    return '';
  };
  const { out, code } = await world.run('dashboard --port 9325 -s /run/a.sock');
  expect(out).toContain('http://127.0.0.1:9325/#code=admin1\n');
  expect(out).toContain('http://127.0.0.1:9325/#code=admin2\n');
  expect({ code, isClosed, opened }).toEqual({ code: 0, isClosed: true, opened: [9325, '/run/a.sock'] });
});

test('the dashboard does not start if no manager listens or the port is invalid', async () => {
  const world = new TestWorld();
  expect(await world.run('dashboard --port 0')).toMatchObject({ code: 2, err: expect.stringContaining('--port') });
  const examine = async (): Promise<never> => {
    throw new SwarmError(Code.UNAVAILABLE, 'gone');
  };
  world.extraServices = [bindService(Operator, { examine })];
  world.socketProblem = { cause: 'no such file', isDenied: false };
  expect(await world.run('dashboard')).toMatchObject({ code: 1, err: expect.stringContaining('no manager listens') });
});

test('a dashboard link is created for a user, a role and a duration', async () => {
  const world = new TestWorld();
  const asked: unknown[] = [];
  const createDashboardLink = async ({
    name,
    operate,
    session,
  }: {
    name: string;
    operate: boolean;
    session?: unknown;
  }) => {
    asked.push(name, operate, session);
    return { url: 'https://m1:9325/#code=x' };
  };
  world.extraServices = [bindService(Operator, { createDashboardLink })];
  expect(await world.run('dashboard link ann --role operate --for 2h')).toMatchObject({
    code: 0,
    out: 'https://m1:9325/#code=x\n',
  });
  expect(asked).toEqual(['ann', true, expect.objectContaining({ seconds: 7_200n })]);
  expect(await world.run('dashboard link ann --role root')).toMatchObject({ code: 2 });
});
