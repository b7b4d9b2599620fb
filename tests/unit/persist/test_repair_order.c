/*
 * The repair of a follower from a disk tier. The primary holds keys back, and
 * sends them in the order of its log.
 */
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/sink.h"
#include "cluster/replication/repair/source.h"
#include "storage/persist/cold_reads.h"
#include "support/case.h"
#include "tier_bed.h"
#include "unit/store/collections.h"
#include "unit/store/ring.h"

#include <stdio.h>

enum {
    SLOTS = 64,
    KEYS = 1000,
    VALUE_BYTES = 2000,
    LARGE_BYTES = CHUNK_BYTES + 8000,
    UNORDERED = KEYS / 64,
    PASSES_MAX = 9,
};

struct pair {
    struct bed bed; /* of the primary */
    struct store *follower;
    uint32_t slots[SLOTS];
    struct repair_source *source;
    struct repair_sink *sink;
    struct repair_counts counts;
    struct byte_queue requests;
    uint32_t keys, passes;
    uint64_t read_bytes; /* in the background */
    uint32_t reads;
    bool is_equal;
};

static struct store_key
key_at(struct store *store, uint32_t number, char name[static 16])
{
    (void)snprintf(name, 16, "key:%u", number);
    return make_key(store, 0, name);
}

static void
send_away(struct bed *bed, const struct store_key *key)
{
    (void)disk_work(bed->disk, bed->log, bed->now_ms += 10);
    (void)bed_send_away(bed, key);
}

static void
write_key(struct pair *pair, uint32_t number, size_t size)
{
    static char value[LARGE_BYTES + 1];
    char name[16];
    struct store_key key = key_at(pair->bed.store, number, name);

    memset(value, 'v', size);
    value[size] = '\0';
    put_text(pair->bed.store, name, value, WALL);
    send_away(&pair->bed, &key);
}

static void
write_list(struct pair *pair, uint32_t number)
{
    static const char element[LARGE_BYTES / 10];
    char name[16];
    struct store_key key = key_at(pair->bed.store, number, name);
    struct collection_edit edit;
    struct collection *list =
        edit_begin(&edit, pair->bed.store, &key, TYPE_LIST, WALL);

    for (uint32_t i = 0; i < 10; i++)
        collection_insert(list, 0, bytes_of(element, sizeof(element)));
    edit_commit(&edit, pair->bed.store);
    send_away(&pair->bed, &key);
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

    for (uint32_t i = from; i < pair->keys; i++)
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
    if (piece.data[0] == ASK_GROUPS) cr_assert(++pair->passes <= PASSES_MAX);
    if (piece.data[0] == TELL_EQUAL) {
        pair->is_equal = true;
    } else {
        byte_queue_push(&pair->requests, 0, piece, bytes_of(NULL, 0));
    }
    return true;
}

static void
begin(struct pair *pair, enum store_policy policy)
{
    *pair = (struct pair){.follower = ring_store(SLOTS, 2)};
    for (uint32_t i = 0; i < SLOTS; i++)
        pair->slots[i] = i;
    bed_begin(&pair->bed, ring_store(SLOTS, 1));
    store_limit(pair->bed.store, 0, policy);
}

/* The follower has an outdated value of every third key in the even slots. */
static void
fill(struct pair *pair, uint32_t keys, size_t size)
{
    for (keys += pair->keys; pair->keys < keys; pair->keys++) {
        char name[16];

        write_key(pair, pair->keys, size);
        if (pair->keys % 3 == 0 &&
            key_at(pair->follower, pair->keys, name).slot % 2 == 0)
            put_text(pair->follower, name, "outdated", WALL - 10);
    }
    cr_assert(store_external_count(pair->bed.store) > pair->keys / 2);
}

static void
abandon(struct pair *pair)
{
    repair_source_free(pair->source);
    repair_sink_free(pair->sink);
    byte_queue_clear(&pair->requests);
}

static void
start_repair(struct pair *pair)
{
    struct repair_scope scope = {.store = pair->bed.store,
                                 .slots = pair->slots,
                                 .slot_count = SLOTS,
                                 .counts = &pair->counts};

    abandon(pair);
    pair->passes = 0;
    pair->is_equal = false;
    pair->source =
        repair_source_new(&scope, (struct repair_link){send_to_sink, pair, 1});
    scope.store = pair->follower;
    pair->sink =
        repair_sink_new(&scope, (struct repair_link){send_to_source, pair, 0});
    repair_source_start(pair->source);
}

