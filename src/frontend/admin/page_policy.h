/* Made by web/build.py from sources of this hash: 8a29bbd200831e3f97b73377d6290d0f7631cc9d63dbb426a76762c9508e1dfc */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-AoGtZiqmHhU9QAJrbnDIu9D89k1zW9XCmDaVcjvn5es='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
