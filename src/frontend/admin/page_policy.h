/* Made by web/build.py from sources of this hash: 08716db2af6a67f8792deade60ae08e16ead14ef1890f0009504f287590cceca */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-NpXudErj4LDtBfQ/Z9kSAV+MeO8GnEv9foc0YuigP7Y='; style-src 'sha256-m2iH5n+4hFkAl3TfqcJrX0aiYJkubsft6zG/woyh9Bw='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
