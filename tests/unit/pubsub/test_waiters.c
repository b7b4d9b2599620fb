#include "redis/pubsub/waiters.h"
#include "support/case.h"

/* Waiters are named by a letter. Both keys have the same hash. */
static const struct store_key KEY = {{"k", 1}, .hash = 7};
static const struct store_key OTHER = {{"k", 1}, .hash = 7, .db = 1};

static struct waiters *all;
static int64_t now_ms;

static struct wait_request
request(char who, enum wait_kind kind, const char *detail, uint64_t ticket)
{
    return (struct wait_request){
        &KEY, {kind, bytes_str(detail)}, {.serial = (uint64_t)who}, ticket};
}

static void
add_as(char who, enum wait_kind kind, const char *detail, uint64_t ticket)
{
    struct wait_request added = request(who, kind, detail, ticket);

    waiters_add(all, &added, false, now_ms);
}

static void
add(char who, uint64_t ticket)
{
    add_as(who, WAIT_LIST, "", ticket);
}

static uint64_t
rivals(char who, uint64_t ticket)
{
    struct wait_request asking = request(who, WAIT_LIST, "", ticket);

    return waiters_rivals(all, &asking);
}

static void
leave(char who)
{
    waiters_remove(all, &KEY, (struct waiter_id){.serial = (uint64_t)who});
}

static bool
holds(void *self, const struct wait_condition *condition)
{
    (void)self;
    return !bytes_equal(condition->detail, BYTES_LIT("no"));
}

/* Waiter 'x' is unreachable. */
static bool
note(void *self, struct waiter_id id)
{
    char *woken = self;

    if (id.serial != 'x') woken[strlen(woken)] = (char)id.serial;
    return id.serial != 'x';
}

/* Return who is woken for the keys that have been touched. */
static char *
woken(void)
{
    static char names[16];
    struct waker waker = {holds, note, names};
    struct store_key key;
    struct buf name = {0};

    memset(names, 0, sizeof(names));
    while (waiters_take_touched(all, &name, &key))
        waiters_wake(all, &key, &waker, now_ms);
    cr_expect(not(waiters_has_touched(all)));
    buf_deinit(&name);
    return names;
}

static char *
written(void)
{
    waiters_touch(all, KEY.hash);
    return woken();
}

CASE(waiters, one_is_woken_at_a_time_in_ticket_order)
{
    all = waiters_new();
    add('b', 20);
    add('c', 30);
    add('a', 10);
    cr_expect(eq(str, woken(), ""));
    cr_expect(eq(str, written(), "a"));
    cr_expect(eq(str, written(), ""));
    leave('a');
    cr_expect(eq(str, woken(), "b"));
    leave('b');
    cr_expect(eq(str, woken(), "c"));
    leave('c');
    cr_expect(eq(u64, waiters_key_count(all), 0));
    waiters_free(all);
}

CASE(waiters, a_failed_attempt_keeps_the_place)
{
    all = waiters_new();
    add('a', 10);
    add('b', 20);
    cr_expect(eq(str, written(), "a"));
    add('a', 10);
    cr_expect(eq(str, written(), "a"));
    waiters_free(all);
}

CASE(waiters, only_the_first_has_no_rivals)
{
    all = waiters_new();
    cr_expect(eq(u64, rivals('a', 0), 0));
    add('a', 10);
    add('b', 20);
    cr_expect(eq(u64, rivals('a', 10), 0));
    cr_expect(eq(u64, rivals('b', 20), 1));
    cr_expect(eq(u64, rivals('c', 0), 2));
    cr_expect(eq(u64, rivals('d', 5), 0)); /* from before a failover */
    waiters_free(all);
}

CASE(waiters, groups_queue_apart_and_readers_wake_together)
{
    all = waiters_new();
    add_as('a', WAIT_GROUP, "g1", 1);
    add_as('b', WAIT_GROUP, "g1", 2);
    add_as('c', WAIT_GROUP, "g2", 3);
    add_as('d', WAIT_GROUP, "no", 4);
    add_as('e', WAIT_ENTRY, "id", 5);
    add_as('f', WAIT_ENTRY, "id", 6);
    cr_expect(eq(str, written(), "acef"));
    waiters_free(all);
}

