/* The main of a fuzz harness in a build without libFuzzer: runs the harness on each named file. */
#include <err.h>
#include <stdint.h>
#include <stdio.h>

__attribute__((weak)) int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int main(int argc, char **argv)
{
    static uint8_t input[1 << 20];

    if (LLVMFuzzerInitialize) LLVMFuzzerInitialize(&argc, &argv);
    for (int i = 1; i < argc; i++) {
        FILE *file = fopen(argv[i], "rb");
        if (!file) err(2, "%s", argv[i]);
        size_t size = fread(input, 1, sizeof input, file);
        if (!feof(file)) errx(2, "cannot read all of %s", argv[i]);
        (void)fclose(file);
        warnx("%s", argv[i]);
        LLVMFuzzerTestOneInput(input, size);
    }
    return 0;
}
