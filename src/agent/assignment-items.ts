import { AssignmentChange_AssignmentAction as Action } from '../api/index.js';
import type { Assignment, AssignmentChange } from '../api/index.js';

export type Items = readonly { readonly item: Assignment['item']; readonly remove: boolean }[];

/** The assignments of a message with their action. Skips actions that this agent does not know. */
export function itemsOf(changes: readonly AssignmentChange[]): Items {
  const items: Items[number][] = [];
  for (const { assignment, action } of changes) {
    if (assignment === undefined || (action !== Action.UPDATE && action !== Action.REMOVE)) continue;
    items.push({ item: assignment.item, remove: action === Action.REMOVE });
  }
  return items;
}

export function volumeIdsOf(items: Items): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { item } of items) if (item.case === 'volume') ids.add(item.value.id);
  return ids;
}
