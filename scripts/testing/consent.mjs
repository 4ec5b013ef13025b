import { createInterface } from 'node:readline';

/**
 * Whether the tests may install programs on this machine. At a terminal it asks once, and keeps the answer in the
 * environment, where child processes find it too.
 */
export async function mayInstall(what, { env, stdin, stdout } = process) {
  if (!env.SKIP_SYSTEM_PACKAGES && env.CI !== 'true' && stdin.isTTY && stdout.isTTY) {
    stdout.write(
      `The tests need ${what}.\n` +
        'Debian packages are installed with apt-get, and further programs into /var/cache/swarmkit-ts.\n' +
        'Without them, some tests are skipped. npm run test:quick needs none.\n' +
        'Install what is missing? [y/N] ',
    );
    const lines = createInterface({ input: stdin });
    const { value = '' } = await lines[Symbol.asyncIterator]().next();
    lines.close();
    env.SKIP_SYSTEM_PACKAGES = /^y(es)?$/i.test(value.trim()) ? '0' : '1';
  }
  return env.SKIP_SYSTEM_PACKAGES !== '1';
}
