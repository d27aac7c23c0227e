#include "cli/common/commands.h"
#include "cli/common/complete.h"
#include "cli/common/man.h"

#include <stdio.h>
#include <string.h>

static void print_all(void)
{
    printf("quorate: a " QUORATE_SUMMARY ".\n\n"
           "Usage: quorate COMMAND [FLAGS]\n");
    for (const struct command *c = commands_table; c->name; c++) {
        if (c == commands_table || c->task != c[-1].task) printf("\n%s:\n", c->task);
        printf("  %-15s %s\n", c->name, c->summary);
    }
    printf("\n"
           "With QUORATE_PROFILE=FILE, commands take their node, TLS settings and login from that "
           "profile.\n"
           "Each command has --help. Paths that begin with docs/ are pages of the manual. Packages "
           "install\n"
           "the manual under share/doc/quorate, for example /usr/share/doc/quorate.\n\n"
           "Examples:\n"
           "  quorate demo                       run a cluster of three nodes on this machine\n"
           "  redis-cli -p 6379 SET k v          write through the first node\n"
           "  redis-cli -p 6381 GET k            read through the third node\n"
           "  quorate start                      run one node, with data in ./quorate-data\n"
           "  quorate ks create orders partitions=hash:32\n"
           "  quorate node list                  list the members of the cluster\n");
}

int help_main(int argc, char **argv)
{
    char *with_help[] = {NULL, (char[]){"--help"}, NULL};

    if (argc < 2 || strcmp(argv[1], "--help") == 0) {
        print_all();
        return 0;
    }
    if (strcmp(argv[1], "--complete") == 0) return complete(argc - 2, argv + 2, true);
    if (strcmp(argv[1], "--names") == 0) { /* the completion of earlier packages */
        char *words[] = {argc > 2 ? argv[2] : (char[]){""}, (char[]){""}};
        return complete(argc > 2 ? 2 : 1, words, false);
    }
    if (strcmp(argv[1], "--man") == 0 && argc == 3) return man_write(argv[2]);
    for (const struct command *c = commands_table; c->name; c++) {
        if (strcmp(argv[1], c->name) != 0) continue;
        if (c->run == help_main) break;
        with_help[0] = argv[1];
        return command_run(c, 2, with_help);
    }
    if (strcmp(argv[1], "help") == 0) {
        print_all();
        return 0;
    }
    fprintf(stderr, "quorate: no such command: %s; see quorate help\n", argv[1]);
    return 2;
}
