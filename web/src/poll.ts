/** When components ask the node: again and again, a page at a time, or when the user acts. */
import { useEffect, useState } from "preact/hooks";
import { isDenied, reasonOf } from "./api";

const EVERY = 3000;
export const ONCE = 0;

export interface Polled<T> {
  value?: T; // the latest answer, which outlives a failure
  problem?: string;
  denied?: boolean;
}

/** A change of `subject` starts anew. `every` may be ONCE. A lack of rights ends the polling, because each refusal is a line in the audit log. */
export function usePolled<T>(subject: string, ask: () => Promise<T>, every = EVERY): Polled<T> {
  const [state, set] = useState<Polled<T>>({});
  useEffect(() => {
    let timer = 0;
    let ended = false;
    const look = async (): Promise<void> => {
      try {
        const value = await ask();
        if (!ended) set({ value });
      } catch (e) {
        if (!ended) set((old) => (isDenied(e) ? { problem: reasonOf(e), denied: true } : { value: old.value, problem: reasonOf(e) }));
        if (isDenied(e)) return;
      }
      if (!ended && every) timer = window.setTimeout(look, document.hidden ? 5 * every : every);
    };
    void look();
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [subject]);
  return state;
}

export interface Page<T, Cursor> {
  rows: T[];
  next?: Cursor; // absent: that was all
}

export interface Paged<T> extends Polled<T[]> {
  more?: () => void; // absent at the end, and while a page is being read
  isWhole?: boolean;
}

/** A list that is read a page at a time. Give the component a `key` that changes with the subject. */
export function usePaged<T, Cursor>(ask: (from?: Cursor) => Promise<Page<T, Cursor>>): Paged<T> {
  const [state, set] = useState<Paged<T>>({});
  const read = async (before?: T[], from?: Cursor): Promise<void> => {
    set({ value: before });
    try {
      const { rows, next } = await ask(from);
      const value = [...before ?? [], ...rows];
      set(next === undefined ? { value, isWhole: true } : { value, more: () => void read(value, next) });
    } catch (e) {
      set({ value: before, problem: reasonOf(e), denied: isDenied(e), more: () => void read(before, from) });
    }
  };
  useEffect(() => void read(), []);
  return state;
}

export interface Action {
  isBusy: boolean;
  said: string; // the progress, or the result
  problem: string;
  /** Ignored while other work runs. The work returns its result in words. */
  run: (work: (progress: (text: string) => void) => Promise<string>) => void;
}

/** Something that the user starts, like an upload. */
export function useAction(): Action {
  const [state, set] = useState({ isBusy: false, said: "", problem: "" });
  const run: Action["run"] = (work) => {
    if (state.isBusy) return;
    const progress = (said: string): void => set({ isBusy: true, said, problem: "" });
    progress("");
    work(progress).then(
      (said) => set({ isBusy: false, said, problem: "" }),
      (e) => set({ isBusy: false, said: "", problem: `${isDenied(e) ? "No permission: " : ""}${reasonOf(e)}` }));
  };
  return { ...state, run };
}

const TYPING_MS = 250;

/** The text, once it has not changed for a moment. */
export function useSettled(text: string): string {
  const [settled, set] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => set(text), TYPING_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}
