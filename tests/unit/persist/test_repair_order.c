/*
 * The repair of a follower from a disk tier that evicts. The primary holds keys
 * back, so that they arrive oldest first.
 */
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/sink.h"
#include "cluster/replication/repair/source.h"
#include "support/case.h"
#include "tier_bed.h"
#include "unit/store/ring.h"

#include <stdio.h>

enum { SLOTS = 4, KEYS = 1000, VALUE_BYTES = 2000, PASSES_MAX = 9 };

struct pair {
    struct bed bed; /* of the primary */
    struct store *follower;
    struct repair_source *source;
    struct repair_sink *sink;
    struct repair_counts counts;
    struct byte_queue requests;
    uint32_t passes;
    uint32_t most_early; /* keys that were ahead of older ones after a pass */
    bool is_equal;
};

static struct store_key
key_at(struct store *store, uint32_t number, char name[static 16])
{
    (void)snprintf(name, 16, "key:%u", number);
    return make_key(store, 0, name);
}

static void
write_key(struct pair *pair, uint32_t number)
{
    static char value[VALUE_BYTES + 1];
    struct bed *bed = &pair->bed;
    char name[16];
    struct store_key key = key_at(bed->store, number, name);

    memset(value, 'v', VALUE_BYTES);
    put_text(bed->store, name, value, WALL);
    (void)disk_work(bed->disk, bed->log, bed->now_ms += 10);
    (void)bed_send_away(bed, &key);
}

static bool
has_arrived(const struct pair *pair, uint32_t number)
{
    char name[16];
    struct store_key key = key_at(pair->follower, number, name);
    uint64_t version = store_version(pair->bed.store, &key);

    return version != 0 && store_version(pair->follower, &key) == version;
}

static uint32_t
count_arrived(const struct pair *pair, uint32_t from)
{
    uint32_t count = 0;

    for (uint32_t i = from; i < KEYS; i++)
        count += has_arrived(pair, i);
    return count;
}

static bool
send_to_sink(void *context, uint32_t to, struct bytes piece)
{
    struct pair *pair = context;

    (void)to;
    cr_assert(repair_sink_receive(pair->sink, piece, 0));
    return true;
}

static bool
send_to_source(void *context, uint32_t to, struct bytes piece)
{
    struct pair *pair = context;

    (void)to;
    if (piece.data[0] == ASK_GROUPS) {
        uint32_t early = count_arrived(pair, count_arrived(pair, 0));

        pair->most_early = (uint32_t)max_u64(pair->most_early, early);
        cr_assert(++pair->passes <= PASSES_MAX);
    }
    if (piece.data[0] == TELL_EQUAL) {
        pair->is_equal = true;
    } else {
        byte_queue_push(&pair->requests, 0, piece, bytes_of(NULL, 0));
    }
    return true;
}

/* The follower has an outdated value of every third key in the even slots. */
static void
begin(struct pair *pair, enum store_policy policy)
{
    static const uint32_t slots[SLOTS] = {0, 1, 2, 3};
    struct repair_scope scope = {.store = ring_store(SLOTS, 1),
                                 .slots = slots,
                                 .slot_count = SLOTS,
                                 .counts = &pair->counts};

    *pair = (struct pair){.follower = ring_store(SLOTS, 2)};
    bed_begin(&pair->bed, scope.store);
    store_limit(scope.store, 0, policy);
    for (uint32_t i = 0; i < KEYS; i++) {
        char name[16];

        write_key(pair, i);
        if (i % 3 == 0 && key_at(pair->follower, i, name).slot % 2 == 0)
            put_text(pair->follower, name, "outdated", WALL - 10);
    }
    cr_assert(store_external_count(scope.store) > KEYS / 2);
    pair->source =
        repair_source_new(&scope, (struct repair_link){send_to_sink, pair, 1});
    scope.store = pair->follower;
    pair->sink =
        repair_sink_new(&scope, (struct repair_link){send_to_source, pair, 0});
    repair_source_start(pair->source);
}

static void
answer_one(struct pair *pair)
{
    for (; pair->requests.count > 0; byte_queue_pop(&pair->requests)) {
        cr_assert(repair_source_receive(pair->source,
                                        byte_queue_get(&pair->requests, 0)));
    }
    cr_assert(repair_source_step(pair->source) == REPAIR_WORKED);
}

static void
end(struct pair *pair)
{
    cr_assert(repair_sink_finish(pair->sink));
    cr_assert(count_arrived(pair, 0) == KEYS);
    cr_assert(pair->counts.keys_received == pair->counts.keys_sent);
    repair_source_free(pair->source);
    repair_sink_free(pair->sink);
    byte_queue_clear(&pair->requests);
    store_free(pair->follower);
    store_free(pair->bed.store);
    bed_end(&pair->bed);
}

CASE(repair_order, keys_arrive_oldest_first)
{
    struct pair pair;

    begin(&pair, POLICY_ALLKEYS_LRU);
    while (!pair.is_equal)
        answer_one(&pair);
    cr_assert(pair.passes > PASSES_MAX / 2, "%u passes", pair.passes);
    cr_assert(pair.most_early <= KEYS / 64, "%u early", pair.most_early);
    cr_assert(pair.counts.keys_sent == KEYS);
    end(&pair);
}

CASE(repair_order, a_store_that_never_evicts_holds_nothing_back)
{
    struct pair pair;

    begin(&pair, POLICY_NOEVICTION);
    while (!pair.is_equal)
        answer_one(&pair);
    cr_assert(pair.passes == 2);
    end(&pair);
}

/* Both move keys to the end of the log, beyond every band. */
CASE(repair_order, no_key_is_missing_after_writes_and_compaction)
{
    struct pair pair;

    begin(&pair, POLICY_ALLKEYS_LRU);
    for (uint32_t turn = 0; !pair.is_equal; turn++) {
        uint32_t number = KEYS - 1 - turn % 50;
        char name[16];
        struct store_key key = key_at(pair.bed.store, number, name);
        struct buf entry = {0};

        write_key(&pair, number);
        cr_assert(changes_put_key(&entry, pair.bed.store, key.slot, key.hash));
        cr_assert(repair_sink_apply(pair.sink, buf_bytes(&entry), WALL));
        cr_assert(has_arrived(&pair, number));
        buf_deinit(&entry);
        bed_work(&pair.bed);
        answer_one(&pair);
    }
    cr_assert(pair.passes > 2 && pair.bed.cleaned > 0);
    end(&pair);
}
