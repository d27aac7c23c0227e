/* Made by web/build.py from sources of this hash: fe09646ecb28388a79b879dc09933f6aa1e3fe8b31a07b0c61c3280e1a3a2427 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-IKfs1ju3Hs74Mxa16WxnwvTC2KKVQDvWCjGAXf9CHzg='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
