import type { DescMessage } from '@bufbuild/protobuf';

import type { Control } from '../../api/index.js';
import type { Clock } from '../../base/index.js';
import { Connection } from '../../features/connection.js';
import { swarmctlFor, withContextFlag, type ManagerAddress } from '../../features/manager-address.js';
import type { TimeLimit } from '../../features/time-limit.js';
import type { RpcChannel, RpcClient } from '../../rpc/index.js';
import { messageJson, renderJson } from './render/json.js';
import { Reporter } from './render/report.js';
import { renderTable, type Column } from './render/table.js';
import type { Terminal } from './terminal.js';

export type ControlClient = RpcClient<typeof Control>;

/** Flags common to all commands. */
export interface GlobalFlags extends ManagerAddress {
  /** Show names instead of ids. */
  readonly resolve: boolean;
  readonly json: boolean;
  readonly verbose?: boolean;
}

/** The connection, flags and output of one command. */
export class Session extends Connection {
  readonly report: Reporter;

  constructor(
    readonly flags: GlobalFlags,
    channel: RpcChannel,
    readonly terminal: Terminal,
    clock: Clock,
    signal: AbortSignal,
    /** Environment variables of the user. */
    readonly environment: Readonly<Record<string, string | undefined>>,
    timeLimit?: TimeLimit,
  ) {
    super(channel, clock, signal, timeLimit);
    const hinted = (text: string): string => this.hinted(text);
    this.report = new Reporter(
      { isVerbose: flags.verbose === true, isJson: flags.json, environment, hinted },
      terminal,
      clock,
    );
  }

  get command(): string {
    return this.hinted(swarmctlFor(this.flags));
  }

  /** Gives the commands in a text the context, unless they reach it by the user's environment. */
  hinted(text: string): string {
    const isImplied = this.flags.context === this.environment['SWARM_CONTEXT'];
    if (!isImplied) return withContextFlag(text, this.flags);
    return `${text} `.replaceAll(`${swarmctlFor(this.flags)} `, 'swarmctl ').slice(0, -1);
  }

  /** Prints one or more lines on standard output. */
  async print(text: string): Promise<void> {
    await this.report.above(() => this.terminal.write(text.endsWith('\n') ? text : `${text}\n`));
  }

  /** Prints an object as JSON if requested, else as the page from `render`. */
  async printObject(schema: DescMessage, object: object, render: () => Promise<string>): Promise<void> {
    await this.print(this.flags.json ? renderJson(messageJson(schema, object)) : await render());
  }

  /** Prints objects as ids, as a JSON array, or as a table. */
  async printList(
    list: {
      readonly schema: DescMessage;
      readonly objects: readonly { readonly id: string }[];
      readonly columns: readonly Column[];
      readonly rows: () => Promise<readonly (readonly string[])[]>;
    },
    quiet: boolean,
  ): Promise<void> {
    if (quiet) await this.terminal.write(list.objects.map(({ id }) => `${id}\n`).join(''));
    else if (this.flags.json)
      await this.print(renderJson(list.objects.map((object) => messageJson(list.schema, object))));
    else await this.print(this.table(list.columns, await list.rows()));
  }

  /** A table that fits the terminal. */
  table(columns: readonly Column[], rows: readonly (readonly string[])[]): string {
    return renderTable(columns, rows, this.terminal.columns);
  }
}
