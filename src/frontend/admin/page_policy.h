/* Made by web/build.py from sources of this hash: d129bb883c4116c174039f20b07d305f58ff6d549cdd6a2a582877aa69e3b8f1 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-DdvDRp6AsGKz3miM6H4byUu78MNFrIwR6oeGfAttBlo='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
