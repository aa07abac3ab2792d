/** The console's frame: the header, the login, and the view that the address names. */
import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { applyTheme } from '../src/display/page/theme.js';
import type { Identity } from '../src/server/admin/console/views.ts';
import { Activity } from './activity.tsx';
import { type CallError, call, hasLogin, setLogin, useCall } from './api.ts';
import { Health } from './health.tsx';
import { Keys } from './keys.tsx';
import { Manual } from './manual.tsx';
import { Await, linkTo, manualLink, Tabs } from './parts.tsx';
import { Prompt } from './prompt.tsx';
import { Search } from './search.tsx';
import { Traffic } from './traffic.tsx';

const VIEWS = {
  health: 'Health',
  activity: 'Activity',
  traffic: 'Traffic',
  keys: 'Keys',
  search: 'Search',
  prompt: 'Prompt',
};
const IDENTITY_MS = 5000;

function App() {
  const [fragment, setFragment] = useState(location.hash);
  const [isDark, setDark] = useState(() => applyTheme().isDark);
  /** Counts changes of the login. Each one discards all that the previous user has seen. */
  const [logins, setLogins] = useState(0);
  const [wantsLogin, setWantsLogin] = useState(false);
  useEffect(() => {
    addEventListener('hashchange', () => setFragment(location.hash));
    setFragment(location.hash);
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => setDark(applyTheme().isDark));
  }, []);
  const identity = useCall<Identity>('identity', { logins: `${logins}` }, IDENTITY_MS);
  const [name, query] = fragment.slice(1).split('?');
  const view = Object.hasOwn(VIEWS, name) || name === 'manual' ? name : 'health';
  const params = new URLSearchParams(query);
  const onChange = (): void => {
    setLogins(logins + 1);
    setWantsLogin(false);
  };
  const logOut = (): void => {
    setLogin(null);
    onChange();
  };
  const content = () => {
    if (view === 'manual') return <Manual page={params.get('page') ?? ''} at={params.get('at') ?? ''} />;
    if (wantsLogin || identity.error?.status === 401) return <Login onDone={onChange} />;
    if (identity.value === undefined) return <Await loaded={identity}>{() => null}</Await>;
    if (view === 'health') return <Health />;
    if (view === 'activity') return <Activity key={isDark} span={params.get('span') ?? ''} />;
    if (!identity.value.showsData) return <NeedsSetting />;
    if (view === 'traffic') return <Traffic />;
    if (view === 'search') return <Search params={params} />;
    return view === 'keys' ? <Keys params={params} /> : <Prompt />;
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
          <p>{identity.value && `${identity.value.user} at node ${identity.value.node}`}</p>
        </div>
        <Tabs
          label="views"
          current={VIEWS[view as keyof typeof VIEWS]}
          links={Object.entries(VIEWS).map(([one, title]) => [title, linkTo(one)])}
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
      <main key={logins}>{content()}</main>
    </>
  );
}

function Login({ onDone }: { onDone: () => void }) {
  const [problem, setProblem] = useState('');
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setLogin({ user: `${form.get('user')}`, password: `${form.get('password')}` });
    await call('identity').then(onDone, ({ status, message }: CallError) => {
      setLogin(null);
      setProblem(status === 401 ? 'The user or the password is wrong.' : message);
    });
  };
  return (
    <form class="panel card" onSubmit={submit}>
      <h2>Log in</h2>
      <p class="faint">The console shows and does only what this user may.</p>
      <label>
        User <input name="user" autocomplete="username" autocapitalize="none" placeholder="default" />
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

render(<App />, document.body);
