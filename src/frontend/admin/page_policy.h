/* Made by web/build.py from sources of this hash: a19ce0d5096be41d5822531d2e0dd747dc3f45031cd31df1b220a168440fcbe3 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-8DjnRr5YOOF5mnLfjRyowp3Z5jE3vOHG+N46fq4vswQ='; style-src 'sha256-9yRXB0NRfHYOt344aqtfNGlSBtR48edl7d5d82eQoyE='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
