/* Made by web/build.py from sources of this hash: d2d1680d9401a7624066d65253d91c630e031125128ce983309f64b21172b51d */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-pCEhIy8KLdeGeHUf8YMBYSySDxu8ezC00ijgJWHcksI='; style-src 'sha256-lVfmMbcs4dZauTpoLq48FB3JR8iFfJNhMVkuv/NSR6s='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
