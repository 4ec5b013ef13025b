import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import {
  create,
  CopyStanding,
  DataCopySchema,
  DataRecordSchema,
  Mount_Type,
  NodeRole,
  NodeSchema,
  ServiceSchema,
} from '../../../api/index.js';
import { needsProgram } from '../../../base/needs.test-helper.js';
import { processDocker } from '../../../platform/docker-command/process-docker.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { leftCopy } from '../../data/model/copies.test-helper.js';
import { dataResource, outdatedFolder } from '../../data/model/index.js';
import { unpacked } from '../../data/model/sent-files.js';
import { folderOfVolume, keyOfFolder } from '../../folders/model/folder-names.js';
import { Checkout } from './checkout.js';
import type { FolderFacts } from './folder-roots.js';
import { folderSettingsOf } from './folder-settings.js';
import { withFolders } from './folders.js';
import { checkLinkedFolders } from './linked-folders.js';
import type { DeployTarget } from './placement.js';
import { mapValues, type Named, type Project } from './project.js';
import { isLasting, Remarks } from './remarks.js';
import { createsSource } from './translate.js';

const base = mkdtempSync(`${tmpdir()}/folders-`);
const docker = processDocker();
afterAll(() => {
  docker[Symbol.dispose]();
  rmSync(base, { recursive: true });
});

const manager = (abilities: readonly number[]) =>
  create(NodeSchema, {
    id: 'n1',
    role: NodeRole.MANAGER,
    description: { engine: { labels: abilityLabels(abilities) } },
  });

interface Trial {
  /** The mounts of each service, as in `./data:/data:ro`. */
  readonly mounts: Named<readonly string[]>;
  /** A number is the size of a file of zeros. */
  readonly files?: Named<string | Uint8Array | number>;
  readonly tracked?: readonly string[];
  readonly settings?: unknown;
  readonly deployTarget?: Partial<DeployTarget>;
  readonly engine?: Partial<FolderFacts['engine']> | ((directory: string) => Partial<FolderFacts['engine']>);
  readonly formerCopies?: FolderFacts['formerCopies'];
}

/** Translates a fresh checkout, by default through a context. */
function tried({ mounts, files = {}, tracked, settings, deployTarget: given, engine, formerCopies }: Trial) {
  const directory = mkdtempSync(`${base}/`);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(`${directory}/${path}`), { recursive: true });
    writeFileSync(`${directory}/${path}`, typeof content === 'number' ? '' : content);
    if (typeof content === 'number') truncateSync(`${directory}/${path}`, content);
  }
  for (const args of tracked
    ? [
        ['init', '-q'],
        ['add', ...tracked],
      ]
    : [])
    execFileSync('git', args, { cwd: directory });
  const services = mapValues(mounts, (texts) => ({
    volumes: texts.map((text) => {
      const [source = '', target = '', mode] = text.split(':');
      return { type: 'bind', source: resolve(directory, source), target, read_only: mode === 'ro', bind: {} };
    }),
  }));
  const written = { name: 'shop', services, 'x-swarmkit-folders': settings } as Project;
  const swarm = { nodeId: 'n1', hostnames: new Map([['n1', 'm1']]), nodes: [manager([PROTOCOL_LEVEL])] };
  const deployTarget = { ...swarm, directory, isRemote: true, architecture: '', services: [], records: [], ...given };
  const remarks = new Remarks();
  const where = { directory, home: '/home/me' };
  const facts = {
    ...where,
    deployTarget,
    checkout: new Checkout(docker, { folders: [], earlier: [], kept: new Map(), deleted: new Set() }, where),
    mayBindFolders: true,
    relativePaths: new Map([[`${base}/media`, '../media']]),
    settings: folderSettingsOf(written, where, remarks),
  };
  checkLinkedFolders(written, facts, remarks);
  const { project, bound } = withFolders(
    written,
    {
      ...facts,
      formerCopies,
      engine: { volumes: [], containers: [], ...(typeof engine === 'function' ? engine(directory) : engine) },
    },
    remarks,
  );
  const shown = mapValues(project.services, ({ volumes = [] }) =>
    volumes.map(({ source = '', target, volume }) =>
      [source.replace(directory, '.'), volume?.subpath, target].filter(Boolean).join(' '),
    ),
  );
  const notes = remarks.notes.join('\n');
  const obstacles = remarks.obstacles.join('\n');
  return { project, bound, directory, shown, notes, obstacles, remarks };
}

