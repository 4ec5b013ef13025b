import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '..');

const RELATIVE_IMPORT = /(?:from |import\()'(\.[^']*)\.js'/g;

/** The files that each source file imports, in any way. */
function readImports(): ReadonlyMap<string, readonly string[]> {
  const imports = new Map<string, readonly string[]>();
  for (const file of globSync('src/**/*.ts', { cwd: ROOT })) {
    const matches = [...readFileSync(join(ROOT, file), 'utf8').matchAll(RELATIVE_IMPORT)];
    const targets = matches.map(([, path]) => join(dirname(file), `${path}.ts`));
    imports.set(file, targets);
  }
  return imports;
}

function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): readonly string[] {
  const cycles: string[] = [];
  const finished = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (finished.has(file)) return;
    if (path.includes(file)) {
      cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
      return;
    }
    for (const target of imports.get(file) ?? []) visit(target, [...path, file]);
    finished.add(file);
  };
  for (const file of imports.keys()) visit(file, []);
  return cycles;
}

// The linter's rule import/no-cycle does not follow import().
it('has no cycle of imports in src, not even through import()', () => {
  const imports = readImports();
  expect(imports.size).toBeGreaterThan(0);
  expect(cyclesIn(imports)).toEqual([]);
});
