#include "storage/store/key_use.h"

#include "storage/store/eviction/heat.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"
#include "storage/store/stamp_time.h"

enum {
    LAP_S = 6,
    SLACK_S = 3 * LAP_S,
    BUCKET_CREDIT = LAP_S * 1000,
    BUCKETS_PER_OBJECT = 4,   /* of equal cost */
    STEP_BUCKETS_MAX = 65536, /* laps get longer from 20 million keys on */
    STALL_MS = 5000,          /* without a tick; peers drop reports by then */
    RECENT_MS = 2000,
    MARKS = MARK_UNREAD + 1,
    LEVELS = 16,
    DECAY_S = 60,
};

/* ---- idle times ---- */

/* 16 s, 32 s, 64 s, and then three times as much for each level. */
static int64_t
unit_s(uint32_t level)
{
    int64_t unit = 16;

    for (uint32_t i = 0; i < level; i++)
        unit *= i < 2 ? 2 : 3;
    return unit;
}

/* Level 0 leaves its last mark to MARK_UNREAD. */
static int64_t
marks_of(uint32_t level)
{
    return MARKS - 1 - (level == 0);
}

static int64_t
round_up(int64_t time_s, uint32_t level)
{
    return (time_s + unit_s(level) - 1) / unit_s(level);
}

/* A code is level * MARKS + mark. */
static uint8_t
encode(int64_t time_s, uint32_t level)
{
    return (uint8_t)(level * MARKS + 1 +
                     round_up(time_s, level) % marks_of(level));
}

/* Return the latest time that has this code. It may be ahead of now_s. */
static int64_t
decode(uint32_t code, int64_t now_s)
{
    uint32_t level = code / MARKS;
    int64_t marks = marks_of(level), units = round_up(now_s, level);

    return (units - (units + marks + 1 - code % MARKS) % marks) * unit_s(level);
}

/* A time moves up once the next unit, and the laps that store_idle_s() can be
 * off by, are at most half of its age. */
static uint8_t
age_code(uint32_t code, int64_t now_s)
{
    uint32_t next = code / MARKS + 1;
    int64_t time_s;

    if (code % MARKS == MARK_READ) return encode(now_s, 0);
    if (code == MARK_UNREAD || next == LEVELS) return (uint8_t)code;
    time_s = decode(code, now_s);
    return now_s - round_up(time_s, next) * unit_s(next) >=
                   unit_s(next) + SLACK_S
               ? encode(time_s, next)
               : (uint8_t)code;
}

/* Return the highest level that age_code() may have begun to move a mark to. */
static uint32_t
due_level(int64_t since_s, int64_t now_s)
{
    uint32_t next = 1;

    while (next < LEVELS && (since_s - SLACK_S) / unit_s(next) !=
                                (now_s - SLACK_S) / unit_s(next))
        next++;
    return next - 1;
}

/* Which entries have a mark is unpredictable, so nothing branches on that. */
static void
age_table(struct table *table, const uint8_t *aged)
{
    uint32_t levels = 0; /* a bit for each that has a mark */

    for (uint32_t b = 0; b < table->bucket_count; b++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};
            uint64_t *entry = &place.bucket->entry[i];
            uint32_t code = key_use_code(table, place) |
                            (uint32_t)(*entry == 0) * MARK_UNREAD;
            uint32_t next = aged[code];

            if (UNLIKELY(next / MARKS != code / MARKS) &&
                !table_set_level(table, place, next / MARKS))
                next = code;
            *entry ^= (code ^ next) % MARKS;
            levels |= (uint32_t)(next != MARK_UNREAD) << next / MARKS;
        }
    }
    table->next_level =
        levels == 0 ? KEY_USE_UNREAD : (uint8_t)(__builtin_ctz(levels) + 1);
}

/* Pass the sweep's next table, or skip a locked slot. Return the number of
 * buckets that were read. */
static uint32_t
sweep_table(struct store *store, uint32_t due)
{
    struct use_times *use = &store->use;
    uint32_t buckets = 0;
    bool is_due = false;

    if (store_try_lock(store, use->slot)) {
        struct table *table =
            slot_table_of(&store->slots[use->slot], use->hash);

        is_due = table->next_level <= due;
        if (is_due) age_table(table, use->aged);
        buckets = table->bucket_count;
        use->hash = (use->hash | UINT64_MAX >> table->depth) + 1;
        store_unlock(store, use->slot);
    } else {
        use->hash = 0;
        use->has_skipped = true;
    }
    use->slot += use->hash == 0;
    use->credit -= (int64_t)(buckets + (use->hash == 0)) * BUCKET_CREDIT;
    return is_due ? buckets : 0;
}

static void
end_lap(struct use_times *use)
{
    if (!use->has_skipped) use->swept_ms = use->lap_began_ms;
    use->has_skipped = false;
    use->slot = 0;
    use->lap_s = (use->now_ms - use->lap_began_ms) / 1000;
    use->lap_began_ms = use->now_ms;
}

/* A late lap would spoil idle times. So this sweep takes its share of the
 * budget from the others, but is not held to it. Its work dies away without
 * reads. */
