/** The words for each kind of a client's events. */
export type EventTexts<Event extends { readonly kind: string }> = {
  readonly [Kind in Event['kind']]: (event: Event & { readonly kind: Kind }) => string;
};

export function eventText<Event extends { readonly kind: string }>(texts: EventTexts<Event>, event: Event): string {
  return texts[event.kind as Event['kind']](event);
}