/** The files that the service `app` gets. */
async function sent({ project }: { readonly project: Project }, sending: string): Promise<readonly string[]> {
  const parts = project.services['app']?.secrets?.filter(({ target }) => target?.includes(`/${sending}.`)) ?? [];
  const archive = Buffer.concat(parts.map(({ source }) => readFileSync(project.secrets?.[source]?.file ?? '')));
  const files = parts.length === 0 ? [] : (await unpacked(archive)).files;
  return files.flatMap(({ kind, path }) => (kind === 'folder' ? [] : path));
}

function serviceWith(container: object, constraints: string[] = []) {
  const annotations = { name: 'shop_app', labels: { 'com.docker.stack.namespace': 'shop' } };
  const task = { runtime: { case: 'container', value: container } as const, placement: { constraints } };
  return create(ServiceSchema, { spec: { annotations, task } });
}

const recordsOf = (...volumes: readonly string[]) =>
  volumes.map((volume) => create(DataRecordSchema, { volume, nodeId: 'n2' }));

/** The swarm after a deployment of the service `app`. */
function after({ project }: { readonly project: Project }): Partial<DeployTarget> {
  const { volumes = [], secrets = [] } = project.services['app'] ?? {};
  const mounts = volumes.map(({ source, target }) => ({ type: Mount_Type.VOLUME, source: `shop_${source}`, target }));
  const references = secrets.map(({ source, target: name }) => ({
    secretName: project.secrets?.[source]?.name,
    target: { case: 'file', value: { name } },
  }));
  return {
    services: [serviceWith({ mounts, secrets: references })],
    records: recordsOf(...mounts.map(({ source }) => source)),
  };
}

it.each(['.', 'data', 'a/b', 'a--b', 'a-/-b', 'a_x2d', '../ü b', '~/.app'])('reads %s from its volume', (path) => {
  const volume = `shop_${keyOfFolder({ kind: 'folder', path })}`;
  expect(volume).toMatch(/^[\w.-]+$/);
  expect(folderOfVolume('shop', volume)).toEqual({ kind: 'folder', path });
});

