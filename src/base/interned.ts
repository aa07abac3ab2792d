/** The same text as the one string that V8 uses for its literals. Such strings are compared by address, others by a call. */
export function interned<Text extends string>(text: Text): Text {
  const holder: Record<string, null> = Object.create(null);
  holder[text] = null;
  return Object.keys(holder)[0] as Text;
}
