/** Login and logout. The page is unmounted between sessions, so no answer to one user is left for the next. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { BASE, forget, logIn, logOut, resume } from "./api";

export interface Account {
  user: string; // empty: nobody has logged in
  logOut: () => void;
}

const MESSAGES = {
  needed: "",
  refused: "Wrong user name or password, or the user is disabled.",
  expired: "Your session has ended.",
  ended: "You have logged out.",
};
type Reason = keyof typeof MESSAGES;
const REASONS: Record<string, Reason> = { Basic: "refused", Session: "expired" }; // by the scheme that the node has refused

const otherTabs = new BroadcastChannel(`logout ${BASE}`);

export function askForLogin(): void {
  dispatchEvent(new CustomEvent("unauthorized", { detail: "" }));
}

function LogIn({ reason, onDone }: { reason: Reason; onDone: (user: string) => void }): JSX.Element {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const first = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => first.current?.focus(), []);
  useEffect(() => {
    document.title = "Log in – Quorate";
  }, []);
  const submit = async (): Promise<void> => {
    if (await logIn(user, password)) return onDone(user);
    setUser("");
    setPassword("");
    first.current?.focus();
  };
  return (
    <form class="login" onSubmit={(e) => { e.preventDefault(); void submit(); }}>
      <h1>Log in to Quorate</h1>
      <p class="quiet">Use an account of this cluster. You stay logged in until you log out or close this tab. The password is not stored.</p>
      {MESSAGES[reason] && <p class={reason === "refused" ? "refused" : "notice"} role="alert">{MESSAGES[reason]}</p>}
      <label>User<input ref={first} value={user} onInput={(e) => setUser(e.currentTarget.value)} autocomplete="username" required /></label>
      <label>Password<input type="password" value={password} onInput={(e) => setPassword(e.currentTarget.value)} autocomplete="current-password" /></label>
      <button type="submit">Log in</button>
    </form>
  );
}

export function Session({ children }: { children: (account: Account) => JSX.Element }): JSX.Element {
  const [state, set] = useState<{ user: string } | { reason: Reason }>(() => ({ user: resume() }));
  const lock = (reason: Reason): void => {
    if (reason === "refused" || reason === "expired") forget();
    else logOut();
    if (reason === "ended") history.replaceState(null, "", "#/"); // the URL may name a key
    set({ reason });
  };
  useLayoutEffect(() => {
    addEventListener("unauthorized", (e) => lock(REASONS[(e as CustomEvent<string>).detail] ?? "needed"));
    otherTabs.onmessage = () => lock("ended");
  }, []);
  if ("reason" in state) return <LogIn reason={state.reason} onDone={(user) => set({ user })} />;
  return children({ user: state.user, logOut: () => { otherTabs.postMessage(""); lock("ended"); } });
}
