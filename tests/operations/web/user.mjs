// What a user does in any view.
import { fits, origin, page, shoot } from "./page.mjs";

export const main = page.locator("main");
export const region = (name) => page.getByRole("region", { name, exact: true });
export const link = (name) => page.getByRole("link", { name, exact: true });

/** By keyboard alone: the form has the focus. */
export async function logIn(user, password, tab = page) {
  await tab.getByRole("heading", { name: "Log in to Quorate" }).waitFor();
  await tab.keyboard.type(user);
  await tab.keyboard.press("Tab");
  await tab.keyboard.type(password);
  await tab.keyboard.press("Enter");
  await tab.getByRole("button", { name: "Log out" }).waitFor();
}

export const visit = (path) => page.goto(`${origin}/#/${path}`);

export async function open(path, user, password) {
  await visit(path);
  await logIn(user, password);
}

export async function logOut() {
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByText("You have logged out.").waitFor();
}

export async function look(name) {
  await shoot(name);
  await fits(name);
}
