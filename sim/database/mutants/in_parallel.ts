/** Gives each item to the next free job. After an error it begins no more, and throws once the running ones have ended. */
export async function runInParallel<T>(
  items: readonly T[],
  jobs: number,
  work: (item: T, job: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const errors: unknown[] = [];
  const run = async (_none: unknown, job: number): Promise<void> => {
    while (next < items.length && errors.length === 0)
      await work(items[next++], job).catch((error) => errors.push(error));
  };
  await Promise.all(Array.from({ length: Math.min(jobs, items.length) }, run));
  if (errors.length > 0) throw errors[0];
}
