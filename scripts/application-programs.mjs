// Installs what only test/applications.e2e.test.ts needs. That test runs this script.
import { installGitea } from './conda-programs.mjs';
import { installApplications } from './system-packages.mjs';

await installApplications();
await installGitea();
