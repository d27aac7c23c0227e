/* Made by web/build.py from sources of this hash: 4c33a8840339811801ffb55ebbd5c543cead26e8f360a1415e96e2cb8e718fe8 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-62WErhe7+lm3yN1G3pgErpi5Zj8Qh0RNLvN70LtNsVA='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
