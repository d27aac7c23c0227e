/* Made by web/build.py from sources of this hash: 0bae766d7f35807b036a96d5f4f10aeb8bfb1cf571834337546cdcda2e3c4689 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-sVSm9DZE210fE7l8fBnNjIeXGafVGsNczaLmr/zEF9w='; style-src 'sha256-9yRXB0NRfHYOt344aqtfNGlSBtR48edl7d5d82eQoyE='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
