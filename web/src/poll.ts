/** Asks again and again while a component is shown. */
import { useEffect, useState } from "preact/hooks";
import { Refused } from "./api";

const EVERY = 3000;

export interface Polled<T> {
  value?: T;
  problem?: string;
}

/** A change of `subject` starts anew. A lack of rights ends the polling, because each refusal is a line in the audit log. */
export function usePolled<T>(subject: string, ask: () => Promise<T>): Polled<T> {
  const [state, set] = useState<Polled<T>>({});
  useEffect(() => {
    let timer = 0;
    let ended = false;
    const look = async (): Promise<void> => {
      try {
        const value = await ask();
        if (!ended) set({ value });
      } catch (e) {
        if (!ended) set({ problem: e instanceof Refused ? e.message : "This node does not answer." });
        if (e instanceof Refused && e.status === 403) return;
      }
      if (!ended) timer = window.setTimeout(look, document.hidden ? 5 * EVERY : EVERY);
    };
    void look();
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [subject]);
  return state;
}
