import { render, type JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { logIn } from "./api";
import { Console } from "./console";
import { ms } from "./format";
import { Health, Moves, verdict } from "./health";
import { HotKeys } from "./hot_keys";
import { Keys } from "./keys";
import { Keyspaces } from "./keyspaces";
import { Nodes } from "./nodes";
import { REGISTRY, Services } from "./services";
import { useSurvey, type Live } from "./survey";
import { Topics } from "./topics";

const VIEWS: [hash: string, name: string][] = [["", "Cluster"], ["keys", "Keys"], ["console", "Console"]];

function useView(): string {
  const read = (): string => location.hash.replace(/^#\/?/, "");
  const [view, set] = useState(read());
  useEffect(() => {
    const on = (): void => set(read());
    addEventListener("hashchange", on);
    return () => removeEventListener("hashchange", on);
  }, []);
  return VIEWS.some(([h]) => h === view) ? view : "";
}

/** Light or dark as the system has it, until somebody chooses. */
function useTheme(): [string, () => void] {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const [chosen, choose] = useState(localStorage.getItem("theme") ?? "");
  const [dark, setDark] = useState(system.matches);
  useEffect(() => {
    const on = (): void => setDark(system.matches);
    system.addEventListener("change", on);
    return () => system.removeEventListener("change", on);
  }, []);
  const theme = chosen || (dark ? "dark" : "light");
  document.documentElement.dataset["theme"] = theme;
  return [theme, () => {
    const next = theme === "dark" ? "light" : "dark";
    localStorage.setItem("theme", next);
    choose(next);
  }];
}

function LogIn({ refused, onDone }: { refused: boolean; onDone: () => void }): JSX.Element {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  return (
    <form class="login" onSubmit={(e) => { e.preventDefault(); logIn(user, password); setPassword(""); onDone(); }}>
      <h1>Log in to Quorate</h1>
      <p class="quiet">Use an account of this cluster. The password stays in memory until you close the page.</p>
      {refused && <p class="refused" role="alert">Wrong user name or password.</p>}
      <label>User<input value={user} onInput={(e) => setUser(e.currentTarget.value)} autocomplete="username" autofocus required /></label>
      <label>Password<input type="password" value={password} onInput={(e) => setPassword(e.currentTarget.value)} autocomplete="current-password" /></label>
      <button type="submit">Log in</button>
    </form>
  );
}

/** The node that gave this page may be the one that is gone: others have the same page. */
function Lost({ live }: { live: Live }): JSX.Element | null {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = live.problem ? setInterval(() => tick((n) => n + 1), 1000) : 0;
    return () => clearInterval(timer);
  }, [live.problem]);
  if (!live.problem) return null;
  const others = live.survey?.nodes.filter((n) => n.id !== live.survey?.self && n.answers && n.admin) ?? [];
  return (
    <div class="lost" role="alert">
      <b>No update from this node{live.at ? ` for ${ms(Date.now() - live.at)}` : ""}:</b> {live.problem}.{live.survey && " The page shows the last known state."}
      {others.length > 0 && <> Open this page on {others.slice(0, 4).map((n) => <a key={n.id} href={`${location.protocol}//${n.admin}/${location.hash}`}>node {n.id}</a>)}</>}
    </div>
  );
}

function App(): JSX.Element {
  const view = useView();
  const [theme, turn] = useTheme();
  const [locked, lock] = useState(false);
  const [refused, setRefused] = useState(false); // it was tried
  const [cut, setCut] = useState<ReadonlySet<number>>(new Set());
  const [keyspace, setKeyspace] = useState("default");
  const live = useSurvey(locked);
  const survey = live.survey;
  useEffect(() => {
    const on = (e: Event): void => {
      setRefused((e as CustomEvent<boolean>).detail);
      lock(true);
    };
    addEventListener("unauthorized", on);
    return () => removeEventListener("unauthorized", on);
  }, []);
  const state = survey && verdict(survey);
  useEffect(() => {
    document.title = state ? `${live.problem ? "?" : state.tone === "well" ? "" : "! "}${state.words} – Quorate` : "Quorate";
  }, [state?.words, live.problem]);
  if (locked) return <LogIn refused={refused} onDone={() => lock(false)} />;
  const names = survey?.keyspaces.filter((k) => k.name !== "core" && k.model !== "topic" && k.model !== "coordinator").map((k) => k.name) ?? ["default"];
  return (
    <>
      <header>
        <a class="mark" href="#/">Quorate</a>
        <nav aria-label="Views">
          {VIEWS.map(([hash, name]) => <a key={hash} href={`#/${hash}`} aria-current={view === hash ? "page" : undefined}>{name}</a>)}
        </nav>
        {state && view !== "" && <a href="#/" class={`state ${state.tone}`}>{state.words}</a>}
        <span class="where quiet">{survey && `node ${survey.self}, cluster ${survey.cluster.slice(0, 8)}`}</span>
        <button class="theme" onClick={turn}>{theme === "dark" ? "Light" : "Dark"}</button>
      </header>
      <Lost live={live} />
      <main>
        {!survey && !live.problem && <p class="quiet">Loading the cluster state…</p>}
        {survey && view === "" && (
          <>
            <Health survey={survey} />
            <Moves survey={survey} />
            <Nodes live={live} survey={survey} cut={cut} onCut={setCut} />
            <Keyspaces live={live} survey={survey} cut={cut} theme={theme} />
            <Topics live={live} survey={survey} cut={cut} />
            {names.includes(REGISTRY) && <Services />}
            <HotKeys />
          </>
        )}
        {view === "keys" && <Keys names={names} keyspace={keyspace} isEtcd={Boolean(survey?.keyspaces.find((k) => k.name === keyspace)?.etcd)} onKeyspace={setKeyspace} />}
        {view === "console" && <Console names={names} keyspace={keyspace} onKeyspace={setKeyspace} />}
      </main>
    </>
  );
}

render(<App />, document.body);
