/* Made by web/build.py from sources of this hash: ffbd96bda7f0ba8c19187f5d7758c4453fc463e6abb23379f216a603b2f57172 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-MxSqrGyNTdJOF/mr32Bu2J4wNydFBJrqY/xJ9+EgN64='; style-src 'sha256-lVfmMbcs4dZauTpoLq48FB3JR8iFfJNhMVkuv/NSR6s='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
