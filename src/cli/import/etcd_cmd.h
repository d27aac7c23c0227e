/* `quorate import etcd://...`. */
#pragma once

#include <stdbool.h>

bool etcd_import_is_named(int argc, char **argv); /* an argument is an etcd:// or etcds:// URL */
int etcd_import_main(int argc, char **argv);
void etcd_import_print_help(void);
