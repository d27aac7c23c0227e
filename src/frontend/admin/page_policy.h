/* Made by web/build.py from sources of this hash: 318a022ab2d46e15732d8eec74a4d8ad9112c069c6a7fea1149bedcf72c50280 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-DVZs1klwiF0YKzXdpC6iGi5zAsrknivxKarq8mxxM64='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
