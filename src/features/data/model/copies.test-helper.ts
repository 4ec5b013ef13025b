import { CopyCause, CopyRole, CopySchema, create, type Copy } from '../../../api/index.js';
import { departure } from './copy-list.js';

/** An entry for a copy that tasks have left on this node. Its id is `NAME on NODE`. */
export function leftCopy(name: string, nodeId: string, fields: Partial<Copy> = {}): Copy {
  const why = departure(CopyCause.UNKNOWN, undefined);
  const usual = create(CopySchema, { id: `${name} on ${nodeId}`, role: CopyRole.LEFT, departure: why, nodeId, name });
  return { ...usual, ...fields };
}
