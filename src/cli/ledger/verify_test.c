#include "base/hex.h"
#include "cli/common/commands.h"
#include "algorithms/merkle/testing/ledger_fixture.h"
#include "cli/common/verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* What `words` behind the file's name come to, for a ledger whose keys begin at `first`. */
static int verify(u8 first, u8 history, const char *extends)
{
    struct signers s;
    struct buf file = {0};
    char path[] = "/tmp/quorate-verify-XXXXXX", id[2 * DIGEST_BYTES + 1] = "";
    int fd = mkstemp(path);

    signers_init(&s, 1);
    struct ledger_statement at = {.index = 1, .history.at = {history}, .config = s.hash};
    hex_write(s.ledger.at, DIGEST_BYTES, id);
    proof_begin(&s.ledger, &file);
    signers_add_config(&s, 4, &file);
    signers_add_statement(&s, &at, 3, false, &file);
    CHECK_EQ(write(fd, buf_bytes(&file), file.len), file.len);
    close(fd);
    if (first != 1) id[0] = id[0] == '0' ? '1' : '0';
    char *words[] = {(char *)"verify",
                     path,
                     (char *)"--ledger",
                     id,
                     (char *)"--extends",
                     (char *)(extends ? extends : path),
                     NULL};
    int status = noun_main(&verify_noun, ARRAY_LEN(words) - 1, words);
    unlink(path);
    buf_done(&file);
    buf_done(&s.bytes);
    return status;
}

TEST(verify, says_whether_the_file_is_of_this_ledger)
{
    CHECK_EQ(verify(1, 7, NULL), 0);
    CHECK_EQ(verify(2, 7, NULL), 1);
    CHECK_EQ(verify(1, 7, "/tmp/no such file"), 1);
}

TEST_MAIN(RUN(verify, says_whether_the_file_is_of_this_ledger))