describe('through a context', () => {
  it('gives one volume to all that mount a folder or a path in it, with one note', () => {
    const { shown, notes, obstacles } = tried({
      mounts: { db: ['./data/db:/db'], app: ['./data:/data', './data/www:/www:ro', './a.ini:/a', './no:/no:ro'] },
      files: { 'a.ini': '' },
    });
    expect(shown).toEqual({
      db: ['folder.data db /db'],
      app: ['folder.data /data', 'folder.data www /www', 'file.a.ini a.ini /a', 'copy.no /no'],
    });
    expect(notes).toMatch(/^[^\n]*will live in the swarm[^\n]*swarmctl task cp shop_db.1:\/db FOLDER[^\n]*$/);
    expect(obstacles).toMatch(/^\.\/no: neither this checkout nor the stack has it[^\n]*$/);
  });

  it('says that a folder outside the project is not shared with other projects', () => {
    expect(tried({ mounts: { app: ['../media:/media'] } }).notes).toContain('../media: this stack gets its own volume');
  });

  it('leaves small read-only files to configs, and copies the others', async () => {
    const many = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`many/${at}`, 'a']));
    const files = { ...many, small: 'a', large: randomBytes(2 ** 20), 'py/__init__.py': '', 'py/a.py': 'a' };
    const mounts = { app: ['./large:/l:ro'], other: ['./small:/s:ro', './many:/m:ro', './py:/p:ro'] };
    const result = tried({ mounts, files });
    expect(result.shown).toEqual({ app: ['copy.large large /l'], other: ['./small /s', 'copy.many /m', 'copy.py /p'] });
    expect(await sent(result, 'always')).toEqual(['large']);
  });

  const files = { 'conf/a': '1', 'local/b': '1', 'db.sqlite': '\0', 'c.ini': '1', 'logs/.gitkeep': '' };
  const source = { mounts: { app: ['.:/app', './db.sqlite:/db', './c.ini:/c'] }, files, tracked: ['conf', 'logs'] };

  it(
    'takes what git tracks and text files that are mounted by name for settings, and the rest for data',
    needsProgram('git'),
    async () => {
      const result = tried(source);
      expect(await sent(result, 'always')).toEqual(['c.ini', 'conf/a']);
      expect(await sent(result, 'once')).toEqual(['db.sqlite', 'local/b']);
      const settings = { './local': { send: 'always' }, 'c.ini': { send: 'once' }, './db.sqlite': { send: 'never' } };
      expect(await sent(tried({ ...source, settings }), 'always')).toEqual(['conf/a', 'local/b']);
      expect(await sent(tried({ ...source, settings }), 'once')).toEqual(['c.ini']);
    },
  );

  it('sends data only once, and says so when they differ', needsProgram('git'), () => {
    const first = tried(source);
    const seeds = ({ project }: typeof first) =>
      Object.entries(project.secrets ?? {}).filter(([key]) => key.includes('once'));
    expect(tried({ ...source, deployTarget: after(first) }).notes).toBe('');
    const later = tried({ ...source, files: { ...files, 'local/b': '2' }, deployTarget: after(first) });
    expect(seeds(later)).toEqual(seeds(first).map(([key, { name }]) => [key, { name, external: true }]));
    expect(later.notes).toContain('./local/b: not sent, because they count as data');
  });

  it('does not take a checkout without git for one without settings', needsProgram('git'), () => {
    expect(tried({ mounts: source.mounts, files, deployTarget: after(tried(source)) }).obstacles).toContain(
      'git installed',
    );
  });

  it('keeps a volume when a folder above or below it is mounted, also on a manager and after the stack has gone', () => {
    for (const isRemote of [true, false]) {
      const deployTarget = { isRemote, records: recordsOf('shop_folder.data--db') };
      expect(tried({ mounts: { app: ['./data:/data', './data/db/wal:/wal'] }, deployTarget }).shown['app']).toEqual([
        'folder.data /data',
        'folder.data--db /data/db',
        'folder.data--db wal /wal',
      ]);
    }
  });

  it.each<[string, Partial<Trial>]>([
    ['.send: write always, once or never', { settings: { './data': { send: 'twice' } } }],
    ['.backup: a folder takes send, from, name, labels', { settings: { './data': { backup: '@daily' } } }],
    ['a part of the volume of ./data', { settings: { './data/a': { labels: {} } } }],
    ['a stock manager cannot keep it', { deployTarget: { nodes: [manager([])] } }],
    [
      "{ './a,b [1]''s': { send: never } }",
      { mounts: { app: ["./a,b [1]'s:/a"] }, files: { "a,b [1]'s/large": 2 ** 29 } },
    ],
    ['send: never', { files: { 'data/large': 2 ** 29 } }],
  ])('refuses with "%s"', (text, more) => {
    expect(tried({ mounts: { app: ['./data:/data'] }, ...more }).obstacles).toContain(text);
  });
});

