import { waitFor } from '../lab/wait.js';
import { WAIT_LIMIT } from './cluster.js';
import type { Scenario } from './scenario.js';
import { replaceTasks, rollingUpdate } from './steps.js';

/** What operators do to a service. */
export const SERVICE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'update',
    title: 'a rolling update (stop first) and its rollback (start first) lose no request',
    async run(traffic) {
      const fromMs = Date.now();
      await rollingUpdate(traffic);
      await replaceTasks(traffic, 'service rollback --detach web');
      return { fromMs };
    },
  },
  {
    name: 'scale',
    title: 'scaling down to one task and up again loses no request',
    async run(traffic) {
      const fromMs = Date.now();
      await traffic.scale(1);
      await traffic.scale(3);
      return { fromMs };
    },
  },
  {
    name: 'drain',
    title: 'draining a host loses no request, not even at its own port',
    async run(traffic) {
      const [manager, drained, other] = traffic.hosts;
      const fromMs = Date.now();
      await traffic.docker(`node update --availability drain ${drained.name}`);
      await waitFor('the drained host to be empty', async () => (await drained.containers()).size === 0, WAIT_LIMIT);
      await traffic.settle([manager, other]);
      const activeAtMs = Date.now();
      await traffic.docker(`node update --availability active ${drained.name}`);
      await traffic.settle();
      return { fromMs, except: ({ way, host, atMs }) => way === 'name' && host === drained.name && atMs < activeAtMs };
    },
  },
];
