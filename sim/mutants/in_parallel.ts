/** Gives each item to the next free job. */
export async function runInParallel<T>(
  items: readonly T[],
  jobs: number,
  work: (item: T, job: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const run = async (_none: unknown, job: number): Promise<void> => {
    while (next < items.length) await work(items[next++], job);
  };
  await Promise.all(Array.from({ length: Math.min(jobs, items.length) }, run));
}
