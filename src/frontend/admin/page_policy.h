/* Made by web/build.py from sources of this hash: 980cc8bdade5ba4dfe505af73d34f70ee672a63c324f9bc7e7a4a017ae4e3aa2 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-UXUQZrBrLj66c2Nfs8Cn+SGZcNue8+Fi5GG0Lijjim0='; style-src 'sha256-cX2yhdxV/aol2tphqV66eYAq95UStC7UpcLHeb3yF60='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
