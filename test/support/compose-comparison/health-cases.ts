import { IDLE, inside, type Case } from './case.js';

export const HEALTH_CASES: Readonly<Record<string, Case>> = {
  'a first start that takes longer than its health check allows': {
    services: {
      tardy: {
        command: ['sh', '-c', `echo run >>/runs/log; sleep 5; ${IDLE[2]}`],
        volumes: ['runs:/runs'],
        healthcheck: { test: 'test -e /www/index.html', interval: '1s', retries: 1 },
      },
    },
    top: { volumes: { runs: {} } },
    observations: [inside('cat /www/index.html /runs/log | xargs', 'ok run')],
  },
  'a dependency that is healthy only after the service that waits for its start': {
    services: {
      waited: { healthcheck: { test: 'wget -qO- http://waiting/', interval: '60s' } },
      waiting: { depends_on: ['waited'] },
    },
    observations: [inside('wget -qO- http://waiting/', 'ok')],
  },
};
