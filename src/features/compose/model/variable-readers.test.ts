import { expect, it } from 'vitest';
import { variableReaders } from './variable-readers.js';

it('finds who reads each variable, in every way that Compose has', () => {
  const written = {
    services: {
      web: {
        image: '${TAG:-$FALLBACK}',
        command: 'echo $$SHELL',
        environment: ['BARE', 'MODE=live'],
        secrets: ['key'],
      },
      db: { environment: { PASSWORD: '${PASSWORD}', PASSED: null } },
    },
    secrets: { key: { environment: 'KEY' }, npm: { environment: 'NPM_TOKEN' } },
    volumes: { pg: { name: '${VOLUME}' } },
  };
  const app = { file: 'app.env', text: 'URL=db://${PASSWORD}\nMODE=test\nLEVEL=1\nPORT\n' };
  const readers = variableReaders({
    written,
    interpolating: ['URL=${INDIRECT}'],
    envFiles: { web: [app, { file: 'local.env', text: '' }] },
    buildArguments: { web: ['ARGUMENT'] },
    stored: [
      { file: 'local.env', name: 'LEVEL' },
      { file: '.env', name: 'COMPOSE_PROFILES' },
      { file: '.env', name: 'MISSPELLED' },
    ],
  });
  expect(Object.fromEntries(readers.map(({ file, name, services }) => [`${file} ${name}`, services]))).toEqual({
    ...Object.fromEntries(
      ['TAG', 'FALLBACK', 'BARE', 'KEY', 'ARGUMENT', 'PORT'].map((name) => [`.env ${name}`, ['web']]),
    ),
    ...Object.fromEntries(
      ['NPM_TOKEN', 'VOLUME', 'INDIRECT', 'COMPOSE_PROFILES'].map((name) => [`.env ${name}`, ['']]),
    ),
    '.env PASSWORD': ['db', 'web'],
    '.env PASSED': ['db'],
    'app.env ': ['web'],
    'app.env URL': ['web'],
    'app.env MODE': [],
    'app.env LEVEL': [],
    'local.env ': ['web'],
    'local.env LEVEL': ['web'],
  });
});
