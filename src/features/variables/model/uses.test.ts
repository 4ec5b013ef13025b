import { describe, expect, it } from 'vitest';

import {
  create,
  ServiceSchema,
  UpdateStatus_UpdateState,
  VariableState,
  VariableUseSchema,
  VariableUsesSchema,
} from '../../../api/index.js';
import { judgeSetting } from './set-checks.js';
import { fingerprintOf, stateOf } from './uses.js';
import { variableOf } from './variables.js';

const use = (file: string, name: string, ...services: string[]) => create(VariableUseSchema, { file, name, services });

describe('whether a variable is deployed', () => {
  const PASSWORD = variableOf('.env', 'PASSWORD', 'a{{b');
  const WANTED = [new Map([['PASSWORD', 'a{{b']]), new Map([['URL', 'db://a{{b']])];
  const SPECS = { db: ['PASSWORD=a{{"{{"}}b'], web: ['URL=db://a{{"{{"}}b'] };

  function state({
    variable = PASSWORD,
    specs = SPECS as Record<string, string[]>,
    wanted = WANTED,
    update = UpdateStatus_UpdateState.COMPLETED,
    isChangedSince = false,
    isUncertain = false,
  }): string {
    const uses = [{ ...use('.env', 'PASSWORD', 'db', 'web'), ...fingerprintOf(PASSWORD, wanted), isUncertain }];
    const serviceOf = (name: string) =>
      specs[name] &&
      create(ServiceSchema, {
        spec: { task: { runtime: { case: 'container', value: { env: specs[name] } } } },
        updateStatus: { state: update },
      });
    return VariableState[stateOf(variable, { uses: [...uses, use('app.env', '', 'web')], serviceOf, isChangedSince })];
  }

  const inSecret = { wanted: [new Map(), new Map()], specs: { db: [], web: [] } };

  it.each<[string, Parameters<typeof state>[0], string]>([
    ['all services have it', {}, 'DEPLOYED'],
    ['a rollback has left it', { isChangedSince: true }, 'DEPLOYED'],
    ['it is in a secret', inSecret, 'DEPLOYED'],
    ['it was changed since', { variable: { ...PASSWORD, value: 'a' } }, 'NOT_DEPLOYED'],
    ['it is in a secret, and was changed', { ...inSecret, variable: { ...PASSWORD, value: 'c' } }, 'NOT_DEPLOYED'],
    ['one service has another value', { specs: { ...SPECS, web: ['URL=db://old'] } }, 'NOT_DEPLOYED'],
    ['the services are gone', { specs: {} }, 'NOT_DEPLOYED'],
    ['it is new in an env file', { variable: variableOf('app.env', 'NEW', '1') }, 'NOT_DEPLOYED'],
    ['the update is paused', { update: UpdateStatus_UpdateState.PAUSED }, 'UPDATING'],
    ['nothing reads it', { variable: variableOf('.env', 'PASWORD', '1') }, 'UNUSED'],
    ['its secret may have been rolled back', { ...inSecret, isChangedSince: true }, 'UNKNOWN'],
    ['a service has rolled back', { ...inSecret, update: UpdateStatus_UpdateState.ROLLBACK_COMPLETED }, 'UNKNOWN'],
    ['the deployment was not sure', { isUncertain: true }, 'UNKNOWN'],
  ])('if %s', (_, change, expected) => {
    expect(state(change)).toBe(expected);
  });
});

describe('setting a variable', () => {
  const uses = create(VariableUsesSchema, {
    uses: [
      use('app.env', '', 'web'),
      use('app.env', 'SMTP_KEY', 'web'),
      use('app.env', 'MODE'),
      use('app.env', 'BOTH', 'web'),
      ...['MODE', 'BOTH', 'PASSWORD'].map((name) => use('.env', name, 'web')),
    ],
  });
  const stored = [variableOf('.env', 'PASSWORD', 'sesame'), variableOf('app.env', 'URL', 'db://sesame')];

  it.each([
    ['.env', 'SMTP_KEY', /^refused: .*stack env set shop --for app.env SMTP_KEY=VALUE$/],
    ['.env', 'SMPT_KEY', /^the last deployment did not read SMPT_KEY/],
    ['ap.env', 'NEW', /^the last deployment did not read NEW/],
    ['app.env', 'MODE', /^the services get MODE from .env, not from app.env: .*stack env set shop MODE=VALUE$/],
    ['.env', 'BOTH', /^app.env has its own BOTH/],
    ['.env', 'PASSWORD', /^the earlier value of PASSWORD is still part of URL for app.env$/],
    ['.env', 'MODE', /^$/],
    ['app.env', 'NEW', /^$/],
  ])('for %s, %s', (file, name, said) => {
    const setting = { stack: 'shop', variables: [variableOf(file, name, 'new')], isFileGiven: file !== '.env' };
    const { obstacles, warnings } = judgeSetting(setting, { variables: stored, files: [], uses });
    expect([...obstacles.map((text) => `refused: ${text}`), ...warnings].join()).toMatch(said);
  });
});