/* As a worker does. Values that are not read privately are left to the repair.
 */
static void
serve_reads(struct pair *pair)
{
    struct cold_read *read;

    while ((read = cold_reads_next(pair->bed.store)) != NULL) {
        char *data = mem_must(read->extent.bytes);
        size_t size = read->is_private
                          ? bed_read(&pair->bed, read->extent.place, data,
                                     read->extent.bytes)
                          : 0;

        pair->reads += read->is_private;
        pair->read_bytes += size;
        cold_reads_finish(pair->bed.store, read, bytes_of(data, size));
        mem_free(data);
    }
}

static enum repair_step
step(struct pair *pair)
{
    serve_reads(pair);
    return repair_source_step(pair->source);
}

static void
answer_one(struct pair *pair)
{
    enum repair_step result;

    for (; pair->requests.count > 0; byte_queue_pop(&pair->requests)) {
        cr_assert(repair_source_receive(pair->source,
                                        byte_queue_get(&pair->requests, 0)));
    }
    result = step(pair);
    cr_assert(result == REPAIR_WORKED || result == REPAIR_NO_VALUE);
}

static void
finish(struct pair *pair)
{
    while (!pair->is_equal)
        answer_one(pair);
    cr_assert(repair_sink_finish(pair->sink));
    cr_assert(count_arrived(pair, 0) == pair->keys);
}

static void
end(struct pair *pair)
{
    cr_assert(pair->counts.keys_received == pair->counts.keys_sent);
    abandon(pair);
    serve_reads(pair);
    store_free(pair->follower);
    store_free(pair->bed.store);
    bed_end(&pair->bed);
}

/* The budget for reading ahead is a share of maxmemory. */
static void
allow_reading_ahead(struct pair *pair, enum store_policy policy)
{
    store_limit(pair->bed.store, 1 << 30, policy);
}

CASE(repair_order, keys_of_every_size_arrive_oldest_first)
{
    struct pair pair;

    begin(&pair, POLICY_ALLKEYS_LRU);
    for (uint32_t i = 0; i < 10; i++) {
        fill(&pair, KEYS / 10, VALUE_BYTES);
        write_key(&pair, pair.keys++, LARGE_BYTES);
        write_list(&pair, pair.keys++);
        write_key(&pair, pair.keys++, 10); /* it stays in memory */
    }
    start_repair(&pair);
    for (uint32_t turn = 0; !pair.is_equal; turn++) {
        answer_one(&pair);
        if (turn % 10 != 0) continue;
        cr_assert(count_arrived(&pair, count_arrived(&pair, 0)) <= UNORDERED);
    }
    finish(&pair);
    cr_assert(pair.counts.keys_sent == pair.keys && pair.passes == 3);
    end(&pair);
}

static void
is_read_once(uint32_t keys, size_t size, uint32_t keys_per_read)
{
    struct pair pair;
    uint32_t reads_before;

    begin(&pair, POLICY_NOEVICTION);
    fill(&pair, keys, size);
    allow_reading_ahead(&pair, POLICY_NOEVICTION);
    reads_before = pair.bed.reads;
    start_repair(&pair);
    finish(&pair);
    /* A Bloom filter may also claim a key that was not held back. */
    cr_assert(pair.counts.keys_sent <= keys + keys / 500 && pair.passes == 3);
    cr_assert(pair.reads <= keys / 64 + keys / keys_per_read, "%u reads",
              pair.reads);
    cr_assert(pair.read_bytes <= store_disk_bytes(pair.bed.store) * 11 / 10);
    cr_assert(pair.bed.reads - reads_before == pair.reads,
              "the repair waited for the disk");
    end(&pair);
}

CASE(repair_order, the_log_is_read_once_in_large_parts)
{
    is_read_once(KEYS, VALUE_BYTES, 40);
}

FULL_CASE(repair_order, no_key_is_lost_between_bands)
{
    is_read_once(150 * 1000, 100, 200);
}

CASE(repair_order, progress_follows_the_keys_that_have_arrived)
{
    struct pair pair;

    begin(&pair, POLICY_NOEVICTION);
    fill(&pair, KEYS, VALUE_BYTES);
    start_repair(&pair);
    while (!pair.is_equal) {
        int64_t done, arrived;

        answer_one(&pair);
        done = SLOTS - repair_sink_slots_left(pair.sink);
        arrived = (int64_t)pair.counts.keys_received * SLOTS / KEYS;
        cr_assert(llabs(done - arrived) <= SLOTS / 16,
                  "%lld slots are done, but the keys of %lld have arrived",
                  (long long)done, (long long)arrived);
    }
    end(&pair);
}