describe('a folder that the manager has', () => {
  const mounts = { app: ['./data:/data'] };
  const earlier = (source: string, target = '/data') => [
    serviceWith({ mounts: [{ source, target }] }, ['node.id==n1']),
  ];

  it('is bound to a volume there, and nothing is sent', () => {
    const { project, shown, bound, directory, notes } = tried({
      mounts,
      files: { 'data/a': 'a' },
      deployTarget: { isRemote: false },
    });
    expect([shown['app'], project.secrets, notes]).toEqual([['folder.data /data'], {}, '']);
    expect(bound).toEqual([{ volume: 'shop_folder.data', directory: `${directory}/data`, isHere: true }]);
  });

  it.each([
    ['is still there', { 'data/a': 'a' }, '2999', []],
    ['is gone, as after a fresh clone in its place', {}, '2999', ['./data']],
    ['has never had data', { 'data/.gitkeep': '' }, '2999', []],
    ['is newer than its volume, and has only what the clone has brought', { 'data/.gitkeep': '' }, '2020', ['./data']],
    ['is newer than its volume, and was copied with its data', { 'data/a': 'a' }, '2020', []],
  ])('starts empty only if that loss is named: it %s', (_, files, CreatedAt, losses) => {
    const { remarks, obstacles } = tried({
      mounts,
      files,
      deployTarget: { isRemote: false },
      engine: (directory) => ({
        volumes: [{ Name: 'shop_folder.data', Driver: 'local', CreatedAt, Options: { device: `${directory}/data` } }],
      }),
    });
    expect([remarks.losses.map(({ loss }) => loss.name), obstacles]).toEqual([losses, '']);
  });

  it.each([true, false])('stays the bind mount of a stack file, from any checkout (remote: %s)', (isRemote) => {
    const deployTarget = { isRemote, services: earlier('/srv/shop/data', '/other') };
    const { project, shown, notes } = tried({ mounts, deployTarget });
    expect(shown['app']).toEqual(['/srv/shop/data /data']);
    expect(project.services['app']?.deploy?.placement?.constraints).toEqual(['node.id==n1']);
    expect(notes).toContain('--new-defaults');
    expect(tried({ mounts, deployTarget: { ...deployTarget, wantsNewDefaults: true } }).bound).toMatchObject([
      { directory: '/srv/shop/data' },
    ]);
  });

  it('stays for a reader, although this machine lacks it', () => {
    const deployTarget = { services: earlier('/srv/shop/data') };
    expect(tried({ mounts: { app: ['./data:/data:ro'] }, deployTarget }).shown['app']).toEqual([
      '/srv/shop/data /data',
    ]);
  });

  it('is outdated for a rollback once its volume has moved', () => {
    const volume = 'shop_folder.data';
    const now = serviceWith({
      labels: { [FOLDERS_LABEL]: volume },
      mounts: [{ type: Mount_Type.VOLUME, source: volume, target: '/data' }],
    });
    const problem = (earlierNodeIds: string[]) => {
      const copies = earlierNodeIds.map((id) => leftCopy(volume, id));
      const resource = dataResource(create(DataRecordSchema, { volume, nodeId: 'n2', copies }));
      return outdatedFolder(now, earlier('/srv/data')[0]?.spec, { resources: [resource], tasks: [], nodes: [] });
    };
    expect([problem([]), problem(['n1'])]).toEqual([undefined, expect.stringContaining('would use /srv/data again')]);
  });

  const Labels = { 'com.docker.compose.project': 'shop', 'com.docker.compose.oneoff': 'False' };
  const Mounts = [{ Type: 'bind', Source: '/srv/data', Destination: '/data' }];

  it.each<[string, Partial<Trial>]>([
    ['/mnt/pg', { deployTarget: { services: earlier('/mnt/pg') } }],
    ['/srv/data', { engine: { containers: [{ Labels, Mounts }] } }],
    ['/PROJECT/data', { engine: { volumes: [{ Name: 'shop_cache', Driver: 'local', Labels }] } }],
  ])('is not replaced by an empty one unless the file says so: %s', (from, more) => {
    expect(tried({ mounts, ...more }).obstacles).toContain(`{ ./data: { from: ${from} } }`);
    expect(tried({ mounts, ...more, settings: { data: { from: 'here' } } })).toMatchObject({
      obstacles: '',
      bound: [],
    });
  });

  it.each([
    ['was bound to it', ['/srv/data'], 'name: a_folder.data'],
    ['was bound to it, beside one of another project', ['/srv/blog/data', '/srv/data'], 'name: b_folder.data'],
    ['belongs to another project', ['/srv/blog/data'], 'from: /srv/data'],
    ['was never bound', [''], 'name: a_folder.data'],
    ['is gone', [undefined], 'from: /srv/data'],
  ])('is found again after a rename, if the volume of a removed stack %s', (_, directories, setting) => {
    const records = directories.map((_one, at) => {
      const stack = at === 0 ? 'a' : 'b';
      return create(DataRecordSchema, { stack, volume: `${stack}_folder.data` });
    });
    const formerCopies = records.flatMap(({ volume }, at) => {
      const directory = directories[at];
      if (directory === undefined) return [];
      return [
        create(DataCopySchema, { volume, name: volume, nodeId: 'n2', standing: CopyStanding.CURRENT }),
        create(DataCopySchema, { volume, name: volume, nodeId: 'n1', directory, isOutdated: true }),
      ];
    });
    const engine = { containers: [{ Labels, Mounts }] };
    expect(tried({ mounts, engine, deployTarget: { records }, formerCopies }).obstacles).toContain(`{ ${setting} }`);
  });
});

