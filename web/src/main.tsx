import { render, type JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Buckets } from "./buckets";
import { Console } from "./console";
import { Etcd } from "./etcd";
import { Events } from "./events";
import { capitalized, ms } from "./format";
import { Fault, Health, Moves, verdict } from "./health";
import { History } from "./history";
import { HotKeys } from "./hot_keys";
import { Keys } from "./keys";
import { KeyspaceDetails, KeyspaceList, OwnView } from "./keyspace_details";
import { Keyspaces } from "./keyspaces";
import { NodeDetails, NodeList } from "./node_details";
import { Nodes } from "./nodes";
import { Denied } from "./parts";
import { Resources } from "./resources";
import { href, setParams, useRoute, type Route } from "./route";
import { Safety } from "./safety";
import { REGISTRY, Services } from "./services";
import { type Account, Session } from "./session";
import { servesRedis, useSurvey, type Live, type Survey } from "./survey";
import { TopicBrowser } from "./topic_browser";
import { Topics } from "./topics";
import { Users } from "./users";

const VIEWS = ["", "nodes", "keyspaces", "keys", "topics", "buckets", "etcd", "console", "safety", "resources", "history", "events", "users"];

function titleOf(view: string): string {
  return view === "etcd" ? view : capitalized(view || "cluster");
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

/** The node that gave this page may be the one that is gone: others have the same page. */
function Lost({ live }: { live: Live }): JSX.Element | null {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = live.problem ? setInterval(() => tick((n) => n + 1), 1000) : 0;
    return () => clearInterval(timer);
  }, [live.problem]);
  if (!live.problem || live.denied) return null;
  const others = live.survey?.nodes.filter((n) => n.id !== live.survey?.self && n.answers && n.admin) ?? [];
  return (
    <div class="lost" role="alert">
      <b>No update from this node{live.at ? ` for ${ms(Date.now() - live.at)}` : ""}:</b> {live.problem}.{live.survey && " The page shows the last known state."}
      {others.length > 0 && <> Open this page on {others.slice(0, 4).map((n) => <a key={n.id} href={`${location.protocol}//${n.admin}/${location.hash}`}>node {n.id}</a>)}</>}
    </div>
  );
}

function redisKeyspaces(survey: Survey): string[] {
  return survey.keyspaces.filter(servesRedis).map((k) => k.name);
}

function Overview({ live, survey, theme }: { live: Live; survey: Survey; theme: string }): JSX.Element {
  const [cut, setCut] = useState<ReadonlySet<number>>(new Set());
  return (
    <>
      <Health survey={survey} isOutdated={Boolean(live.problem)} />
      <Moves survey={survey} />
      <Nodes live={live} survey={survey} cut={cut} onCut={setCut} />
      <Keyspaces live={live} survey={survey} cut={cut} theme={theme} />
      <Topics live={live} survey={survey} cut={cut} />
      {redisKeyspaces(survey).includes(REGISTRY) && <Services />}
      <HotKeys />
    </>
  );
}

function View({ route, live, theme }: { route: Route; live: Live; theme: string }): JSX.Element | null {
  const { view, name, params } = route;
  const survey = live.survey;
  if (view === "users" && (survey || live.denied)) return <Users params={params} />; // needs another right than the survey
  if (live.denied) return <Denied reason={live.problem} />;
  if (!survey) return live.problem ? null : <p class="quiet" role="status">Loading the cluster state…</p>;
  const keyspace = params.get("keyspace") ?? "default";
  const chosen = survey.keyspaces.find((k) => k.name === keyspace) ?? survey.keyspaces.find((k) => k.topic?.name === keyspace);
  if ((view === "keys" || view === "console") && chosen && !servesRedis(chosen))
    return <p class="notice">“{keyspace}” has no Redis keys. <OwnView keyspace={chosen} /></p>;
  switch (view) {
    case "": return <Overview live={live} survey={survey} theme={theme} />;
    case "nodes": return name ? <NodeDetails key={name} survey={survey} name={name} /> : <NodeList survey={survey} />;
    case "keyspaces": return name ? <KeyspaceDetails key={name} survey={survey} name={name} /> : <KeyspaceList survey={survey} params={params} />;
    case "history": return <History survey={survey} params={params} theme={theme} />;
    case "events": return <Events survey={survey} params={params} />;
    case "keys": return <Keys names={redisKeyspaces(survey)} name={keyspace} keyspace={chosen} params={params} />;
    case "topics": return <TopicBrowser survey={survey} params={params} />;
    case "buckets": return <Buckets survey={survey} params={params} />;
    case "etcd": return <Etcd survey={survey} params={params} />;
    case "safety": return <Safety survey={survey} params={params} isOutdated={Boolean(live.problem)} />;
    case "resources": return <Resources survey={survey} params={params} />;
    case "console": return <Console names={redisKeyspaces(survey)} keyspace={keyspace} onKeyspace={(to) => setParams({ keyspace: to })} />;
    default: return <p class="notice">This page has no view “{view}”. <a href="#/">Show the cluster</a></p>;
  }
}

function Page({ account, theme, onTheme }: { account: Account; theme: string; onTheme: () => void }): JSX.Element {
  const route = useRoute();
  const live = useSurvey();
  const main = useRef<HTMLElement>(null);
  const survey = live.survey;
  const state = survey && verdict(survey, Boolean(live.problem));
  useEffect(() => {
    const health = state ? `${live.problem ? "? " : state.tone === "well" ? "" : "! "}${state.words} – ` : "";
    document.title = `${route.view ? `${titleOf(route.view)} – ` : ""}${health}Quorate`;
  }, [state?.words, live.problem, route.view]);
  useEffect(() => {
    scrollTo(0, 0);
    if (document.activeElement === document.body) main.current?.focus({ preventScroll: true }); // the focused link is gone
  }, [route.view, route.name]);
  const linkTo = (view: string): string => href([view], view === "keys" || view === "console" ? { keyspace: route.params.get("keyspace") } : {});
  return (
    <>
      <header>
        <a class="mark" href="#/">Quorate</a>
        <nav aria-label="Views">
          {VIEWS.map((view) => <a key={view} href={linkTo(view)} aria-current={route.view === view ? "page" : undefined}>{titleOf(view)}</a>)}
        </nav>
        {state && route.view !== "" && <a href="#/" class={`state ${state.tone}`}>{state.words}</a>}
        <span class="where quiet">{survey && `node ${survey.self}, cluster ${survey.cluster.slice(0, 8)}`}</span>
        <span class="account">
          {account.user && <><b title={account.user}>{account.user}</b><button onClick={account.logOut}>Log out</button></>}
          <button onClick={onTheme}>{theme === "dark" ? "Light" : "Dark"}</button>
        </span>
      </header>
      <Lost live={live} />
      {survey && !live.problem && <Fault survey={survey} />}
      <main ref={main} tabIndex={-1}><View route={route} live={live} theme={theme} /></main>
    </>
  );
}

function App(): JSX.Element {
  const [theme, turn] = useTheme();
  return <Session>{(account) => <Page account={account} theme={theme} onTheme={turn} />}</Session>;
}

render(<App />, document.body);
