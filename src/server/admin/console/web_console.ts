/**
 * The console's paths on the admin port. `/` and the files under `/console/` are the same for everybody. The page then
 * posts JSON to `/console/api/NAME`, with the user's login in each request: there is no cookie and no session to steal.
 */
import type { IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import { fromLatin1 } from '../../../display/escape.ts';
import { itemsOf, textOf } from '../../../display/replies.ts';
import type { Node } from '../../node/node.ts';
import { type Caller, callerOf, mayRun, requestRefusal } from '../caller.ts';
import type { Answer, HttpCall, Routes } from '../http_port.ts';
import { enterableBuckets, identityOf, startBucket } from './access.ts';
import { listKeys, readValuePage } from './browse.ts';
import { History, TICK_MS } from './history.ts';
import { mergeLists } from './lists.ts';
import { type LocalClient, withLocalClient } from './local_client.ts';
import type { NodeAnswer, NodeQuestions } from './node_questions.ts';
import { isFromOwnPage, isKnownHost, PROTECTIVE_HEADERS, UNKNOWN_HOST } from './other_sites.ts';
import { overviewOf } from './overview.ts';
import { PROMPT_REPLY_BYTES_MAX, runLines } from './prompt.ts';
import { describeIndex, listIndexes, tryQuery } from './search.ts';
import { readSiteFile } from './site.ts';
import type { Gathered, Identity, NodeLists } from './views.ts';

export interface ConsoleOptions {
  /** Whether keys, values, clients and the prompt are served. */
  readonly showsData: boolean;
  /** The host names by which browsers may reach the console, besides `localhost`. */
  readonly names: readonly string[];
}

interface Call {
  readonly node: Node;
  readonly questions: NodeQuestions;
  readonly history: History;
  readonly caller: Caller;
  /** A field of the request, or the empty string. */
  readonly field: (name: string) => string;
}

type Served = Pick<Call, 'node' | 'questions'>;
type Route = (call: Call) => unknown;

/** With more shards, listings read this node's copies: a linearizable scan wakes every idle shard, which takes seconds. */
const FEW_SHARDS = 16;
const LISTING_AGE_MS = 60_000;
const STILL_SEARCHING = 'The search is still running, so bigger keys may follow.';
const CALLS_MAX = 32;
const BODY_BYTES_MAX = 1024 * 1024;
/** A page of a collection is far smaller, unless a few members are huge. One member always fits. */
const PAGE_REPLY_BYTES_MAX = 40 * 1024 * 1024;

/** These need a user who may run INFO, as /status does. */
const STATUS_ROUTES = new Map<string, Route>([
  ['overview', ({ node, questions, caller }) => overviewOf(node, questions, caller)],
  [
    'plots',
    ({ node, history, caller, field }) => ({
      ...history.plots(Number(field('spanMs')) || Number.POSITIVE_INFINITY),
      ...(!mayRun(caller, 'traffic|slots', node.internals.commands) && { heat: null }),
    }),
  ],
]);

/** These run commands as the user, so the user's rights decide. */
const DATA_ROUTES = new Map<string, Route>([
  ['big', gatherBigKeys],
  ...(['hot', 'slow', 'clients'] as const).map((name) => [name, (call: Call) => gather(call, name)] as const),
  ['start', (call) => startBucket(call, call.field('wanted'))],
  ['buckets', (call) => scanAsUser(call, (client) => enterableBuckets(call, client))],
  [
    'keys',
    (call) => {
      const [prefix, pattern, from] = ['prefix', 'pattern', 'from'].map(call.field);
      return scanAsUser(call, ({ ask }) => listKeys(ask, { prefix, pattern, from: from || prefix }));
    },
  ],
  [
    'value',
    (call) => {
      const [key, from, zoom, member, memberFrom] = ['key', 'from', 'zoom', 'member', 'memberFrom'].map(
        call.field,
      );
      return asUser(call, ({ ask }) =>
        readValuePage({ ask, key: fromLatin1(key), from, zoom, member, memberFrom }),
      );
    },
  ],
  [
    'indexes',
    (call) =>
      scanAsUser(call, async (client) =>
        listIndexes(client, await indexedBuckets(call, client), call.field('from')),
      ),
  ],
  ['index', (call) => scanAsUser(call, (client) => describeIndex(client, call.field('index')))],
  [
    'query',
    (call) => {
      const [index, query, sort, vector, from] = ['index', 'query', 'sort', 'vector', 'from'].map(call.field);
      return asUser(call, ({ send }) => tryQuery(send, { index, query, sort, vector, from }));
    },
  ],
  [
    'prompt',
    ({ node, caller, field }) =>
      withLocalClient({ node: node.internals, caller, replyBytesMax: PROMPT_REPLY_BYTES_MAX }, (client) =>
        runLines(client, field('text'), field('bucket') || 'default'),
      ),
  ],
]);

export class WebConsole {
  readonly routes: Routes = {
    '/': { answer: this.#guarded(() => serveFile('index.html')) },
    '/console/**:file': { answer: this.#guarded(({ params }) => serveFile(params.file)) },
    '/console/api/:name': {
      methods: ['POST'],
      answer: this.#guarded((call, served) => this.#call(call, served)),
    },
  };
  readonly #options: ConsoleOptions;
  readonly #history = new History();
  /** In flight. A call outlives its connection. */
  #calls = 0;
  /** Null while the node starts. */
  #served: Served | null = null;

  constructor(options: ConsoleOptions) {
    this.#options = options;
  }

  /** Starts to answer calls, and to record the history. */
  serve(node: Node, questions: NodeQuestions): void {
    this.#served = { node, questions };
    const record = async (): Promise<void> => {
      const atMs = Date.now();
      const answers = await questions.askAll('sample');
      const { leader, term } = node.replica.raft;
      const { map } = node.internals.shards;
      const shards = new Map(map.isSplit ? map.all.map((shard) => [shard.first, shard.leader]) : []);
      const samples = new Map(answers.flatMap((one) => (one.state === 'up' ? [[one.id, one.value]] : [])));
      this.#history.add(atMs, samples, { leader, term, shards });
    };
    // A sample of another version that cannot be read costs one tick, and must not end the node.
    const tick = (): void => void record().catch(() => {});
    tick();
    // A node that was removed is served again when it has joined anew.
    const timer = setInterval(
      () => (this.#served?.node === node ? tick() : clearInterval(timer)),
      TICK_MS,
    ).unref();
  }

  /** Adds the checks and headers that all paths of the console have. */
  #guarded(answer: (call: HttpCall, served: Served) => Promise<Answer>): (call: HttpCall) => Promise<Answer> {
    const checked = async (call: HttpCall): Promise<Answer> => {
      if (!isKnownHost(call.request.headers, this.#options.names)) return UNKNOWN_HOST;
      if (this.#served === null) return [503, 'the node is starting'];
      const refusal = requestRefusal(call.request, call.tls, this.#served.node.internals);
      return refusal === null ? await answer(call, this.#served) : [403, refusal];
    };
    return async (call) => {
      const [status, body, headers] = await checked(call);
      return [status, body, { ...PROTECTIVE_HEADERS, ...headers }];
    };
  }

  async #call({ request, tls, params: { name } }: HttpCall, served: Served): Promise<Answer> {
    const { node } = served;
    if (!isFromOwnPage(request.headers)) return [403, "only the console's own page may call this"];
    const closed = node.whyClosed();
    if (closed !== null) return [503, closed];
    const caller = await callerOf(request, tls, node.internals);
    // Without `www-authenticate` the browser neither asks for the password nor keeps it.
    if (caller === null) return [401, 'a user and its password are required'];
    const { showsData } = this.#options;
    const identity: Identity = { ...identityOf({ node, caller }), showsData };
    const route = name === 'identity' ? () => identity : (STATUS_ROUTES.get(name) ?? DATA_ROUTES.get(name));
    if (route === undefined) return [404, 'the console has no such call'];
    if (STATUS_ROUTES.has(name) && !mayRun(caller, 'info', node.internals.commands))
      return [403, 'NOPERM this user may not ask INFO'];
    if (DATA_ROUTES.has(name) && !showsData) return [403, 'this node runs without --admin-console data'];
    if (this.#calls >= CALLS_MAX) return [503, 'the console is busy: try again'];
    this.#calls++;
    try {
      const field = await readFields(request);
      if (node.isStopped) return [503, 'the node is stopping'];
      const value = await route({ ...served, history: this.#history, caller, field });
      return [200, JSON.stringify(value), { 'content-type': 'application/json' }];
    } catch (error) {
      return [400, toError(error).message];
    } finally {
      this.#calls--;
    }
  }
}

async function serveFile(name: string): Promise<Answer> {
  const file = await readSiteFile(name);
  if (file !== null) return [200, file.text, { 'content-type': file.type }];
  return [404, 'the console has no such file'];
}

async function gather<Name extends keyof NodeLists>(
  { questions, caller }: Call,
  name: Name,
): Promise<Gathered<unknown>> {
  const answers = await questions.askAll(name, caller);
  // An entry of the slow log does not say in which bucket its key is.
  if (name === 'slow' && !caller.rights.seesAll)
    return mergeLists('slow', (answers as NodeAnswer<NodeLists['slow'][]>[]).map(withoutKeys));
  return mergeLists(name, answers as NodeAnswer<NodeLists[Name][]>[]);
}

/** The nodes are asked about their walks twice, since the list may start a walk, and one may end just after it. */
async function gatherBigKeys(call: Call): Promise<Gathered<unknown>> {
  const before = await call.questions.askAll('searching');
  const { rows, gaps } = await gather(call, 'big');
  const answers = [...before, ...(await call.questions.askAll('searching'))];
  const isSearching = answers.some((one) => one.state === 'up' && one.value);
  return { rows, gaps: isSearching ? [STILL_SEARCHING, ...gaps] : gaps };
}

function withoutKeys(answer: NodeAnswer<NodeLists['slow'][]>): NodeAnswer<NodeLists['slow'][]> {
  if (answer.state !== 'up') return answer;
  return { ...answer, value: answer.value.map((row) => ({ ...row, command: row.command.split(' ')[0] })) };
}

/**
 * The buckets that the user may use, and that may have a search index. Trying the forbidden ones would fill the ACL LOG. The list
 * always has the default bucket, so that a user without the right to list indexes gets an error and not an empty page.
 */
async function indexedBuckets({ node, caller }: Call, client: LocalClient): Promise<string[]> {
  const { shards, commands } = node.internals;
  const { map, first } = shards;
  const groups = map.isSplit ? map.all.flatMap(({ hosted }) => hosted ?? []) : [first];
  const machines = shards.standby?.machines ?? groups.map(({ stateMachine }) => stateMachine);
  const others = new Set<string>();
  if (mayRun(caller, 'use', commands)) {
    // Every shard knows all indexes. A node without a shard must scan, and misses the buckets that have no keys.
    for (const { state } of machines)
      for (const { bucket } of state.catalogue.searches ?? []) others.add(bucket);
    if (groups.length === 0) for (const bucket of await listBuckets(client)) others.add(bucket);
  }
  return [...new Set(['default', ...[...others].sort()])].filter(
    (bucket) => caller.rights.check({ verb: 'use', bucket }, []) === null,
  );
}

async function listBuckets({ ask }: LocalClient): Promise<string[]> {
  return itemsOf(await ask('LIST', 'BUCKETS')).map(textOf);
}

function asUser(
  { node, caller, field }: Call,
  work: (client: LocalClient) => Promise<unknown>,
): Promise<unknown> {
  const bucket = field('bucket') || 'default';
  return withLocalClient({ node: node.internals, caller, bucket, replyBytesMax: PAGE_REPLY_BYTES_MAX }, work);
}

function scanAsUser(call: Call, work: (client: LocalClient) => Promise<unknown>): Promise<unknown> {
  return asUser(call, async (client) => {
    const { send } = client;
    const { shards, commands } = call.node.internals;
    // A user who may not change the read level keeps the default. Trying would fill the ACL LOG.
    if (shards.map.all.length <= FEW_SHARDS || !mayRun(call.caller, 'consistency', commands))
      return await work(client);
    await send('CONSISTENCY', 'STALE', 'MAXAGE', `${LISTING_AGE_MS}`);
    return await work(client).catch(async () => {
      // A stale read is refused while any shard changes its leader. A linearizable one waits.
      await send('CONSISTENCY', 'LINEARIZABLE');
      return await work(client);
    });
  });
}

/** @throws Error unless the body is a short JSON object. */
async function readFields(request: IncomingMessage): Promise<Call['field']> {
  if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX))
    throw new EnvelopeError('USAGE', `a call needs a length, of at most ${BODY_BYTES_MAX} bytes`);
  const fields = (await json(request)) as Record<string, unknown> | null;
  return (name) => (typeof fields?.[name] === 'string' ? fields[name] : '');
}
