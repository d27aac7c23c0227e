/* Made by web/build.py from sources of this hash: 0d69ffe6c2a3110e0ca082e8999daeb80695d2da71117c2846d7d02f367c5ecf */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-zDoO4spXOjPsBpho+Lhwcgq11Rr3nLKuxd0uTLxkGrk='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
