/* Made by web/build.py from sources of this hash: db0f10dba430b03cb2da04df31f60a3ef91283d4af447b776e963f54288738d8 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-UkJGFhT/KceIZFy/By4zDW21CjCTO85J8J2X/ngCI8o='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
