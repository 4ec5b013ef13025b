import { inside, type Case } from './case.js';

export const NAME_CASES: Readonly<Record<string, Case>> = {
  'a service and a network with a dot in their names': {
    services: {
      visitor: { depends_on: ['app.test'], networks: ['inner.net'] },
      'app.test': { build: { context: 'dotted', network: 'none' }, networks: ['inner.net'] },
    },
    top: { networks: { 'inner.net': {} } },
    files: { 'dotted/Dockerfile': 'FROM busybox\nENV DOTTED=1\n' },
    observations: [inside('wget -qO- http://app.test./', 'ok')],
  },
  'a secret from the variables of an included project': {
    services: { includer: { secrets: ['included'] } },
    top: { include: ['part/compose.yaml'] },
    files: {
      'part/compose.yaml': 'secrets: { included: { environment: OF_PART } }',
      'part/.env': "OF_PART='a$$b'\n",
    },
    observations: [inside('cat /run/secrets/included', 'a$$b')],
  },
};
