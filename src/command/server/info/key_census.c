#include "command/server/info/key_census.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "store/moving.h"
#include "store/reclaim.h"
#include "store/replicate.h"

#include <inttypes.h>

/* Of each database. Few keys per slot keep one hash tag from deciding. */
enum { SAMPLES_WANTED = 32, LOOKS_MAX = 2048, LOOKS_PER_SLOT = 8 };

struct tally {
    uint32_t db, looks_left, samples;
    int64_t wall_ms;
    uint64_t keys;
    double ttl_ms; /* of all samples */
};

static uint64_t
rounded(double value)
{
    return value < 0x1p62 ? (uint64_t)(value + 0.5) : UINT64_C(1) << 62;
}

static void
sample(void *context, const struct object *object)
{
    struct tally *tally = context;

    tally->looks_left -= tally->looks_left > 0;
    if (object_expiry_ms(object) <= tally->wall_ms) return;
    tally->ttl_ms += (double)(object_expiry_ms(object) - tally->wall_ms);
    if (++tally->samples == SAMPLES_WANTED) tally->looks_left = 0;
}

static void
count_slot(struct store *store, uint32_t slot, struct tally *tally)
{
    uint32_t keys = store_slot_keys(store, slot, tally->db);

    if (keys == 0 || store_is_flushed(store, slot, tally->db)) return;
    tally->keys += keys - store_count_strays(store, slot, tally->db);
    if (tally->looks_left == 0) return;
    tally->looks_left--; /* the slot may have only expired keys */
    (void)store_scan(
        store, tally->db,
        (struct store_span){.cursor = (uint64_t)slot << 32, .end = slot + 1},
        LOOKS_PER_SLOT, true, tally->wall_ms, sample, tally);
}

/* Visit the slots of `counted`. If it is NULL, only collect enough samples. */
static void
walk(struct store *store, const uint64_t *counted, struct tally *tallies,
     uint32_t count)
{
    uint32_t end = store_slot_count(store);
    bool needs_more = count > 0;

    for (uint32_t slot = 0; slot < end && needs_more; slot++) {
        if (counted != NULL && !(counted[slot / 64] >> slot % 64 & 1)) continue;
        needs_more = counted != NULL;
        store_lock_lazily(store, slot);
        for (uint32_t i = 0; i < count; i++) {
            count_slot(store, slot, &tallies[i]);
            needs_more |= tallies[i].looks_left > 0;
        }
        store_unlock(store, slot);
    }
}

static void
put_tally(const struct store *store, const struct tally *tally, uint64_t keys,
          struct buf *answer)
{
    wire_put_varint(answer, tally->db);
    wire_put_varint(answer, keys);
    wire_put_varint(answer, store_count(store, tally->db));
    wire_put_varint(answer, store_count_expires(store, tally->db));
    wire_put_varint(answer, tally->samples > 0
                                ? rounded(tally->ttl_ms / tally->samples)
                                : 0);
}

void
key_census_answer(const struct cmd_env *env, struct buf *answer)
{
    struct store *store = env->shared->store;
    struct census_slots slots = {0};
    struct tally tallies[STORE_DBS];
    uint32_t count = 0, end = store_slot_count(store);
    bool leads_all;

    if (env->shared->is_loading || env->shared->loading.is_on) return;
    env->shared->host->own_slots(env, &slots);
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (store_count(store, db) == 0) continue;
        tallies[count++] = (struct tally){
            .db = db,
            .looks_left = store_count_expires(store, db) > 0 ? LOOKS_MAX : 0,
            .wall_ms = env->wall_ms};
    }
    leads_all = slots.led_count == end && !store_is_reclaiming(store) &&
                !cmd_keys_are_moving(env->shared);
    walk(store, slots.led_count > 0 && !leads_all ? slots.led : NULL, tallies,
         count);
    wire_put_varint(answer, slots.led_count);
    wire_put_varint(answer, slots.owned_count);
    for (uint32_t i = 0; i < count; i++) {
        if (leads_all) tallies[i].keys = store_count(store, tallies[i].db);
        put_tally(store, &tallies[i], slots.led_count > 0 ? tallies[i].keys : 0,
                  answer);
    }
}

/* ---- adding up ---- */

struct totals {
    uint64_t led, owned;
    struct total {
        double keys, copies, expires;
        double ttl_ms, weight; /* of the nodes that have samples */
    } dbs[STORE_DBS];
};

static void
add_answer(struct totals *totals, struct bytes answer)
{
    struct wire_reader reader = wire_reader(answer);

    totals->led += wire_varint(&reader);
    totals->owned += wire_varint(&reader);
    for (;;) {
        uint64_t db = wire_varint(&reader), keys = wire_varint(&reader);
        uint64_t copies = wire_varint(&reader);
        double expires = (double)min_u64(wire_varint(&reader), copies);
        uint64_t ttl_ms = wire_varint(&reader);

        if (reader.is_bad || db >= STORE_DBS) return;
        totals->dbs[db].keys += (double)keys;
        totals->dbs[db].copies += (double)copies;
        totals->dbs[db].expires += expires;
        totals->dbs[db].ttl_ms += (double)ttl_ms * expires;
        if (ttl_ms > 0) totals->dbs[db].weight += expires;
    }
}

void
key_census_print(struct bytes answers, uint32_t slot_count, struct buf *out)
{
    struct totals *totals = mem_must_zero(sizeof(*totals));
    struct wire_reader reader = wire_reader(answers);

    while (!reader.is_bad && reader.at < reader.end) {
        struct bytes answer = wire_bytes(&reader);

        if (answer.size > 0) add_answer(totals, answer);
    }
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        const struct total *total = &totals->dbs[db];
        uint64_t keys = rounded(total->keys);

        if (totals->led != slot_count && totals->owned > 0)
            keys = max_u64(
                1, rounded(total->copies * slot_count / (double)totals->owned));
        if (keys == 0 || total->copies < 1) continue;
        buf_must_printf(
            out,
            "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=%" PRIu64 "\r\n",
            db, keys, rounded((double)keys * total->expires / total->copies),
            total->weight > 0 ? rounded(total->ttl_ms / total->weight) : 0);
    }
    mem_free(totals);
}
