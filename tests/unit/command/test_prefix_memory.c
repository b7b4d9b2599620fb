#include "unit/command/talk.h"

#include <stdlib.h>

static long
number_after(const char *at, const char *name)
{
    char field[32];

    (void)snprintf(field, sizeof(field), "\n%s\r\n:", name);
    return strtol(strstr(at, field) + strlen(field), NULL, 10);
}

static long
total(struct talk *talk, const char *name)
{
    return number_after(talk_ask(talk, "KULA.PREFIXMEMORY"), name);
}

/* Return a field of the prefix's row, or -1 without a row. */
static long
field(struct talk *talk, const char *prefix, const char *name)
{
    char head[128];
    const char *at;

    (void)snprintf(head, sizeof(head), "prefix\r\n$%zu\r\n%s\r\n",
                   strlen(prefix), prefix);
    at = strstr(talk_ask(talk, "KULA.PREFIXMEMORY"), head);
    return at != NULL ? number_after(at, name) : -1;
}

static void
fill(struct talk *talk, const char *before, const char *after, int count)
{
    char line[200];

    while (count-- > 0) {
        (void)snprintf(line, sizeof(line), "SET %s%d%s v", before, count,
                       after);
        (void)talk_ask(talk, line);
    }
}

static void
finish_sweep(struct talk *talk)
{
    while (total(talk, "complete") == 0)
        talk_later(talk, 100);
}

CASE(prefix_memory, counts_two_levels_of_all_databases)
{
    struct talk *talk = talk_new(NULL);
    char name[100];
    long bytes;

    fill(talk, "app:cart:", "", 30);
    fill(talk, "celery-task-", "", 7);
    fill(talk, ":1:", "", 5);
    fill(talk, "plain", "", 3);
    (void)snprintf(name, sizeof(name), "%070d:", 0);
    fill(talk, name, "", 1);
    (void)talk_ask(talk, "SET \"\" v");
    (void)talk_ask(talk, "SET gone:1 v PX 1");
    (void)talk_ask(talk, "SELECT 5");
    (void)talk_ask(talk, "SETRANGE app:blob:1 99999 x");
    bytes = strtol(talk_ask(talk, "MEMORY USAGE app:blob:1") + 1, NULL, 10);
    finish_sweep(talk);
    cr_assert_eq(total(talk, "keys"), 48);
    cr_assert_eq(field(talk, "app:", "keys"), 31);
    cr_assert_eq(field(talk, "app:blob:", "bytes"), bytes);
    cr_assert_eq(field(talk, "app:", "bytes"),
                 bytes + field(talk, "app:cart:", "bytes"));
    cr_assert_eq(field(talk, "celery-task-", "keys"), 7);
    cr_assert_eq(field(talk, ":1:", "keys"), 5);
    cr_assert_eq(field(talk, "", "keys"), 5);
    cr_assert_eq(field(talk, "gone:", "keys"), -1);
    talk_free(talk);
}

CASE(prefix_memory, steps_are_bounded_even_in_one_slot)
{
    struct talk *talk = talk_new(NULL);
    long seen = 0;

    fill(talk, "{a}:", "", 12000);
    while (total(talk, "complete") == 0) {
        talk_later(talk, 100);
        cr_assert_leq(total(talk, "sampled_keys") - seen, 4096);
        seen = total(talk, "sampled_keys");
        if (seen > 0) cr_assert_eq(field(talk, "{a}:", "keys"), 12000);
    }
    cr_assert_eq(seen, 12000);
    talk_free(talk);
}

CASE(prefix_memory, a_large_prefix_stands_out_among_unique_ones)
{
    struct talk *talk = talk_new(NULL);

    fill(talk, "", ":x:y", 10000);
    fill(talk, "user:", ":name", 1000);
    (void)talk_ask(talk, "SETRANGE one:key 999999 x");
    finish_sweep(talk);
    cr_assert_geq(field(talk, "user:", "keys"), 950);
    cr_assert_geq(field(talk, "one:", "bytes"), 1000000);
    talk_free(talk);
}

CASE(prefix_memory, sweeps_only_while_somebody_asks)
{
    struct talk *talk = talk_new(NULL);
    const struct prefix_memory *state = &node_shared(talk->node)->prefix_memory;

    fill(talk, "a:", "", 10);
    talk_later(talk, 100);
    cr_assert(state->census == NULL);
    finish_sweep(talk);
    fill(talk, "b:", "", 10);
    while (field(talk, "b:", "keys") != 10)
        talk_later(talk, 100);
    talk_later(talk, 61000);
    cr_assert(state->census == NULL);
    cr_assert_eq(total(talk, "complete"), 0);
    talk_free(talk);
}
