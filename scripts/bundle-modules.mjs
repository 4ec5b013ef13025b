// Which modules a bundled program contains, and which of them it loads at its start.
import { rolldown } from 'rolldown';

/** Modules of ours that do something when they are merely imported. */
const WITH_SIDE_EFFECTS = /\/(ca\/reflect-polyfill|ca\/x509|sim\/require-node-version)\.[jt]s$/;

export const BUNDLE_OPTIONS = {
  platform: 'node',
  // The variants of packages for bundlers are smaller and load faster.
  resolve: { mainFields: ['module', 'main'] },
  preserveEntrySignatures: 'allow-extension',
  treeshake: { moduleSideEffects: hasSideEffects },
};

/**
 * Our modules, and those of Node.js, are only loaded if one of their exports is used. Otherwise a single name from a
 * folder's `index.ts` would load the whole folder. Packages say for themselves whether that holds for them.
 */
function hasSideEffects(id, isExternal) {
  if (isExternal) return false;
  return id.includes('/node_modules/') ? undefined : WITH_SIDE_EFFECTS.test(id);
}

/**
 * The paths of the modules that a program loads at its start.
 * @param options the program's input, as for rolldown.
 * @param parts the paths of modules that it then imports on demand, and that count too.
 */
export async function loadedModules(options, parts = []) {
  const bundled = await rolldown({ ...BUNDLE_OPTIONS, ...options });
  const { output } = await bundled.generate({ format: 'cjs', minify: false });
  await bundled.close();
  const loaded = new Set(output.filter(({ isEntry, facadeModuleId }) => isEntry || parts.includes(facadeModuleId)));
  // The set grows while the loop runs.
  for (const { imports } of loaded) {
    for (const file of output) if (imports.includes(file.fileName)) loaded.add(file);
  }
  return new Set([...loaded].flatMap(({ moduleIds }) => moduleIds));
}
