#include "base/fiber.h"

#include "base/assert.h"
#include "base/mem.h"

#include <sys/mman.h>
#include <ucontext.h>

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define TELL_ASAN 1
#elif __has_feature(thread_sanitizer)
#define TELL_TSAN 1
#endif
#elif defined(__SANITIZE_ADDRESS__)
#define TELL_ASAN 1
#elif defined(__SANITIZE_THREAD__)
#define TELL_TSAN 1
#endif
#ifdef TELL_ASAN
#include <sanitizer/common_interface_defs.h>
#endif
#ifdef TELL_TSAN
#include <sanitizer/tsan_interface.h>
#endif

#define GUARD_BYTES (4 * KIB) /* running over ends the process, not another one's memory */

struct fiber {
    ucontext_t self, resumer;
    u8 *stack;
    size_t stack_bytes;
    void (*run)(void *context);
    void *context;
    bool ended;
    void *asan_self, *asan_resumer; /* what the sanitizer keeps of each stack */
    const void *resumer_stack, *paused_stack;
    size_t resumer_bytes, paused_bytes;
    void *tsan_state; /* of the stack on which the fiber continues, which may be a nested fiber's */
};

/* The sanitizer must know on which stack a frame lies. */
static void leaving(void **keep, const void *stack, size_t bytes)
{
#ifdef TELL_ASAN
    __sanitizer_start_switch_fiber(keep, stack, bytes);
#else
    (void)keep;
    (void)stack;
    (void)bytes;
#endif
}

static void arrived(void *kept, const void **from, size_t *bytes)
{
#ifdef TELL_ASAN
    __sanitizer_finish_switch_fiber(kept, from, bytes);
#else
    (void)kept;
    (void)from;
    (void)bytes;
#endif
}

struct fiber *fiber_new(size_t stack_bytes)
{
    struct fiber *f = mem_zalloc(sizeof *f);

    f->stack_bytes = stack_bytes;
    f->stack = mmap(NULL, stack_bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK | MAP_NORESERVE, -1, 0);
    assert(f->stack != MAP_FAILED);
    int failed = mprotect(f->stack, GUARD_BYTES, PROT_NONE);
    assert(!failed);
    f->ended = true;
#ifdef TELL_TSAN
    f->tsan_state = __tsan_create_fiber(0);
#endif
    return f;
}

void fiber_free(struct fiber *f)
{
    if (!f) return;
    assert(f->ended);
#ifdef TELL_TSAN
    __tsan_destroy_fiber(f->tsan_state);
#endif
    munmap(f->stack, f->stack_bytes);
    mem_free(f);
}

/* makecontext hands ints over: two halves of the address. */
static void enter(unsigned low, unsigned high)
{
    struct fiber *f = (struct fiber *)(uintptr_t)((u64)high << 32 | low);

    arrived(NULL, &f->resumer_stack, &f->resumer_bytes);
    f->run(f->context);
    f->ended = true;
    leaving(NULL, f->resumer_stack, f->resumer_bytes); /* for good */
}

void fiber_begin(struct fiber *f, void (*run)(void *context), void *context)
{
    u64 address = (u64)(uintptr_t)f;

    assert(f->ended);
    f->ended = false;
    f->paused_stack = f->stack;
    f->paused_bytes = f->stack_bytes;
    f->run = run;
    f->context = context;
    int failed = getcontext(&f->self);
    assert(!failed);
    f->self.uc_stack.ss_sp = f->stack;
    f->self.uc_stack.ss_size = f->stack_bytes;
    f->self.uc_link = &f->resumer;
    makecontext(&f->self, (void (*)(void))enter, 2, (unsigned)address, (unsigned)(address >> 32));
}

bool fiber_resume(struct fiber *f)
{
    assert(!f->ended);
    leaving(&f->asan_resumer, f->paused_stack, f->paused_bytes);
    /* ThreadSanitizer tracks calls and jump buffers by stack, so one frame makes both switches. */
#ifdef TELL_TSAN
    void *tsan_resumer = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(f->tsan_state, 0);
#endif
    int failed = swapcontext(&f->resumer, &f->self);
#ifdef TELL_TSAN
    f->tsan_state = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(tsan_resumer, 0);
#endif
    assert(!failed);
    arrived(f->asan_resumer, &f->paused_stack, &f->paused_bytes);
    return !f->ended;
}

void fiber_pause(struct fiber *f)
{
    leaving(&f->asan_self, f->resumer_stack, f->resumer_bytes);
    int failed = swapcontext(&f->self, &f->resumer);
    assert(!failed);
    arrived(f->asan_self, &f->resumer_stack, &f->resumer_bytes);
}
