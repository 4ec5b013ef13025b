import { Option } from 'commander';

import { splitPairs } from './values/csv.js';

/** The heading under which the complete help lists them. */
export const SPELLINGS_HEADING = 'Other spellings:';

/** One idea has one flag. Every command that has the flag on the left also accepts the one on the right. */
const SPELLINGS: Readonly<Record<string, string>> = {
  '--plan': '--dry-run',
  '--replace-running': '--take-over',
  '--to <node>': '--node <node>',
  '--to <nodes>': '--node <nodes>',
  '--label-add <key=value>': '--add-label <list>',
  '--label-rm <list>': '--rm-label <list>',
  '--container-label-add <key=value>': '--container-label <key=value>',
  '--container-label-rm <list>': '--rm-container-label <list>',
  '--secret-add <list>': '--add-secret <list>',
  '--secret-rm <list>': '--rm-secret <list>',
  '--config-add <list>': '--add-config <list>',
  '--config-rm <list>': '--rm-config <list>',
  '--cap-add <list>': '--add-capability <list>',
  '--cap-drop <list>': '--rm-capability <list>',
};

/** The other spellings of a command's options. */
export function otherSpellings(options: readonly Option[]): readonly Option[] {
  return options
    .flatMap((option) => {
      const flags = SPELLINGS[option.flags];
      return flags === undefined ? [] : new Spelling(flags, option);
    })
    .filter(({ long }) => !options.some((own) => own.long === long));
}

/** Stores its value under the name of the main option, so commands never see which one was typed. */
class Spelling extends Option {
  constructor(
    flags: string,
    readonly main: Option,
  ) {
    const takesSeveral = flags.endsWith('<list>') && main.flags.endsWith('<key=value>');
    const [standard = ''] = / \(default.*\)$/.exec(main.description) ?? [];
    super(flags, takesSeveral ? `like ${main.long}, for several at once` : `same as ${main.long}${standard}`);
    this.helpGroup(SPELLINGS_HEADING);
    if (takesSeveral) {
      this.argParser((text, before?: string[]) => [...(before ?? []), ...splitPairs(`--${this.name()}`, text)]);
    } else if (main.parseArg !== undefined) this.parseArg = main.parseArg;
  }

  override attributeName(): string {
    return this.main.attributeName();
  }
}
