/** The console's frame: the header, the login, and the view that the address names. */
import { render } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { applyTheme } from '../src/display/page/theme.js';
import type { Identity, Subject } from '../src/server/admin/console/views.ts';
import { Activity } from './activity.tsx';
import { currentPlace, linkTo, useVisits, Visits } from './address.ts';
import { type CallError, call, hasLogin, setLogin, useCall } from './api.ts';
import { Health } from './health.tsx';
import { Keys } from './keys.tsx';
import { Manual } from './manual.tsx';
import { Await, Forbidden, manualLink, Tabs } from './parts.tsx';
import { forgetPromptBucket, Prompt } from './prompt.tsx';
import { Search } from './search.tsx';
import { Traffic } from './traffic.tsx';
import { User } from './user.ts';

const VIEWS = {
  health: 'Health',
  activity: 'Activity',
  traffic: 'Traffic',
  keys: 'Keys',
  search: 'Search',
  prompt: 'Prompt',
};
/** A view shows something to a user who may see one of these. The user starts in the first such view. */
const SUBJECTS: Readonly<Record<string, readonly Subject[] | undefined>> = {
  health: ['status'],
  activity: ['status'],
  keys: ['keys'],
  traffic: ['hot', 'big', 'slow', 'clients'],
  search: ['indexes'],
};
const IDENTITY_MS = 5000;

function mayOpen({ maySee }: Identity, view: string): boolean {
  return SUBJECTS[view]?.some((subject) => maySee.includes(subject)) ?? true;
}

function firstView(identity: Identity | undefined): string {
  if (!identity?.showsData) return 'health';
  return Object.keys(SUBJECTS).find((view) => mayOpen(identity, view)) ?? 'prompt';
}

/** Leaves the present address if it leads a user who has just logged in to a view or a bucket that is forbidden. */
async function leaveForbiddenPlace(identity: Identity): Promise<void> {
  const { view, fields } = currentPlace();
  const wanted = fields.bucket;
  if (Object.hasOwn(VIEWS, view) && !mayOpen(identity, view)) history.replaceState(null, '', '#');
  else if (wanted && (await call<string>('start', { wanted }).catch(() => wanted)) !== wanted)
    history.replaceState(null, '', linkTo(view));
}

function App() {
  const [isDark, setDark] = useState(() => applyTheme().isDark);
  /** Counts changes of the login. Each one discards all that the previous user has seen. */
  const [logins, setLogins] = useState(0);
  const [wantsLogin, setWantsLogin] = useState(false);
  useEffect(() => {
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => setDark(applyTheme().isDark));
  }, []);
  const identity = useCall<Identity>('identity', { logins: `${logins}` }, IDENTITY_MS);
  const { view: named, fields } = currentPlace();
  const view = Object.hasOwn(VIEWS, named) || named === 'manual' ? named : firstView(identity.value);
  const asksForLogin = wantsLogin || identity.error?.status === 401;
  const showsData = !asksForLogin && identity.value?.showsData === true;
  const showsPrompt = showsData && view === 'prompt';
  /** The latest address of each view, to which its tab leads back. */
  const places = useMemo(() => new Map<string, string>(), [logins]);
  if (showsData) places.set(view, linkTo(view, fields));
  // Links within a view start from the address, so that must name it.
  if (view !== named && identity.value && !asksForLogin) history.replaceState(null, '', linkTo(view));
  const onChange = (): void => {
    setLogins(logins + 1);
    setWantsLogin(false);
  };
  const logOut = (): void => {
    setLogin(null);
    forgetPromptBucket();
    if (view !== 'manual') history.replaceState(null, '', linkTo(view));
    onChange();
  };
  const content = () => {
    if (view === 'manual') return <Manual page={fields.page ?? ''} at={fields.at ?? ''} />;
    if (asksForLogin) return <Login onDone={onChange} />;
    if (identity.value === undefined) return <Await loaded={identity}>{() => null}</Await>;
    if (!mayOpen(identity.value, view)) return <Forbidden />;
    if (view === 'health') return <Health />;
    if (view === 'activity') return <Activity key={isDark} span={fields.span ?? ''} />;
    if (!showsData) return <NeedsSetting />;
    if (view === 'traffic') return <Traffic />;
    if (view === 'search') return <Search fields={fields} />;
    return view === 'keys' && <Keys fields={fields} />;
  };
  return (
    <>
      <header>
        <svg class="logo" viewBox="0 0 28 20" aria-hidden="true">
          <rect width="28" height="20" rx="4" />
          <path d="M4 5l10 7 10-7" />
        </svg>
        <div class="name">
          <h1>EnvelopeDB console</h1>
          <p>
            {identity.value &&
              `${identity.value.user} at node ${identity.value.node}${identity.value.isStandby ? ' of a read-only standby' : ''}`}
          </p>
        </div>
        <Tabs
          label="views"
          current={VIEWS[view as keyof typeof VIEWS]}
          links={Object.entries(VIEWS).map(([one, title]) => [title, places.get(one) ?? linkTo(one)])}
        />
        <div class="account">
          <a href={manualLink('web_console.md')}>Manual</a>
          {identity.value && (
            <button type="button" onClick={hasLogin() ? logOut : () => setWantsLogin(!wantsLogin)}>
              {(hasLogin() && 'Log out') || (wantsLogin ? 'Cancel' : 'Log in')}
            </button>
          )}
        </div>
      </header>
      <main key={logins}>
        <User.Provider value={identity.value}>
          {content()}
          {places.has('prompt') && <Prompt isShown={showsPrompt} />}
        </User.Provider>
      </main>
    </>
  );
}

function Login({ onDone }: { onDone: () => void }) {
  const [problem, setProblem] = useState('');
  const user = useRef<HTMLInputElement>(null);
  useEffect(() => user.current?.focus(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setLogin({ user: `${form.get('user')}`, password: `${form.get('password')}` });
    await call<Identity>('identity')
      .then(leaveForbiddenPlace)
      .then(onDone, ({ status, message }: CallError) => {
        setLogin(null);
        setProblem(status === 401 ? 'The user or the password is wrong.' : message);
      });
  };
  return (
    <form class="panel card" onSubmit={submit}>
      <h2>Log in</h2>
      <p class="faint">The console shows and does only what this user may.</p>
      <label>
        User{' '}
        <input ref={user} name="user" autocomplete="username" autocapitalize="none" placeholder="default" />
      </label>
      <label>
        Password <input name="password" type="password" autocomplete="current-password" />
      </label>
      {problem && (
        <p class="notice bad" role="alert">
          {problem}
        </p>
      )}
      <button type="submit" class="primary">
        Log in
      </button>
    </form>
  );
}

function NeedsSetting() {
  return (
    <section class="panel card">
      <h2>This console shows no data</h2>
      <p>
        Start the node with <code>--admin-console data</code> to see keys, indexes and clients, and to use the
        prompt.
      </p>
      <a href={manualLink('web_console.md#access')}>Who can then see them</a>
    </section>
  );
}

function Page() {
  return (
    <Visits.Provider value={useVisits()}>
      <App />
    </Visits.Provider>
  );
}

render(<Page />, document.body);
