/* The input is a restore request. Its rows take precedence over those of a signed ledger, and the
 * copy must still give no value but the signed one. */
#include "model/ledger/testing/signed_fixture.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static struct signed_ledger source;
    const str request[] = {STR(LEDGER_COPY_RESTORE), str_from(data, size)};
    struct fixture copy;

    if (!source.f.machine) {
        begin(&source);
        (void)run_words(&source.f, "set k u");
        (void)run_words(&source.f, "set k v");
        sign(&source);
    }
    copy_setup(&copy);
    tell(&copy, request, 2);
    copy_load(&copy, &source);
    (void)copy_read(&copy, request, 2);
    (void)copy_read(&copy, (str[]){STR(LEDGER_COPY_RESTORE), STR("\3")}, 2);
    (void)copy_read(&copy, (str[]){STR("function"), STR("list")}, 2);
    (void)copy_read(&copy, (str[]){STR("q.proof"), STR("k"), STR("at"), STR("1")}, 4);
    str reply = copy_read(&copy, (str[]){STR("get"), STR("k")}, 2);
    assert(str_begins(reply, STR("-")) || str_equal(reply, STR("$1\r\nv\r\n")));
    teardown(&copy);
    return 0;
}
