import type { StackVariable } from '../../../api/index.js';
import { ComposeCli, type ProjectFlags } from '../../../features/compose/client/compose-cli.js';
import type { DeployTools } from '../../../features/compose/client/deps.js';
import { localVariables, type Source } from '../../../features/compose/client/import-variables.js';
import { openToolchain } from '../../../features/compose/client/toolchain.js';
import { Remarks } from '../../../features/compose/model/remarks.js';
import type { Session } from '../session.js';
import { composeDeps } from './compose-deps.js';

export async function importedVariables(
  session: Session,
  wanted: Source & ProjectFlags & { readonly stack: string },
  world: DeployTools,
): Promise<StackVariable[]> {
  using toolchain = await openToolchain(composeDeps(session, world));
  const compose = await ComposeCli.open(toolchain, { ...wanted, profile: ['*'] });
  const remarks = new Remarks();
  const variables = await localVariables({ ...toolchain, compose }, wanted, remarks);
  await session.report.notes(remarks.notes.map((text) => `note: ${text}`));
  return variables;
}
