/*
 * Names that hang, and others beside them: getaddrinfo() is this program's own.
 */
#include "base/memory.h"
#include "support/case.h"
#include "system/os/net/resolver.h"
#include "system/os/process/clock.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static _Atomic bool is_released;
static _Atomic uint32_t hanging, rings;

int
getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
            struct addrinfo **found)
{
    (void)service, (void)hints, (void)found;
    if (strncmp(name, "hangs", 5) != 0) return EAI_NONAME;
    hanging++;
    while (!is_released)
        (void)usleep(1000);
    hanging--;
    return EAI_AGAIN;
}

static void
note_ring(void *self, uint32_t worker)
{
    (void)self, (void)worker;
    rings++;
}

static bool
becomes(const _Atomic uint32_t *what, uint32_t value)
{
    int64_t until_ms = clock_mono_ms() + 10000;

    while (*what != value && clock_mono_ms() < until_ms)
        (void)usleep(1000);
    return *what == value;
}

static void
drop_answers(struct resolver *resolver)
{
    struct resolver_answer *answer = resolver_take(resolver, 0), *next;

    for (; answer != NULL; answer = next) {
        next = answer->next;
        mem_free(answer);
    }
}

CASE(resolver, a_name_that_hangs_holds_up_no_other)
{
    struct resolver *resolver = resolver_new(1, note_ring, NULL);
    uint32_t i;

    is_released = false;
    rings = 0;
    for (i = 0; i < 20; i++) /* asked for again and again */
        cr_assert(resolver_ask(resolver, 0, i, i % 2 ? "hangs" : "hangs2", 1));
    cr_expect(becomes(&hanging, 2));
    cr_assert(resolver_ask(resolver, 0, 20, "other", 1));
    cr_expect(becomes(&rings, 1));
    drop_answers(resolver);
    is_released = true;
    cr_expect(becomes(&rings, 21), "all who have asked");
    drop_answers(resolver);
    resolver_free(resolver);
}

CASE(resolver, a_stop_does_not_wait_for_names)
{
    size_t before = mem_live_count();
    struct resolver *resolver = resolver_new(1, note_ring, NULL);
    int64_t until_ms;

    is_released = false;
    rings = 0;
    cr_assert(resolver_ask(resolver, 0, 1, "hangs", 1));
    cr_assert(resolver_ask(resolver, 0, 2, "hangs2", 1));
    cr_expect(becomes(&hanging, 2));
    resolver_free(resolver);
    is_released = true;
    until_ms = clock_mono_ms() + 10000;
    while (mem_live_count() != before && clock_mono_ms() < until_ms)
        (void)usleep(1000);
    cr_expect(eq(u32, rings, 0));
}
