import { readdirSync, readFileSync } from 'node:fs';

import { defineConfig, type OxlintOverride } from 'oxlint';

const PAGE = readFileSync(new URL('docs/architecture.md', import.meta.url), 'utf8');

/** A folder in the layer table of docs/architecture.md, without the leading `src/`. */
interface Layer {
  readonly row: number;
  readonly folder: string;
  /** The folders in its line of the table, which may import each other. */
  readonly peers: readonly string[];
}

interface ForbiddenImport {
  readonly regex: string;
  readonly message: string;
}

function readLayers(): readonly Layer[] {
  const layers = [...PAGE.matchAll(/^\| (\d+) \| (`src\/[^|]+)\|/gm)].flatMap(([, row, cell = '']) => {
    const peers = cell.match(/(?<=`src\/)[^`]+/g) ?? [];
    return peers.map((folder) => ({ row: Number(row), folder, peers }));
  });
  if (layers.length < 10) throw new Error('docs/architecture.md: the layer table was not found');
  return layers;
}

/** The paths of the features, and of the shared files that import one. Each may import only those before it. */
function readFeatureOrder(): readonly string[] {
  const table = /^\| feature \|.*\n(\|.*\n)+/m.exec(PAGE)?.[0] ?? '';
  const names = table.match(/(?<=^\| `)[^`]+/gm) ?? [];
  const order = names.map((name) => (name.endsWith('.ts') ? name : `src/features/${name}`));
  for (const file of readdirSync(new URL('src/features', import.meta.url), { recursive: true, encoding: 'utf8' })) {
    const [, name] = /^([^/]+)\/.*\.ts$/.exec(file) ?? [];
    if (name !== undefined && !order.includes(`src/features/${name}`)) {
      throw new Error(`docs/architecture.md: add ${name} to the table of features, after those that it imports`);
    }
  }
  return order;
}

/** Forbids `from` to import these entries of the order. */
function laterFeatures(from: string, later: readonly string[]): ForbiddenImport[] {
  if (later.length === 0) return [];
  const targets = later.map((path) => {
    const [, top, name = ''] = path.split('/');
    const start = from.startsWith(`src/${top}/`) ? `(${top}/)?` : `${top}/`;
    return start + (name.endsWith('.ts') ? name.replace('.ts', '\\.js$') : `${name}/`);
  });
  const message = `${from} may import only what comes before it in the table of features: see docs/architecture.md`;
  // Within a feature's folder, `./` leads only to its own subfolders.
  const step = from.endsWith('.ts') ? '\\.\\.?/' : '\\.\\./';
  return [{ regex: `^(${step})+(${targets.join('|')})`, message }];
}

/** A file gets only the last override that matches it, so each of these repeats the rules of its layer. */
function featureRules(layers: readonly Layer[], order: readonly string[]): OxlintOverride[] {
  return layers.flatMap((layer) => {
    const [top, , part] = layer.folder.split('/');
    if (top !== 'features' && top !== 'specs') return [];
    const rule = (files: string, from: string, later: readonly string[]): OxlintOverride =>
      override([files], [...higherLayers(layer, layers), ...laterFeatures(from, later)], nestedIn(layer, layers));
    const listed = order.flatMap((path, at) => {
      const isFile = path.endsWith('.ts');
      if (!path.startsWith(`src/${top}/`) || (isFile && part !== undefined)) return [];
      return rule(isFile ? path : `${path}/${part === undefined ? '' : `${part}/`}**/*.ts`, path, order.slice(at + 1));
    });
    return part === undefined ? [rule(`src/${top}/**/*.ts`, `src/${top}/*.ts`, order), ...listed] : listed;
  });
}

/** A pattern for relative imports from `from` that reach into `folder`. */
function importsOf(folder: string, from: string): string {
  const [top, component, part] = folder.split('/');
  if (component === '*') return `^(\\.\\./|\\./)+(features/)?([\\w-]+/)?${part}/`;
  if (folder === 'manager' && from.startsWith('features/')) return '^(\\.\\./)+manager/[\\w-]+\\.js$';
  if (component !== undefined && from.startsWith(`${top}/`)) return `^(\\.\\./)+${component}/`;
  if (component !== undefined) return `^(\\.\\./)+${top}/${component}/`;
  if (from.startsWith(`${top}/`)) return '^\\.\\./(\\.\\./)*[\\w-]+\\.js$';
  return `^(\\.\\./)+${top}/`;
}

function layerRules(layers: readonly Layer[]): OxlintOverride[] {
  return layers.flatMap((layer) => {
    const { row, folder } = layer;
    const [nested, patterns] = [nestedIn(layer, layers), higherLayers(layer, layers)];
    const parent = layers.find((other) => other.row >= row && folder.startsWith(`${other.folder}/`));
    const own = override([`src/${folder}/**/*.ts`], patterns, nested);
    if (parent === undefined) return [own];
    // Files directly in a component's folder reach their parent's files with one `../`.
    const up = forbidden('^\\.\\./[\\w-]+\\.js$', layer, parent);
    return [own, override([`src/${folder}/*.ts`], [...patterns, up], nested)];
  });
}

function nestedIn({ folder }: Layer, layers: readonly Layer[]): string[] {
  return layers.filter((other) => other.folder.startsWith(`${folder}/`)).map((other) => `src/${other.folder}/**`);
}

function higherLayers(layer: Layer, layers: readonly Layer[]): ForbiddenImport[] {
  const { row, folder, peers } = layer;
  return layers
    .filter((other) => !peers.includes(other.folder) && other.row >= row && !folder.startsWith(`${other.folder}/`))
    .map((other) => forbidden(importsOf(other.folder, folder), layer, other));
}

function forbidden(regex: string, layer: Layer, other: Layer): ForbiddenImport {
  const message = `src/${layer.folder} (row ${layer.row}) may not import src/${other.folder} (row ${other.row}): see docs/architecture.md`;
  return { regex, message };
}

function override(files: string[], patterns: ForbiddenImport[], nested: string[]): OxlintOverride {
  return {
    files,
    excludeFiles: ['**/*.test.ts', '**/*.test-helper.ts', ...nested],
    rules: { 'no-restricted-imports': ['error', { patterns }] },
  };
}

/** The page of the dashboard runs in browsers, so it shares only pure code with the server. */
function pageRules(): OxlintOverride[] {
  const message =
    'the page may import src/dashboard/model, preact and xterm only; the model imports only units of time, and what shows a finding or groups replicas';
  const files = ['src/dashboard/page/**/*.tsx', 'src/dashboard/page/**/*.ts'];
  const foreign = { regex: '^(\\.\\./\\.\\./|\\.\\./[\\w-]+\\.js$|node:|@[^x])', message };
  const markup = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'dangerouslySetInnerHTML'].map((property) => ({
    property,
    message: 'text of others must stay text',
  }));
  return [
    {
      files,
      rules: {
        'no-restricted-imports': ['error', { patterns: [foreign] }],
        'no-restricted-properties': ['error', ...markup],
        'react/no-danger': 'error',
      },
    },
    {
      files: ['src/dashboard/model/*.ts'],
      excludeFiles: ['**/*.test.ts'],
      rules: {
        'no-restricted-imports': [
          'error',
          {
            patterns: [
              {
                regex: '^(\\.\\./|[^.])',
                allowImportNames: [
                  'shellWord',
                  'commandLine',
                  'captionOf',
                  'RemedyStep',
                  'Finding',
                  'ShownFinding',
                  'withoutConsequences',
                  'groupReplicas',
                  'keyOfReplica',
                  'ReplicaGroup',
                  'SECOND_MS',
                  'MINUTE_MS',
                  'HOUR_MS',
                  'DAY_MS',
                ],
                message,
              },
            ],
          },
        ],
      },
    },
  ];
}

export default defineConfig({
  plugins: ['typescript', 'unicorn', 'import', 'oxc', 'promise'],
  categories: { correctness: 'error', suspicious: 'error' },
  rules: {
    'typescript/no-floating-promises': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
    'typescript/no-explicit-any': 'error',
    'typescript/no-unsafe-type-assertion': 'off',
    'typescript/consistent-type-imports': 'error',
    'no-await-in-loop': 'off',
    'typescript/consistent-return': 'off',
    'no-shadow': 'off',
    'no-underscore-dangle': 'off',
    'unicorn/no-array-sort': 'off',
    'unicorn/no-array-reverse': 'off',
    'unicorn/consistent-function-scoping': 'off',
    'promise/always-return': 'off',
    'import/no-unassigned-import': 'off',
    'import/no-named-as-default-member': 'off',
    'import/no-cycle': ['error', { ignoreTypes: false }],
  },
  ignorePatterns: ['src/api/gen', 'dist', 'dist-bench', 'node_modules'],
  overrides: [...layerRules(readLayers()), ...featureRules(readLayers(), readFeatureOrder()), ...pageRules()],
});
