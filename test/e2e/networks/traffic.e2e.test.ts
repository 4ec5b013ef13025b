import { testScenarios } from '../../support/traffic/as-tests.js';
import { PROGRAM_SCENARIOS } from '../../support/traffic/program-scenarios.js';
import { SERVICE_SCENARIOS } from '../../support/traffic/service-scenarios.js';

testScenarios('requests while services change and programs end', [...SERVICE_SCENARIOS, ...PROGRAM_SCENARIOS]);
