/** The prompt. Enter sends all lines of the field on one connection, so a transaction is written with Shift+Enter. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { PromptAnswer } from '../src/server/admin/console/views.ts';
import { type CallError, call } from './api.ts';

const EXCHANGES_MAX = 100;

interface Exchange extends PromptAnswer {
  readonly text: string;
}

export function Prompt() {
  const [bucket, setBucket] = useState('default');
  const [exchanges, setExchanges] = useState<readonly Exchange[]>([]);
  const [text, setText] = useState('');
  const [isBusy, setBusy] = useState(false);
  /** How far the arrow keys have gone back. */
  const back = useRef(0);
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => {
    field.current?.focus();
    field.current?.scrollIntoView({ block: 'nearest' });
  }, [exchanges]);
  const send = async (event: Event): Promise<void> => {
    event.preventDefault();
    const typed = field.current?.value ?? '';
    if (isBusy || typed.trim() === '') return;
    setBusy(true);
    const answer = await call<PromptAnswer>('prompt', { bucket, text: typed }).catch(
      ({ status, message }: CallError) => ({
        bucket,
        replies: [
          { text: status === 0 ? `${message} The command may have taken effect.` : message, isError: true },
        ],
      }),
    );
    setExchanges([...exchanges, { ...answer, bucket, text: typed }].slice(-EXCHANGES_MAX));
    setBucket(answer.bucket);
    setText('');
    setBusy(false);
    back.current = 0;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) void send(event);
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    if (step === undefined || isBusy || text.includes('\n')) return;
    event.preventDefault();
    back.current = Math.max(0, Math.min(exchanges.length, back.current + step));
    setText(exchanges[exchanges.length - back.current]?.text ?? '');
  };
  return (
    <section class="panel prompt" aria-label="Prompt">
      <p class="faint">
        Commands run as your user, and changes are real. Shift+Enter adds a line, as a transaction needs.
      </p>
      <ol aria-live="polite">
        {exchanges.map((exchange) => (
          <li>
            <pre class="data">
              <b>{exchange.bucket}&gt;</b> {exchange.text}
            </pre>
            {exchange.replies.map((reply) => (
              <samp class={reply.isError ? 'data error' : 'data'}>{reply.text}</samp>
            ))}
          </li>
        ))}
      </ol>
      <form onSubmit={send}>
        <b class="data">{bucket}&gt;</b>
        <textarea
          ref={field}
          aria-label="Command"
          placeholder="SET x hello, GET x, USE orders …"
          rows={text.split('\n').length}
          value={text}
          readOnly={isBusy}
          spellcheck={false}
          autocapitalize="none"
          onInput={({ currentTarget }) => setText(currentTarget.value)}
          onKeyDown={onKeyDown}
        />
        <button type="submit" class="primary" disabled={isBusy}>
          Run
        </button>
      </form>
    </section>
  );
}
