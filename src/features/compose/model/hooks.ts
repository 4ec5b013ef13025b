import { abilityConstraint, HOOKS_ABILITY } from '../../../specs/abilities.js';
import { HOOK_KEYS, hookSettings, type Hook } from '../../hooks/model/index.js';
import type { NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** An older leader knows no hooks, but follows this. */
const KNOWS_HOOKS = abilityConstraint(HOOKS_ABILITY);

/** What `post_start` adds to a service. */
export function postStartSettings(
  { name, service }: NamedService,
  remarks: Remarks,
): ReturnType<typeof hookSettings> & { readonly constraints: readonly string[] } {
  const hooks = (service.post_start ?? []).map((written, at): Hook => {
    const command = written.command ?? [];
    if (command.length === 0)
      remarks.refuse(`services.${name}.post_start.${at}`, 'it has no command: write one, or remove the hook');
    const known = Object.entries(written).filter(([key, value]) => HOOK_KEYS.includes(key) && value !== null);
    return { ...Object.fromEntries(known), command };
  });
  return { ...hookSettings(hooks), constraints: hooks.length > 0 ? [KNOWS_HOOKS] : [] };
}
