import { afterAll, expect, it } from 'vitest';

import { requires } from '../runner/requirements.js';
import { describeFailures } from './requests.js';
import { REQUIREMENTS, Runner } from './runner.js';
import type { Scenario } from './scenario.js';
import type { Conditions } from './traffic.js';

/** Other test files keep the processors busy. The absence is still longer than gossip waits for a silent node. */
const CONDITIONS: Conditions = {
  requestsPerSecond: 10,
  requestTimeoutMs: 5_000,
  absenceMs: 7_000,
  aftermathMs: 500,
  heartbeat: '2s',
};
/** A scenario may have to build the previous release and start a cluster. Each of its waits has a shorter limit. */
const TIMEOUT_MS = 600_000;

/** Declares a test for each scenario. */
export function testScenarios(name: string, scenarios: readonly Scenario[]): void {
  requires(REQUIREMENTS)(name, () => {
    const runner = new Runner(CONDITIONS);
    afterAll(() => runner.dispose());
    for (const scenario of scenarios) {
      const options = { timeout: TIMEOUT_MS };
      it(`${scenario.name}: ${scenario.title}`, options, async ({ onTestFailed }) => {
        onTestFailed(() => runner.lab?.showLogs());
        const { counted, history } = await runner.run(scenario);
        expect(describeFailures(counted), `${history}\n`).toEqual([]);
        expect(counted).not.toHaveLength(0);
      });
    }
  });
}
