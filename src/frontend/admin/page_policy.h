/* Made by web/build.py from sources of this hash: bfa9040bc3092f684e9266fcc738ac2f5e13d45fe116ee835acef1fb0c202480 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-MxgXTb++MElO7xpe9OdyrelXpUydiLk1j8/ODdgPWak='; style-src 'sha256-lVfmMbcs4dZauTpoLq48FB3JR8iFfJNhMVkuv/NSR6s='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
