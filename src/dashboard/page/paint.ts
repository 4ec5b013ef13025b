import { boxOf, HEAD, PAD, USE, type Box, type MapLayout, type Tile } from '../model/map-layout.js';
import { kindOf, TASK_KINDS, type TaskKind } from '../model/task-kind.js';

type Colours = Readonly<Record<TaskKind | 'surface' | 'line' | 'text' | 'quiet' | 'critical', string>>;

const NAMES = [...TASK_KINDS, 'surface', 'line', 'text', 'quiet', 'critical'] as const;

/** The colours of the style sheet in the current theme. */
export function coloursOf(element: HTMLElement): Colours {
  const before = element.style.color;
  const entries = NAMES.map((name) => {
    element.style.color = `var(--${name})`;
    return [name, getComputedStyle(element).color];
  });
  element.style.color = before;
  return Object.fromEntries(entries) as Colours;
}

/** Draws the part of the map between two heights. */
export function paint(
  context: CanvasRenderingContext2D,
  layout: MapLayout,
  view: { readonly top: number; readonly height: number; readonly width: number },
  labels: {
    readonly ofTile: (tile: Tile) => string;
    /** What the node uses; shown where there is space. */
    readonly ofUse: (tile: Tile) => string;
    readonly ofTask: (tile: Tile, at: number) => string;
  },
  colours: Colours,
): void {
  context.clearRect(0, 0, view.width, view.height);
  context.save();
  context.translate(0, -view.top);
  context.textBaseline = 'middle';
  const cells = new Map<TaskKind, Box[]>(TASK_KINDS.map((kind) => [kind, []]));
  layout.tiles.forEach((tile, at) => {
    if (tile.y > view.top + view.height || tile.y + tile.height < view.top) return;
    paintTile(context, tile, labels.ofTile(tile), colours, layout.size === 'many' ? 11 : 13);
    if (layout.size === 'named') paintUse(context, tile, labels.ofUse(tile), colours);
    tile.tasks.forEach((task, cell) => {
      const box = boxOf(layout, { tile: at, cell });
      if (box === undefined) return;
      const kind = kindOf(task);
      const side = layout.size === 'named' ? 10 : box.height;
      cells.get(kind)?.push({ x: box.x, y: box.y + (box.height - side) / 2, width: side, height: side });
      if (layout.size === 'named') {
        context.fillStyle = kind === 'running' ? colours.text : colours[kind];
        context.font = FONT(13);
        context.fillText(
          cut(context, labels.ofTask(tile, cell), box.width - 18),
          box.x + 17,
          box.y + box.height / 2 + 1,
        );
      }
    });
  });
  // Changing the colour takes longer than drawing a cell.
  for (const [kind, boxes] of cells) {
    context.fillStyle = context.strokeStyle = colours[kind];
    context.lineWidth = 1.5;
    for (const box of boxes) paintCell(context, box, kind);
    if (kind !== 'failed') continue;
    context.strokeStyle = colours.surface;
    for (const box of boxes) paintCross(context, box);
  }
  context.restore();
}

const FONT = (px: number, weight = 400): string => `${weight} ${px}px system-ui, sans-serif`;

function paintTile(context: CanvasRenderingContext2D, tile: Tile, label: string, colours: Colours, px: number): void {
  const isDown = tile.node !== undefined && tile.node.state !== 'ready';
  context.beginPath();
  context.roundRect(tile.x + 0.5, tile.y + 0.5, tile.width - 1, tile.height - 1, 6);
  context.fillStyle = colours.surface;
  context.fill();
  context.strokeStyle = isDown ? colours.critical : colours.line;
  context.lineWidth = isDown ? 1.5 : 1;
  context.stroke();
  context.fillStyle = isDown ? colours.critical : colours.text;
  context.font = FONT(px, 600);
  context.fillText(cut(context, label, tile.width - 2 * PAD), tile.x + PAD, tile.y + HEAD / 2 + 1);
}

/** Below the name, which may be long. */
function paintUse(context: CanvasRenderingContext2D, tile: Tile, text: string, colours: Colours): void {
  context.fillStyle = colours.quiet;
  context.font = FONT(11);
  context.fillText(cut(context, text, tile.width - 2 * PAD), tile.x + PAD, tile.y + HEAD + USE / 2 - 3);
}

/** Each kind has its own shape, so that colour is never the only difference. */
function paintCell(context: CanvasRenderingContext2D, { x, y, width, height }: Box, kind: TaskKind): void {
  if (kind === 'running' || kind === 'failed') context.fillRect(x, y, width, height);
  else context.strokeRect(x + 0.75, y + 0.75, width - 1.5, height - 1.5);
  if (kind === 'starting') context.fillRect(x, y + height / 2, width, height / 2);
  if (kind === 'stopping') context.fillRect(x, y + height / 2 - 0.75, width, 1.5);
}

function paintCross(context: CanvasRenderingContext2D, { x, y, width, height }: Box): void {
  context.beginPath();
  context.moveTo(x + 2, y + 2);
  context.lineTo(x + width - 2, y + height - 2);
  context.moveTo(x + width - 2, y + 2);
  context.lineTo(x + 2, y + height - 2);
  context.stroke();
}

/** Shortened texts by font and width. Measuring a text takes longer than drawing it. */
const CUTS = new Map<string, string>();
const CUTS_MAX = 20_000;

function cut(context: CanvasRenderingContext2D, text: string, width: number): string {
  const key = `${context.font} ${width} ${text}`;
  const known = CUTS.get(key);
  if (known !== undefined) return known;
  if (CUTS.size >= CUTS_MAX) CUTS.clear();
  const made = shortened(context, text, width);
  CUTS.set(key, made);
  return made;
}

/** Shortens a text to a width. It cuts the middle, because names of nodes often differ only at the end. */
function shortened(context: CanvasRenderingContext2D, text: string, width: number): string {
  if (context.measureText(text).width <= width) return text;
  for (let length = text.length - 1; length > 1; length--) {
    const shorter = `${text.slice(0, Math.ceil(length / 2))}…${text.slice(text.length - Math.floor(length / 2))}`;
    if (context.measureText(shorter).width <= width) return shorter;
  }
  return '';
}
