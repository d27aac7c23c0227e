/* Made by web/build.py from sources of this hash: 09bd1ce0a5a68c9c2d5c34715394a2048830005fbda524e671cc99df5d784d25 */
#pragma once

/* clang-format off */
#define PAGE_POLICY "default-src 'none'; script-src 'sha256-PukSQI1BVBsTjGItepenuEHgkOeJPZbHR6lqdESR9kE='; style-src 'sha256-cX2yhdxV/aol2tphqV66eYAq95UStC7UpcLHeb3yF60='; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
