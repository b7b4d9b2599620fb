#include "redis/command/server/info/key_census.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "storage/store/census.h"

#include <inttypes.h>

static uint64_t
rounded(double value)
{
    return value < 0x1p62 ? (uint64_t)(value + 0.5) : UINT64_C(1) << 62;
}

bool
key_census_answer(const struct cmd_env *env, bool is_for_self,
                  struct buf *answer)
{
    struct store *store = env->shared->store;
    struct census_slots slots = {0};
    bool leads_all;

    if (env->shared->is_loading || env->shared->loading.is_on) return false;
    env->shared->host->own_slots(env, &slots);
    if (slots.is_alone || (is_for_self && slots.has_lease)) {
        memset(&slots.led, 0xff, sizeof(slots.led));
        slots.led_count = store_slot_count(store);
    }
    leads_all = slots.led_count == store_slot_count(store) &&
                !cmd_keys_are_moving(env->shared);
    wire_put_varint(answer, slots.led_count);
    wire_put_varint(answer, slots.owned_count);
    for (uint32_t db = 0; db < store_db_end(store); db++) {
        uint64_t copies = store_count(store, db);

        if (copies == 0) continue;
        wire_put_varint(answer, db);
        wire_put_varint(answer,
                        leads_all ? census_count_all(store, db, false)
                                  : census_count(store, db, &slots.led, false));
        wire_put_varint(answer, copies);
        wire_put_varint(answer, store_count_expires(store, db));
        wire_put_varint(answer,
                        rounded(census_mean_ttl_ms(store, db, env->wall_ms)));
    }
    return slots.led_count == store_slot_count(store);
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

void
key_census_reply(const struct cmd_env *env, struct reply *reply)
{
    struct totals *totals = mem_must_zero(sizeof(*totals));
    struct buf answer = {0};
    double keys = 0;

    (void)key_census_answer(env, false, &answer);
    if (answer.used > 0) add_answer(totals, buf_bytes(&answer));
    for (uint32_t db = 0; db < STORE_DBS; db++)
        keys += totals->dbs[db].keys;
    reply_map(reply, 2);
    reply_bulk_str(reply, "slots");
    reply_int(reply, (int64_t)totals->led);
    reply_bulk_str(reply, "keys");
    reply_int(reply, (int64_t)rounded(keys));
    buf_deinit(&answer);
    mem_free(totals);
}
