/** Loads a page of the manual, and scrolls to a heading. */
import { useEffect, useMemo, useState } from 'preact/hooks';
import { renderMarkdown } from './markdown.tsx';

export function Manual({ page, at }: { page: string; at: string }) {
  const [text, setText] = useState('');
  useEffect(() => {
    let isOver = false;
    const missing = 'The manual has no such page.';
    const read = async (): Promise<string> => {
      const response = /^[\w/]+\.md$/.test(page) ? await fetch(`console/manual/${page}`) : null;
      return response?.ok ? await response.text() : missing;
    };
    void read()
      .catch(() => 'The node that serves this page does not answer.')
      .then((loaded) => isOver || setText(loaded));
    return () => {
      isOver = true;
    };
  }, [page]);
  useEffect(() => {
    (document.getElementById(`at-${at}`) ?? document.body).scrollIntoView();
  }, [text, at]);
  const content = useMemo(() => renderMarkdown(text, page), [text, page]);
  return <article class="panel manual">{content}</article>;
}