CASE(waiters, a_silent_or_unreachable_waiter_loses_its_turn)
{
    all = waiters_new();
    add('x', 1);
    add('a', 2);
    add('b', 3);
    cr_expect(eq(str, written(), "a"));
    waiters_expire(all, now_ms += WAITERS_TURN_MS - 1);
    cr_expect(eq(str, woken(), ""));
    waiters_expire(all, ++now_ms);
    cr_expect(eq(str, woken(), "b"));
    waiters_free(all);
}

CASE(waiters, a_lease_lasts_only_while_it_is_renewed)
{
    all = waiters_new();
    add('a', 1);
    add('b', 2);
    now_ms += WAITERS_LEASE_MS - 1;
    add('b', 2);
    waiters_expire(all, ++now_ms);
    cr_expect(eq(str, written(), "b"));
    waiters_free(all);
}

/* Renew from that waiter on for so long, and return the last token. */
static uint64_t
renew_for(char oldest, int64_t ms)
{
    struct waiter_id id = {.serial = (uint64_t)oldest};

    for (; ms > 0; ms -= WAITERS_TURN_MS) {
        (void)waiters_renew(all, id, 0, now_ms);
        waiters_expire(all, now_ms += WAITERS_TURN_MS);
    }
    return waiters_renew(all, id, 0, now_ms);
}

CASE(waiters, a_worker_renews_all_its_waiters_and_hears_of_losses)
{
    const int64_t long_ms = INT64_C(3) * WAITERS_LEASE_MS;
    uint64_t token;

    all = waiters_new();
    add('a', 1);
    add('b', 2);
    add('c', 3);
    token = renew_for('a', 0);
    cr_expect(eq(u64, renew_for('a', long_ms), token));
    cr_expect(eq(u64, rivals('z', 0), 3));
    token = renew_for('b', long_ms);
    cr_expect(eq(str, written(), "b"));
    cr_expect(ne(u64, renew_for('b', WAITERS_TURN_MS), token));
    cr_expect(eq(u64, rivals('z', 0), 1));
    (void)renew_for('b', WAITERS_LIFE_MS);
    cr_expect(eq(u64, waiters_key_count(all), 0));
    waiters_free(all);
}

CASE(waiters, keys_with_one_hash_stay_apart)
{
    struct wait_request other = request('b', WAIT_LIST, "", 2);

    all = waiters_new();
    add('a', 1);
    other.key = &OTHER;
    cr_expect(eq(u64, waiters_rivals(all, &other), 0));
    waiters_add(all, &other, false, now_ms);
    leave('b');
    cr_expect(eq(u64, waiters_key_count(all), 2));
    waiters_touch(all, KEY.hash + 1);
    cr_expect(eq(str, woken(), ""));
    cr_expect(eq(u64, strlen(written()), 2));
    waiters_free(all);
}

CASE(waiters, tickets_rise_when_the_clock_is_behind)
{
    all = waiters_new();
    cr_expect(eq(u64, waiters_new_ticket(all, 100), 100));
    cr_expect(eq(u64, waiters_new_ticket(all, 100), 101));
    add('a', 500);
    cr_expect(eq(u64, waiters_new_ticket(all, 200), 501));
    waiters_free(all);
}

CASE(waiters, many_keys_come_and_go)
{
    enum { KEYS = 1000 };
    struct wait_request added = request('a', WAIT_LIST, "", 1);
    uint32_t i;

    all = waiters_new();
    for (i = 0; i < 2 * KEYS; i++) {
        uint32_t number = i % KEYS;
        struct store_key key = {bytes_of(&number, sizeof(number)),
                                .hash = number * 3};

        added.key = &key;
        if (i < KEYS) waiters_add(all, &added, false, now_ms);
        if (i >= KEYS) waiters_remove(all, &key, added.id);
        cr_assert(waiters_key_count(all) ==
                  (i < KEYS ? i + 1 : 2 * KEYS - i - 1));
    }
    waiters_free(all);
}
