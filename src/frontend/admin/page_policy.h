/* Made by web/build.py from sources of this hash: f6b577f82f3cee47a2193ad8c7c13d78ede4ab5108c49cdb356d75994628abb8 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-MwEe3C9FQ3yqjIqZ5sR22B8rTKuUfoc6D9+ZRrFkbl4='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
