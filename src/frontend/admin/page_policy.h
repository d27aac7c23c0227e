/* Made by web/build.py from sources of this hash: d29361f9d9e199680943e667154d5791f36607c01a4d3b22102dd1209de957ca */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-hcXmpn4EJpu3T2hQM4jUztgDFehC4oxTTriAwnQdtd4='; style-src 'sha256-cX2yhdxV/aol2tphqV66eYAq95UStC7UpcLHeb3yF60='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
