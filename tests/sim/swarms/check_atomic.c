/*
 * The oracles of atomic.h.
 */
#include "sim/swarms/atomic_history.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

/* Where a request's number was found. */
struct found {
    uint32_t keys; /* bit i: in key i */
    uint32_t times;
};

struct audit {
    struct sim *sim;
    const struct atomic_history *history;
    struct verdict *verdict;
    struct found found[REQUESTS_MAX];
};

static const char *const end_names[] = {"of unknown outcome", "refused",
                                        "acknowledged"};

static const char *
read_key(struct audit *audit, uint32_t key)
{
    const char *command = "GET", *rest = "", *reply;
    char line[64];

    if (key == KEY_HASH || key == KEY_LARGE_HASH) {
        command = "HKEYS";
    } else if (key == KEY_SET || key == KEY_LARGE_SET ||
               (key >= KEY_BAG && key < KEY_ACCOUNT)) {
        command = "SMEMBERS";
    } else if (key != KEY_TEXT && key < KEY_BAG) {
        command = key == KEY_ZSET ? "ZRANGE" : "LRANGE";
        rest = " 0 -1";
    }
    (void)snprintf(line, sizeof(line), "%s %s%s", command,
                   audit->history->names[key], rest);
    reply = sim_call(audit->sim, 0, line);
    if (reply[0] != '$' && reply[0] != '*')
        verdict_add(audit->verdict, "%s: %s", line, reply);
    return reply;
}

static void
find_numbers(struct audit *audit, uint32_t key)
{
    const char *at = read_key(audit, key);

    while ((at = strchr(at, '#')) != NULL) {
        unsigned long number = strtoul(++at, NULL, 10);

        ASSERT(number < audit->history->count);
        audit->found[number].keys |= 1u << key;
        audit->found[number].times++;
    }
}

static void
add_names(struct buf *out, const struct atomic_history *history, uint32_t keys)
{
    uint32_t key;

    if (keys == 0) buf_must_printf(out, " no key");
    for (key = 0; key < KEY_COUNT; key++) {
        if (keys >> key & 1) buf_must_printf(out, " %s", history->names[key]);
    }
}

static void
check_request(struct audit *audit, uint32_t number)
{
    const struct atomic_request *request = &audit->history->requests[number];
    struct found found = audit->found[number];
    bool is_token = request->job == ATOMIC_PUSH || request->job == ATOMIC_SADD;
    bool is_whole =
        is_token ? found.times == 1
                 : found.keys == request->journals &&
                       found.times == (uint32_t)__builtin_popcount(found.keys);
    struct buf text = {0};

    if (is_whole && request->end != REQUEST_REFUSED) return;
    if (found.times == 0 && request->end != REQUEST_DONE) return;
    if (is_token) {
        buf_must_printf(&text, "is a token of a %s",
                        request->job == ATOMIC_PUSH ? "queue" : "bag");
    } else {
        buf_must_printf(&text, "wrote");
        add_names(&text, audit->history, request->journals);
    }
    buf_must_printf(&text, "; it is found %u times, in", found.times);
    add_names(&text, audit->history, found.keys);
    verdict_add(audit->verdict, "#%u (%s) %.*s", number,
                end_names[request->end], (int)text.used, text.data);
    buf_deinit(&text);
}

/* The keys from `first` to before `end` must hold only what `job` deposited. */
static void
check_sum(struct audit *audit, uint32_t first, uint32_t end,
          enum atomic_job job)
{
    const struct atomic_history *history = audit->history;
    long long sum = 0, least = 0, most = 0;
    uint32_t i;

    for (i = first; i < end; i++) {
        const char *value = strchr(read_key(audit, i), '\n');

        if (value != NULL) sum += strtoll(value + 1, NULL, 10);
    }
    for (i = 0; i < history->count; i++) {
        if (history->requests[i].job != job) continue;
        least += history->requests[i].end == REQUEST_DONE;
        most += history->requests[i].end != REQUEST_REFUSED;
    }
    if (sum % DEPOSIT != 0 || sum / DEPOSIT < least || sum / DEPOSIT > most)
        verdict_add(
            audit->verdict, "the %s add up to %lld after %lld to %lld deposits",
            first == KEY_ACCOUNT ? "accounts" : "counters", sum, least, most);
}

static void
check_batons(struct audit *audit)
{
    uint32_t key, count = 0;

    for (key = KEY_BATON; key < KEY_COUNT; key++)
        count += strstr(read_key(audit, key), "baton") != NULL;
    if (count != 1) verdict_add(audit->verdict, "there are %u batons", count);
}

void
check_atomic(struct sim *sim, const struct atomic_history *history,
             struct verdict *verdict)
{
    struct audit *audit = mem_must_zero(sizeof(*audit));
    uint32_t i;

    audit->sim = sim;
    audit->history = history;
    audit->verdict = verdict;
    for (i = 0; i < KEY_ACCOUNT; i++)
        find_numbers(audit, i);
    for (i = 0; i < history->count; i++)
        check_request(audit, i);
    check_sum(audit, KEY_ACCOUNT, KEY_COUNTER, ATOMIC_DEPOSIT);
    check_sum(audit, KEY_COUNTER, KEY_BATON, ATOMIC_INCRBY);
    check_batons(audit);
    mem_free(audit);
}
