import { testScenarios } from '../../support/traffic/as-tests.js';
import { HOST_SCENARIOS } from '../../support/traffic/host-scenarios.js';
import { UPGRADE_SCENARIOS } from '../../support/traffic/upgrade-scenarios.js';

testScenarios('requests while hosts fail and are upgraded', [...HOST_SCENARIOS, ...UPGRADE_SCENARIOS]);
