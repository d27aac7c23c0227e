/* Made by web/build.py from sources of this hash: b3823dea516874066c89ca27ca1a41bab22b3b2e7c982162d64fdb4b61d86ffa */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-AoGtZiqmHhU9QAJrbnDIu9D89k1zW9XCmDaVcjvn5es='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
