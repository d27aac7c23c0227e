/* See code_lock.h. */
#include "runtime/env/code_lock.h"

#include <link.h>
#include <sys/mman.h>

/* Locks or unlocks the read-only segments of one file. A result other than 0 ends the iteration. */
static int visit(struct dl_phdr_info *file, size_t size, void *context)
{
    const bool *locks = context;

    (void)size;
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[i];
        if (segment->p_type != PT_LOAD || (segment->p_flags & PF_W)) continue;
        const void *at = (const void *)(file->dlpi_addr + segment->p_vaddr);
        if (!*locks)
            munlock(at, segment->p_memsz);
        else if (mlock2(at, segment->p_memsz, MLOCK_ONFAULT))
            return 1;
    }
    return 0;
}

bool code_lock(void)
{
    if (!dl_iterate_phdr(visit, &(bool){true})) return true;
    dl_iterate_phdr(visit, &(bool){false});
    return false;
}
