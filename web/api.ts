/** Calls to the node that serves the page. The login stays in this module's memory, and is sent with each call. */
import { useEffect, useState } from 'preact/hooks';

const PATIENCE_MS = 15_000;
const RETRY_MS = 2000;
const RETRIES_MAX = 3;
let authorization: string | null = null;

export class CallError extends Error {
  /** 0: there was no answer. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The UTF-8 of a text, with one character for each byte, as keys travel. */
export function bytesOf(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

export function setLogin(login: { user: string; password: string } | null): void {
  authorization = login && `Basic ${btoa(bytesOf(`${login.user}:${login.password}`))}`;
}

export function hasLogin(): boolean {
  return authorization !== null;
}

type Fields = Readonly<Record<string, string>>;

/** @throws CallError */
export async function call<Value>(name: string, fields: Fields = {}): Promise<Value> {
  const silence = (): never => {
    throw new CallError(
      0,
      'The node that serves this page does not answer. Open the console of another node.',
    );
  };
  // The browser adds the login that it keeps for /status. `credentials: 'omit'` would withhold a certificate too.
  const login = authorization === null ? { 'envelopedb-login': 'none' } : { authorization };
  const response = await fetch(`console/api/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...login },
    body: JSON.stringify(fields),
    signal: AbortSignal.timeout(PATIENCE_MS),
  }).catch(silence);
  const text = await response.text().catch(silence);
  if (!response.ok) throw new CallError(response.status, text.trim());
  return JSON.parse(text) as Value;
}

export interface Loaded<Value> {
  /** The last answer. It stays while later calls get none. */
  readonly value?: Value | undefined;
  readonly error?: CallError;
}

/** Calls now and when the fields change, and again `everyMs` after each answer while the page is visible. */
export function useCall<Value>(name: string, fields: Fields = {}, everyMs?: number): Loaded<Value> {
  const key = JSON.stringify([name, fields]);
  const [state, setState] = useState<Loaded<Value> & { key?: string }>({});
  useEffect(() => {
    let isOver = false;
    let timer: number | undefined;
    let last: Value | undefined;
    let retries = 0;
    const load = async (): Promise<void> => {
      if (!document.hidden || last === undefined) {
        const loaded = await call<Value>(name, fields).then(
          (value) => ({ value }),
          (error: CallError) => ({ value: error.status === 0 ? last : undefined, error }),
        );
        if (isOver) return;
        last = loaded.value;
        setState({ key, ...loaded });
        // Repeating a wrong password would delay the user's other logins.
        if ('error' in loaded && loaded.error.status === 401) return;
        // A read may have met an election.
        if ('error' in loaded && everyMs === undefined && retries++ < RETRIES_MAX)
          timer = window.setTimeout(load, RETRY_MS);
      }
      if (everyMs !== undefined) timer = window.setTimeout(load, everyMs);
    };
    void load();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [key]);
  return state.key === key ? state : {};
}
