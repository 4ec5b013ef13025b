import type { ComponentChildren, JSX, TargetedKeyboardEvent } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

/** In longer lists, only the rows around the visible ones are rendered, all with the same height. */
const ROWS_MAX = 60;
const ROW_PX = 38;

/** Number of rows rendered above and below the visible ones. The rendered rows change in steps of this size. */
const MARGIN = 6;

/** Rows of different heights are all rendered, up to this number. */
const WRAPPED_ROWS_MAX = 500;

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** `wide` columns disappear on narrow screens; `number` ones are aligned to the right; `text` ones wrap. */
  readonly class?: string;
}

interface TableProps<T> {
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  readonly toneOf?: (row: T) => string;
  /** Whether texts are shown whole even if there are many rows. */
  readonly wraps?: boolean;
  /** Whether its columns fit a phone side by side. Otherwise each row becomes a card there. */
  readonly isNarrow?: boolean;
}

/**
 * A table that stays fast with thousands of rows. The first column should contain links: arrow keys move between them.
 */
export function Table<T>(props: TableProps<T>): JSX.Element {
  const { label, columns, rows, keyOf, toneOf, wraps = false, isNarrow = false } = props;
  const body = useRef<HTMLTableSectionElement>(null);
  const isLong = rows.length > (wraps ? WRAPPED_ROWS_MAX : ROWS_MAX);
  const { first, many } = useWindow(body, isLong ? rows.length : 0);
  const shown = isLong ? rows.slice(first, first + many) : rows;
  const after = isLong ? rows.length - first - shown.length : 0;
  const shape = isLong ? 'long' : isNarrow ? '' : 'cards';
  return (
    <table aria-label={label} aria-rowcount={rows.length + 1} class={shape} onKeyDown={moveByArrow}>
      <thead>
        <tr>
          {columns.map(({ title, class: name }) => (
            <th key={title} scope="col" class={name}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody ref={body}>
        {isLong && <Spacer rows={first} columns={columns.length} />}
        {shown.map((row, at) => (
          <tr key={keyOf(row)} aria-rowindex={first + at + 2} class={toneOf?.(row)}>
            {columns.map(({ title, cell, class: name }) => (
              <td key={title} class={name} data-title={title}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
        {isLong && <Spacer rows={after} columns={columns.length} />}
      </tbody>
    </table>
  );
}

/** Fills the space of rows that are not rendered. */
function Spacer({ rows, columns }: { readonly rows: number; readonly columns: number }): JSX.Element {
  return (
    <tr aria-hidden="true" class="spacer">
      <td colSpan={columns} style={{ height: `${rows * ROW_PX}px` }} />
    </tr>
  );
}

/** The first row to render, and the number of rows. */
function useWindow(
  body: { readonly current: HTMLElement | null },
  count: number,
): { readonly first: number; readonly many: number } {
  const [wanted, setWanted] = useState(0);
  const many = Math.ceil(innerHeight / ROW_PX) + 3 * MARGIN;
  useEffect(() => {
    if (count <= ROWS_MAX) return setWanted(0);
    const check = (): void => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / ROW_PX;
      setWanted(Math.floor(Math.max(0, above - MARGIN) / MARGIN) * MARGIN);
    };
    check();
    addEventListener('scroll', check, { passive: true });
    addEventListener('resize', check);
    return () => {
      removeEventListener('scroll', check);
      removeEventListener('resize', check);
    };
  }, [count]);
  return { first: Math.max(0, Math.min(wanted, count - many)), many };
}

function moveByArrow(event: TargetedKeyboardEvent<HTMLTableElement>): void {
  const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : undefined;
  if (step === undefined || event.target instanceof HTMLInputElement) return;
  const links = [...event.currentTarget.querySelectorAll<HTMLElement>('tbody tr > :first-child a')];
  const row = (event.target as HTMLElement).closest('tr');
  const at = links.findIndex((link) => link.closest('tr') === row);
  const next = links[at + step];
  if (next === undefined) return;
  event.preventDefault();
  next.focus();
  next.scrollIntoView({ block: 'nearest' });
}