it.each([
  ['a new service', true, {}, {}, []],
  ['create_host_path: false', false, { bind: { create_host_path: false } }, {}, []],
  ['a service that may change its node', false, {}, { placement: { constraints: ['node.role==worker'] } }, []],
  ['a global service', true, {}, { mode: 'global' }, []],
  ['a service of a stack file', false, {}, {}, [serviceWith({ mounts: [{ source: '/mnt/a' }] })]],
])('lets the node create a missing path for %s: %s', (_name, isCreated, keys, deploy, services) => {
  const mount = { type: 'bind', source: '/mnt/a', target: '/a', bind: {}, ...keys };
  const namedService = { name: 'app', service: { volumes: [mount], deploy }, project: { name: 'shop', services: {} } };
  const deployTarget = {
    directory: base,
    nodeId: 'n1',
    architecture: '',
    hostnames: new Map(),
    nodes: [],
    records: [],
    services,
  };
  expect(createsSource(namedService, mount, deployTarget)).toBe(isCreated);
});

describe('a volume that is named after a path through a symbolic link', () => {
  const volumeOf = (path: string, kind: 'folder' | 'file' = 'folder') => `shop_${keyOfFolder({ kind, path })}`;
  const deployedWith = (...volumes: readonly string[]) => {
    const mounts = volumes.map((source, at) => ({ type: Mount_Type.VOLUME, source, target: `/${at}` }));
    return { services: [serviceWith({ mounts })], records: recordsOf(...volumes) };
  };
  const namesIn = ({ project }: { readonly project: Project }) =>
    project.services['app']?.volumes?.map(({ source = '' }) => project.volumes?.[source]?.name);

  /** Deploys again after the refusal, with what that has said to write. */
  function triedAsTold(trial: Trial) {
    const [, advice = ''] = /to keep them, write "(.*?)"; to leave/.exec(tried(trial).obstacles) ?? [];
    const result = tried({ ...trial, settings: (parse(advice) as Named<unknown>)['x-swarmkit-folders'] });
    expect(result.obstacles).toBe('');
    return result;
  }

  it.each([
    ['./data:/0', '../../../code/shop/data'],
    ['./var/db:/0', '../../current/var/db'],
    ['./data:/elsewhere', '../../current/data'],
    ['.:/0', '../../current'],
    ['../media:/0', '../../media'],
  ])('is refused for %s, until the file names it', (mount, path) => {
    const volume = volumeOf(path);
    expect(namesIn(triedAsTold({ mounts: { app: [mount] }, deployTarget: deployedWith(volume) }))).toEqual([volume]);
  });

  it('stays that of a file which this checkout lacks', () => {
    const deployTarget = deployedWith(volumeOf('../../current/app.ini', 'file'));
    const { shown } = triedAsTold({ mounts: { app: ['./app.ini:/0'] }, deployTarget });
    expect(shown['app']).toEqual(['file.app.ini app.ini /0']);
  });

  it('is named together with the others, or left on request', () => {
    const volumes = ['data', 'my files'].map((path) => volumeOf(`../../current/${path}`));
    const trial = { mounts: { app: ['./data:/0', './my files:/1'] }, deployTarget: deployedWith(...volumes) };
    expect(namesIn(triedAsTold(trial))).toEqual(volumes);
    const left = tried({ ...trial, settings: { './data': { from: 'here' }, './my files': { from: 'here' } } });
    expect([namesIn(left), left.obstacles]).toEqual([[volumeOf('data'), volumeOf('my files')], '']);
  });

  it('is found again after the stack was removed', () => {
    const volume = volumeOf('../../current/data');
    const records = [
      create(DataRecordSchema, { volume, uses: [{ stack: 'shop', service: 'shop_app', target: '/0' }] }),
    ];
    expect(namesIn(triedAsTold({ mounts: { app: ['./data:/0'] }, deployTarget: { records } }))).toEqual([volume]);
  });

  it('is not confused with a folder that is outside the project, nor does it replace a volume in use', () => {
    const outer = tried({
      mounts: { app: ['../media:/1', './media:/0'] },
      deployTarget: deployedWith(volumeOf('../media')),
    });
    expect([namesIn(outer), outer.obstacles]).toEqual([[volumeOf('../media'), volumeOf('media')], '']);
    const both = deployedWith(volumeOf('../../current/data'), volumeOf('data'));
    const own = tried({ mounts: { app: ['./data:/0'] }, deployTarget: both });
    expect([namesIn(own), own.obstacles]).toEqual([[volumeOf('data')], '']);
  });
});

