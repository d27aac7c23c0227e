/* Made by web/build.py from sources of this hash: f05ea207052d0f07acae9b2f662e7a2be04d04fa47b952f6f180d25da1ec148b */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-qf4G5VaK2WPmwPqmp2v3QCK4bRZKaJCIQqLtt9FiCKs='; style-src 'sha256-DzA7L+S6WAcXjWnl8tVhCWaqIYGyBonQgfti1lAY69Y='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
