/* Made by web/build.py from sources of this hash: 413d4b029bd559f1e0d6822f68755815c59fd01e578ca3126c9785298445c400 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-XgkN3OZD8suA6Gu7it1EUEjB59BijSr8Mo20TCJ7Szo='; style-src 'sha256-cX2yhdxV/aol2tphqV66eYAq95UStC7UpcLHeb3yF60='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
