/** The stemmers of NLP.js, which has no types. The packages' main modules would also load their tables of sentiments. */
declare module '@nlpjs/*' {
  class Stemmer {
    setCurrent(word: string): void;
    innerStem(): void;
    getCurrent(): string;
    /** Only Tagalog has it. */
    removeInfix(word: string): string;
  }
  export = Stemmer;
}