CASE(repair_order, an_interrupted_refill_sends_no_key_twice)
{
    struct pair pair;
    uint32_t arrived;

    begin(&pair, POLICY_NOEVICTION);
    fill(&pair, KEYS, VALUE_BYTES);
    start_repair(&pair);
    while (pair.counts.keys_received < KEYS / 2)
        answer_one(&pair);
    arrived = count_arrived(&pair, 0);
    start_repair(&pair);
    pair.counts.keys_sent = pair.counts.keys_received = 0;
    finish(&pair);
    cr_assert(pair.counts.keys_sent <= KEYS - arrived + KEYS / 50);
    end(&pair);
}

CASE(repair_order, a_returning_follower_gets_only_what_it_has_missed)
{
    struct pair pair;

    begin(&pair, POLICY_ALLKEYS_LRU);
    fill(&pair, KEYS, VALUE_BYTES);
    allow_reading_ahead(&pair, POLICY_ALLKEYS_LRU);
    start_repair(&pair);
    finish(&pair);
    for (uint32_t missed = 1; missed <= KEYS / 10; missed *= 100) {
        uint64_t sent = pair.counts.keys_sent;

        for (uint32_t i = 0; i < missed; i++)
            write_key(&pair, i * 7, VALUE_BYTES);
        pair.read_bytes = 0;
        start_repair(&pair);
        finish(&pair);
        cr_assert(pair.counts.keys_sent - sent <= missed + missed / 20);
        cr_assert(pair.read_bytes <= (uint64_t)missed * VALUE_BYTES * 3 / 2);
        cr_assert(pair.passes == (missed <= UNORDERED ? 2 : 3));
    }
    end(&pair);
}

/* Otherwise its clients' requests would wait behind a full link. */
CASE(repair_order, the_walk_waits_for_a_slow_follower)
{
    struct pair pair;

    begin(&pair, POLICY_NOEVICTION);
    fill(&pair, KEYS, VALUE_BYTES);
    start_repair(&pair);
    while (pair.counts.keys_received <= UNORDERED)
        answer_one(&pair);
    while (step(&pair) != REPAIR_IDLE)
        continue;
    cr_assert(pair.counts.keys_received * VALUE_BYTES <=
              (uint64_t)(WINDOW + 4) * CHUNK_BYTES);
    finish(&pair);
    end(&pair);
}

/* Both move keys to the end of the log, where the walk does not expect them. */
CASE(repair_order, no_key_is_missing_after_writes_and_compaction)
{
    struct pair pair;

    begin(&pair, POLICY_ALLKEYS_LRU);
    fill(&pair, KEYS, VALUE_BYTES);
    start_repair(&pair);
    for (uint32_t turn = 0; !pair.is_equal; turn++) {
        uint32_t number = KEYS - 1 - turn % 50;
        char name[16];
        struct store_key key = key_at(pair.bed.store, number, name);
        struct buf entry = {0};

        write_key(&pair, number, VALUE_BYTES);
        cr_assert(changes_put_key(&entry, pair.bed.store, key.slot, key.hash));
        cr_assert(repair_sink_apply(pair.sink, buf_bytes(&entry), WALL));
        cr_assert(has_arrived(&pair, number));
        buf_deinit(&entry);
        bed_work(&pair.bed);
        answer_one(&pair);
    }
    cr_assert(pair.passes > 2 && pair.bed.cleaned > 0);
    finish(&pair);
    end(&pair);
}

/* A worker would block on reading them from their new places. */
CASE(repair_order, the_walk_leaves_keys_that_have_moved_to_the_next_one)
{
    struct pair pair;
    uint32_t reads_before, served_before;

    begin(&pair, POLICY_NOEVICTION);
    fill(&pair, KEYS, VALUE_BYTES);
    start_repair(&pair);
    while (pair.counts.keys_received <= UNORDERED)
        answer_one(&pair);
    while (pair.bed.cleaned < KEYS * VALUE_BYTES / BED_SEGMENT / 2)
        bed_work(&pair.bed);
    reads_before = pair.bed.reads;
    served_before = pair.reads;
    finish(&pair);
    /* The answer that was under way had already taken its keys. */
    cr_assert(pair.bed.reads - reads_before <=
                  pair.reads - served_before + FANOUT,
              "the repair waited for the disk");
    end(&pair);
}
