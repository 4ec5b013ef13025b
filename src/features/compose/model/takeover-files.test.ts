import { describe, expect, it } from 'vitest';
import { Remarks } from './remarks.js';
import { checkComposeFiles, leftOutFiles, type ComposeFiles } from './takeover-files.js';

/** A checkout in /home/app. `read` is undefined for standard input. */
function checkout(read: readonly string[] | undefined, others: readonly string[] = []): ComposeFiles {
  const whole = (name: string): string => `/home/app/${name}`;
  return {
    read: read?.map(whole),
    directory: '/home/app',
    workingDirectory: '/home/app',
    exists: (path) => [...(read ?? []), ...others].map(whole).includes(path),
  };
}

/** The server lacks the files whose name has `gone`. */
function checked(used: readonly string[], files: ComposeFiles): Remarks {
  const remarks = new Remarks();
  const paths = used.map((name) => (name.startsWith('/') ? name : `/srv/app/${name}`));
  const onServer = paths.map((path) => ({ path, isMissing: path.includes('gone') }));
  checkComposeFiles(onServer, files, 'w1', remarks);
  return remarks;
}

describe('a takeover', () => {
  it.each<[string, string[], string[]]>([
    ['the same files', ['compose.yaml', 'env/prod.yaml'], ['compose.yaml', 'env/prod.yaml']],
    ['one more', ['compose.yaml'], ['compose.yaml', 'swarm.yaml']],
    ['other usual names', ['docker-compose.yml', 'compose.override.yml'], ['compose.yaml', 'compose.override.yaml']],
    ['a copy of a file from elsewhere', ['compose.yaml', '/etc/app/prod.yaml'], ['compose.yaml', 'prod.yaml']],
    ['any, if the containers name none', [], ['compose.yaml']],
  ])('may read %s', (_, used, read) => {
    expect(checked(used, checkout(read))).toMatchObject({ obstacles: [], noted: [] });
  });

  it.each<[string[], string[], string]>([
    [['compose.yaml', 'my prod.yaml'], ['my prod.yaml'], "read: deploy with --file compose.yaml --file 'my prod.yaml'"],
    [['compose.yaml', 'gone.yaml'], ['gone.yaml'], 'read: deploy with --file compose.yaml --file gone.yaml'],
    [['compose.yaml', 'prod/compose.yaml'], ['prod/compose.yaml'], '--file compose.yaml --file prod/compose.yaml'],
    [['prod.yaml'], ['prod.yaml'], 'read: deploy with --file prod.yaml'],
    [['compose.yaml', 'compose.override.yml'], [], 'copy /srv/app/compose.override.yml to compose.override.yml, and'],
    [['compose.yaml', '/etc/p.yaml'], [], 'to p.yaml, and deploy with --file compose.yaml --file p.yaml'],
  ])('is refused with only the main file of %j', (used, others, text) => {
    expect(checked(used, checkout(['compose.yaml'], others)).obstacles).toEqual([expect.stringContaining(text)]);
  });

  it.each([
    ['a file that exists nowhere', checkout(['compose.yaml'])],
    ['files that standard input may hold', checkout(undefined, ['compose.yaml', 'gone.yaml'])],
  ])('only notes %s', (_, files) => {
    const { obstacles, notes } = checked(['compose.yaml', 'gone.yaml'], files);
    expect([obstacles, notes]).toEqual([[], [expect.stringContaining('/srv/app/gone.yaml')]]);
  });
});

describe('a later deployment', () => {
  const PROD = '/srv/app/prod.yaml';
  const leftOut = (files: ComposeFiles, earlier: readonly string[] = []) => {
    const { paths, losses } = leftOutFiles(['/srv/app/compose.yaml', PROD], earlier, files);
    return [paths, losses.map(({ remedy }) => remedy)];
  };
  const FLAGS = 'deploy with --file compose.yaml --file prod.yaml';

  it('loses a file that it does not read, or that the checkout lacks', () => {
    expect(leftOut(checkout(['compose.yaml'], ['prod.yaml']))).toEqual([[PROD], [`to keep them, ${FLAGS}`]]);
    expect(leftOut(checkout(['compose.yaml']))).toEqual([
      [PROD],
      [`to keep them, copy it into this checkout, and ${FLAGS}`],
    ]);
  });

  it('loses it only once, unless it was read again', () => {
    expect(leftOut(checkout(['compose.yaml'], ['prod.yaml']), [PROD])).toEqual([[PROD], []]);
    expect(leftOut(checkout(['compose.yaml', 'prod.yaml']), [PROD])).toEqual([[], []]);
  });

  it('does not lose a file that was renamed', () => {
    expect(leftOut(checkout(['compose.yaml', 'production.yaml']))).toEqual([[], []]);
  });
});
