/** Types of Node's globals for the package's declarations, with fallbacks for programs compiled without `@types/node`. */
type Globals = typeof globalThis;

/** `AbortSignal` */
export type Signal = Globals extends { readonly AbortSignal: { readonly prototype: infer S } }
  ? S
  : {
      readonly aborted: boolean;
      readonly reason?: unknown;
      throwIfAborted(): void;
      addEventListener(type: 'abort', listener: () => void): void;
      removeEventListener(type: 'abort', listener: () => void): void;
    };

/** `Buffer` */
export type NodeBuffer = Globals extends {
  readonly Buffer: { isBuffer(value: unknown): value is infer B };
}
  ? B
  : Uint8Array;
