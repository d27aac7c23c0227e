/* Made by web/build.py from sources of this hash: 23fc2c3cc79f7ac483cc8726fabf5f3dab87f0c930228bed3163ed59f8c6dcf9 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-AB6CajQJP1Rp8XWtV3qJbk6n/Ns/bpe5zBN1+fkhpug='; style-src 'sha256-9yRXB0NRfHYOt344aqtfNGlSBtR48edl7d5d82eQoyE='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