describe('a folder whose volume is bound to another directory of the manager', () => {
  const volume = 'shop_folder.data';
  const deployed = (device: string, more: Partial<Trial> = {}) =>
    tried({
      mounts: { app: ['./data:/data'] },
      deployTarget: { isRemote: false, records: [create(DataRecordSchema, { volume, nodeId: 'n1' })] },
      engine: { volumes: [{ Name: volume, Driver: 'local', Options: { device } }] },
      ...more,
    });
  const other = mkdtempSync(`${base}/`);

  function expectNote(trial: Partial<Trial>): void {
    const { noted, losses } = deployed(other, trial).remarks;
    expect(noted.filter((note) => !isLasting(note)).map(({ about }) => about)).toContain(other);
    expect(losses).toEqual([]);
  }

  it.each<[string, Partial<Trial>]>([
    ['is missing here', {}],
    ['has only a placeholder', { files: { 'data/.gitignore': '*' } }],
  ])('names that directory in every deployment if it %s', (_, trial) => expectNote(trial));

  it('names that directory in every deployment if it has only files that git tracks', needsProgram('git'), () =>
    expectNote({ files: { 'data/app.ini': 'a=1' }, tracked: ['data'] }),
  );

  it('is a loss if it has files of its own', () => {
    const { remarks, directory } = deployed(other, { files: { 'data/db': 'rows' } });
    expect(remarks.losses.map(({ loss }) => loss.text)).toEqual([
      expect.stringContaining(`keep the files in ${other}, and not get those in ${directory}/data`),
    ]);
  });

  it('is no loss if from names that directory', () => {
    const { remarks } = deployed(other, { files: { 'data/db': 'rows' }, settings: { './data': { from: other } } });
    expect([remarks.losses, remarks.obstacles]).toEqual([[], []]);
  });

  it('is refused if that directory is gone, with a remedy that needs no outage', () => {
    const { obstacles } = deployed(`${base}/gone`, { files: { 'data/db': 'rows' } });
    expect(obstacles).toContain('which is gone: move it back, or link that path to its new place');
  });
});
