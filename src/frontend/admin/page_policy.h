/* Made by web/build.py from sources of this hash: 1fbfc111c47b5893fd19d325baac60de677ec7203d18d33b98c031aa9d4becf7 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-aLYFSjynnGZLIXhYMc2mqVXivScGGYyHLqdPG6ApLcg='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