static void
sweep(struct store *store, int64_t elapsed_ms)
{
    struct use_times *use = &store->use;
    int64_t now_s = use->now_ms / 1000;
    int64_t lap = (store->table_bytes - store->index_bytes) /
                      (int64_t)sizeof(struct bucket) +
                  store->slot_count;
    uint32_t due = due_level(use->swept_ms / 1000, now_s), buckets = 0;

    static_assert(LEVELS * MARKS == KEY_USE_CODES &&
                      sizeof(use->aged) >= KEY_USE_CODES,
                  "a byte per code");
    use->credit += lap * elapsed_ms;
    if (use->credit > (int64_t)STEP_BUCKETS_MAX * BUCKET_CREDIT)
        use->credit = (int64_t)STEP_BUCKETS_MAX * BUCKET_CREDIT;
    if (use->aged_until_s != now_s + 1) {
        use->aged_until_s = now_s + 1;
        for (uint32_t code = 0; code < KEY_USE_CODES; code++)
            use->aged[code] = age_code(code, now_s);
    }
    while (use->credit > 0 && !store_is_reclaiming(store)) {
        buckets += sweep_table(store, due);
        if (use->slot == store->slot_count) end_lap(use);
    }
    (void)sweep_allowance(store, SWEEP_KEY_USE, buckets / BUCKETS_PER_OBJECT);
}

int64_t
store_idle_s(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    const struct use_times *use = &store->use;
    struct found found = lookup_key(store, key);
    int64_t now_s = use->now_ms / 1000, idle_s;
    int64_t seen_s =
        (use->now_ms - use->offset_ms) / 1000 - use->unseen_ms / 1000;
    uint32_t code;

    if (found.place.bucket == NULL || place_mark(found.place) == MARK_READ)
        return 0;
    code = key_use_code(found.table, found.place);
    idle_s = (stamp_time_ms(store, wall_ms) -
              stamp_wall_ms(object_newest(place_object(found.place)))) /
             1000;
    if (use->now_ms != 0 && idle_s > now_s - use->known_since_ms / 1000)
        idle_s = now_s - use->known_since_ms / 1000;
    if (use->now_ms != 0 && idle_s > seen_s) idle_s = seen_s;
    if (code != MARK_UNREAD) {
        /* Another owner reports only its first read of each lap. */
        int64_t unread_s = now_s - decode(code, now_s) -
                           (store->ring != NULL ? use->lap_s : 0);

        if (idle_s > unread_s) idle_s = unread_s;
    }
    return idle_s > 0 ? idle_s : 0;
}

void
store_forget_key_use(struct store *store)
{
    store->use.known_since_ms = store->use.now_ms;
}

void
key_use_note_tag(struct store *store, uint32_t slot, uint64_t hash)
{
    struct table *table = slot_table_of(&store->slots[slot], hash);

    table_mark_tag(table, hash_tag(hash, table->depth), MARK_READ);
}

void
key_use_set_code(struct table *table, struct place place, uint32_t code)
{
    table_set_mark(table, place,
                   table_set_level(table, place, code / MARKS) ? code % MARKS
                                                               : MARK_READ);
}

/* ---- other owners ---- */

/* A code that was rounded up at each exchange would never grow old. So all
 * owners' clocks start from Unix time, and a small skew is left to the lap that
 * store_idle_s() subtracts. */
void
key_use_begin_import(const struct store *store, int64_t clock_ms,
                     struct key_use_import *import)
{
    int64_t now_s = store->use.now_ms / 1000, skew_s = now_s - clock_ms / 1000;

    if (skew_s >= -KEY_USE_SKEW_S && skew_s <= KEY_USE_SKEW_S) skew_s = 0;
    for (uint32_t code = 0; code < KEY_USE_CODES; code++) {
        int64_t time_s = decode(code, clock_ms / 1000) + skew_s;
        bool is_new = code % MARKS == MARK_READ;

        import->codes[code] = is_new || time_s >= now_s || time_s < 0
                                  ? encode(now_s, 0)
            : encode(time_s, code / MARKS);
        import->times_s[code] = is_new ? INT64_MAX : decode(code, now_s);
    }
    import->times_s[MARK_UNREAD] = INT64_MIN;
}

void
key_use_merge(const struct key_use_import *import, struct table *table,
              struct place place, uint32_t code)
{
    code = import->codes[code];
    if (import->times_s[code] > import->times_s[key_use_code(table, place)])
        key_use_set_code(table, place, code);
}

/* ---- frequencies ---- */

uint32_t
store_frequency(struct store *store, const struct store_key *key)
{
    enum { FIRST = 5, MOST = 255 };
    struct found found = lookup_key(store, key);
    uint64_t reads, steps = 0;

    if (found.place.bucket == NULL || heat_of(found.place) > HEAT_TOP ||
        heat_is_unread(found.place))
        return 0;
    reads = heat_of(found.place) - HEAT_MAIN;
    if (reads > 0) reads += heat_hot_count(store, &found);
    /* With the default lfu-log-factor, step n takes Redis 10 n + 1 reads. */
    for (; FIRST + steps < MOST && reads > 10 * steps; steps++)
        reads -= 10 * steps + 1;
    return (uint32_t)(FIRST + steps);
}

/* ---- the tick ---- */

void
store_age_key_use(struct store *store, int64_t now_ms, int64_t wall_ms)
{
    struct use_times *use = &store->use;
    int64_t before_ms = use->now_ms;

    if (before_ms == 0) use->offset_ms = wall_ms - now_ms;
    now_ms += use->offset_ms;
    use->now_ms = now_ms;
    use->recent_ms = stamp_time_ms(store, wall_ms) - RECENT_MS;
    use->present_mark = encode(now_ms / 1000, 0);
    if (before_ms == 0) use->lap_began_ms = before_ms = now_ms;
    if (use->known_since_ms == 0 ||
        (store->ring != NULL && now_ms - before_ms > STALL_MS))
        store_forget_key_use(store);
    if (now_ms / 1000 / DECAY_S != before_ms / 1000 / DECAY_S)
        heat_decay_counts(store);
    sweep(store, now_ms - before_ms);
}
