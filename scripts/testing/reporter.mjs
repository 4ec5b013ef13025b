import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

/**
 * A reporter for vitest that writes one line of JSON as soon as a file has ended, so that an interrupted run keeps its
 * results. TEST_REPORT names the file for this run, and TEST_JOURNAL one that collects several runs.
 */
export default class Reporter {
  #vitest;

  onInit(vitest) {
    this.#vitest = vitest;
  }

  onTestModuleEnd(module) {
    const tests = [...module.children.allTests()].map((test) => ({
      name: test.fullName,
      state: test.result().state,
      reason: test.meta().reason ?? test.result().note,
      error: test.result().errors?.[0]?.message,
    }));
    const seconds = module.diagnostic().duration / 1000;
    const [error] = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
    write({ file: module.relativeModuleId, state: module.state(), seconds, tests, error: error?.message });
    // An interruption must not hide these errors from the run that resumes.
    this.#journal(this.#vitest.state.getUnhandledErrors());
  }

  onTestRunEnd(_modules, unhandledErrors) {
    if (unhandledErrors.length > 0)
      write({ ...FAILED_RUN, error: unhandledErrors[0].message }, [process.env.TEST_REPORT]);
    this.#journal(unhandledErrors);
  }

  /** An unhandled error fails the file during which it was thrown, or else the whole run. */
  #journal(unhandledErrors) {
    for (const { message, VITEST_TEST_PATH: path } of unhandledErrors) {
      const file = path === undefined ? FAILED_RUN.file : relative(this.#vitest.config.root, path);
      write({ ...FAILED_RUN, file, error: message }, [process.env.TEST_JOURNAL]);
    }
  }
}

/** The result for an error that belongs to no file. */
export const FAILED_RUN = { file: 'vitest itself (see above)', state: 'failed', seconds: 0, tests: [] };

function write(result, paths = [process.env.TEST_REPORT, process.env.TEST_JOURNAL]) {
  for (const path of paths) {
    if (path !== undefined) appendFileSync(path, `\n${JSON.stringify(result)}`);
  }
}
