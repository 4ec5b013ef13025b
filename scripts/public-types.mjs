// Compares the public types of the package with their reports in testdata/public-types; --write updates the reports.
// It reads the declarations of the last build.
import { Extractor, ExtractorConfig } from '@microsoft/api-extractor';

import { fail, root } from './steps.mjs';

const ENTRIES = {
  client: 'dist/types/client/index.d.ts',
  node: 'dist/types/embed/index.d.ts',
  simulation: 'dist/types/simulation.d.ts',
};

const isWriting = process.argv.includes('--write');
const failed = Object.entries(ENTRIES).filter(
  ([name, entry]) =>
    !Extractor.invoke(configOf(name, entry), { localBuild: isWriting, printApiReportDiff: true }).succeeded,
);
if (failed.length > 0) {
  const names = failed.map(([name]) => `swarmkit-ts/${name}`).join(' and ');
  fail(
    `the public types of ${names} have changed (see above). If users may rely on the change, run: npm run types:write`,
  );
}

function configOf(name, entry) {
  const compilerOptions = { module: 'nodenext', target: 'esnext', types: ['node'], strict: true, skipLibCheck: true };
  const configObject = {
    projectFolder: root,
    mainEntryPointFilePath: entry,
    newlineKind: 'lf',
    compiler: { overrideTsconfig: { compilerOptions, files: [entry] } },
    apiReport: {
      enabled: true,
      reportFileName: name,
      // Exported types reach others that have no exported name. For the node, that is only the client;
      // for the simulation, those are internal.
      includeForgottenExports: name === 'client',
      reportFolder: 'testdata/public-types',
      reportTempFolder: '.tmp/public-types',
    },
    messages: {
      extractorMessageReporting: {
        default: { logLevel: 'error' },
        'ae-missing-release-tag': { logLevel: 'none' },
        'ae-undocumented': { logLevel: 'none' },
        'ae-forgotten-export': { logLevel: 'none', addToApiReportFile: name !== 'client' },
      },
      tsdocMessageReporting: { default: { logLevel: 'none' } },
    },
  };
  return ExtractorConfig.prepare({ configObject, packageJsonFullPath: `${root}package.json` });
}
