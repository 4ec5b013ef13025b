import type { StackItem } from '../../../api/index.js';
import { OBJECT_NAME_LENGTH_MAX, PAYLOAD_NAME_LENGTH_MAX } from '../../../specs/name-lengths.js';
import type { Remarks } from './remarks.js';

/** Refuses names that are too long. The leader would refuse them too, but only after the build. */
export function checkNameLengths(items: readonly StackItem[], stack: string, remarks: Remarks): void {
  for (const { object } of items) {
    if (object.case === undefined || object.case === 'removal') continue;
    const name = object.value.annotations?.name ?? '';
    const isPayload = object.case === 'secret' || object.case === 'config';
    const lengthMax = isPayload ? PAYLOAD_NAME_LENGTH_MAX : OBJECT_NAME_LENGTH_MAX;
    if (name.length <= lengthMax) continue;
    const hasPrefix = name.startsWith(`${stack}_`);
    const key = `${object.case}s.${hasPrefix ? name.slice(stack.length + 1) : name}`;
    const problem = `its full name has ${name.length} characters, and ${lengthMax} are allowed`;
    remarks.refuse(key, `${problem}: shorten it${hasPrefix ? ", or the stack's name" : ''}`);
  }
}
