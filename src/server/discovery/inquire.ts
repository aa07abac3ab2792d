/** Sends one inquiry on a connection of its own, and waits for the answer. */
import { isSameStored, parseAddress } from '../../base/address.ts';
import { toError } from '../../base/errors.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { type NodeOptions, secretsOf } from '../options/node_options.ts';
import {
  checksDialled,
  DIALLED_HAS_NO_PROOF,
  type LoginReply,
  type NodeLogin,
  SecretExchange,
} from '../options/security.ts';
import { INQUIRY, INQUIRY_ANSWER, type Inquiry, type InquiryAnswer } from '../peers/inquiry.ts';
import type { KeyExchange, Offer, Proved } from '../peers/key_exchange.ts';
import { encodePeerFrame, type PeerFrame, PeerFrameReader, PREAMBLE } from '../peers/peer_protocol.ts';
import { explainFailure } from '../peers/peer_watch.ts';

export type Dialler = Pick<NodeOptions, 'network' | 'clock' | 'security' | 'secrets' | 'login'>;

/** How a member proves its key, and judges the node that answers. */
export interface MemberProofs {
  readonly keys: KeyExchange | null;
  readonly trusts: (proved: Proved) => boolean;
}

/** A member answers about its state at once. The other inquiries wait for the leader. */
const TIMEOUT_MS = { state: 3000, join: 10_000, removal: 5000, introduce: 5000 } as const;
/** Enough for the addresses of the largest cluster. */
export const ANSWER_BYTES_MAX = 128 * 1024;

/** Makes the inquiry by `MEMBER INQUIRE`. A failure becomes a `wait` answer. */
export function inquireByLogin(
  login: NodeLogin,
  to: string,
  inquiry: Inquiry,
  done: (answer: InquiryAnswer, reply: LoginReply) => void,
): void {
  login.ask(to, ['MEMBER', 'INQUIRE', JSON.stringify(INQUIRY.encode(inquiry))], (reply) =>
    done(answerIn(reply), reply),
  );
}

function answerIn({ type, text }: LoginReply): InquiryAnswer {
  if (type !== 'answered')
    return { type: 'wait', why: `the login of --user and --password-file fails: ${text}` };
  try {
    return INQUIRY_ANSWER.decode(JSON.parse(text));
  } catch (error) {
    return { type: 'wait', why: `its answer is not that of a node: ${toError(error).message}` };
  }
}

/**
 * Calls `done` once, and never before this returns. A failure becomes a `wait` answer. A node that is not a member logs in
 * if it is asked for a proof.
 * @returns A function that abandons the inquiry, so that `done` is not called.
 */
export function inquire(
  dialler: Dialler,
  to: string,
  inquiry: Inquiry,
  done: (answer: InquiryAnswer) => void,
  member?: MemberProofs,
): () => void {
  const { network, clock, security, login } = dialler;
  const address = parseAddress(to);
  if (!address.ok) {
    const timer = clock.after(0, () => done({ type: 'wait', why: address.why }));
    return () => timer.cancel();
  }
  const shared = security?.clusterSecret;
  let exchange =
    shared === undefined || shared.stage === 'accept'
      ? null
      : new SecretExchange(secretsOf(dialler), shared.secret, 'dialler', to);
  const reader = new PeerFrameReader(ANSWER_BYTES_MAX);
  const question = encodePeerFrame({
    kind: 'inquiry',
    inquiry,
    ...(member?.keys && { offer: member.keys.offer }),
  });
  let proved: Offer | null = null;
  let state: 'dialling' | 'open' | 'logging-in' | 'over' = 'dialling';
  const abandon = (): void => {
    state = 'over';
    timer.cancel();
    connection.destroy();
  };
  const end = (answer: InquiryAnswer): void => {
    if (state === 'over') return;
    abandon();
    done(answer);
  };
  const fail = (why: string): void => end({ type: 'wait', why });
  const onRefused = (why: string): void => {
    if (member !== undefined || !login?.addresses.some((one) => isSameStored(one, to))) {
      fail(
        member === undefined && login !== undefined
          ? `${to} needs a login, and gets it only if --peers or --other-nodes names it`
          : why,
      );
      return;
    }
    abandon();
    state = 'logging-in';
    inquireByLogin(login, to, inquiry, end);
  };
  const onFrame = (frame: PeerFrame): void => {
    if (frame.kind === 'turned-away') (frame.reason === 'no-proof' ? onRefused : fail)(frame.why);
    else if (frame.kind === 'key-proof' && frame.offer !== undefined && member?.keys) {
      const proof = member.keys.answer(frame.offer) ?? '';
      proved = member.keys.accepts(frame.proof) ? frame.offer : null;
      connection.write(encodePeerFrame({ kind: 'key-proof', proof }));
    } else if (frame.kind === 'inquiry-answer' && exchange === null) {
      if (member?.trusts({ isNode: checksDialled(security), offer: proved }) === false)
        fail(DIALLED_HAS_NO_PROOF);
      else end(frame.answer);
    } else if (frame.kind === 'challenge' && exchange?.otherNonce === null) {
      exchange.otherNonce = frame.nonce;
      connection.write(encodePeerFrame({ kind: 'proof', proof: exchange.proof }));
    } else if (frame.kind === 'proof' && exchange?.accepts(frame.proof) === true) {
      exchange = null;
      connection.write(question);
    } else fail('it has another cluster secret, or none');
  };
  const next = (): PeerFrame | null => {
    try {
      return state === 'open' ? reader.next() : null;
    } catch (error) {
      fail(`its answer is not that of a node: ${toError(error).message}`);
      return null;
    }
  };
  const onEnd = (): void => {
    if (state !== 'logging-in')
      fail('it closes the connection without an answer: it may have other TLS settings');
  };
  const timer = clock.after(TIMEOUT_MS[inquiry.type], () => fail(explainFailure(null)));
  const connection = network.connect(address.value, {
    onOpen: () => {
      if (state === 'over') return;
      state = 'open';
      const first = exchange && encodePeerFrame({ kind: 'challenge', nonce: exchange.nonce, to });
      connection.write(concatBytes([PREAMBLE, first ?? question]));
    },
    onData: (bytes) => {
      reader.push(bytes);
      for (let frame = next(); frame !== null; frame = next()) onFrame(frame);
    },
    onEnd,
    onClose: (error) => (state === 'dialling' ? fail(explainFailure(error)) : onEnd()),
  });
  return abandon;
}
