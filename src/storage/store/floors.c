#include "storage/store/floors.h"

#include "base/memory.h"

enum { HIGH_BYTES = 9 }; /* of one floor in the list */

static const struct floors *
floors_of(const struct store *store, uint32_t slot)
{
    return store->ring != NULL ? store->ring->slots[slot].floors : NULL;
}

static uint64_t
digest_of(struct db_floor floor)
{
    const uint64_t name = UINT64_C(0x666c6f6f72000000);

    return floor.stamp.bits > 0 ? hash_mix(name + floor.db, floor.stamp.bits)
                                : 0;
}

/* ---- the list of high floors ---- */

struct bytes
floors_high(const struct store *store, uint32_t slot)
{
    const struct floors *floors = floors_of(store, slot);

    if (floors == NULL || floors->high_bytes == 0) return BYTES_LIT("");
    return bytes_of(&floors->of[floors->last + 1], floors->high_bytes);
}

static struct db_floor
decode(const char *at)
{
    return (struct db_floor){*at != 0 ? (uint8_t)*at : STORE_ALL_HIGH_DBS,
                             {bytes_little(at + 1, 8)}};
}

static void
encode(struct buf *out, struct db_floor floor)
{
    wire_put_u8(out, (uint8_t)floor.db);
    wire_put_u64(out, floor.stamp.bits);
}

bool
floors_high_next(struct bytes *list, struct db_floor *out)
{
    if (list->size < HIGH_BYTES) return false;
    *out = decode(list->data);
    *list = bytes_of(list->data + HIGH_BYTES, list->size - HIGH_BYTES);
    return true;
}

bool
floors_high_ok(struct bytes list)
{
    struct db_floor floor;
    uint64_t common = 0;
    int32_t previous = -1;

    while (floors_high_next(&list, &floor)) {
        if (floor.db < STORE_LOW_DBS || (uint8_t)floor.db <= previous ||
            floor.stamp.bits <= common || floor.stamp.bits >> 63 != 0)
            return false;
        previous = (uint8_t)floor.db;
        if (floor.db == STORE_ALL_HIGH_DBS) common = floor.stamp.bits;
    }
    return list.size == 0;
}

/* Return the offset at which the database's floor is, or belongs. */
static size_t
seek(struct bytes list, uint32_t db)
{
    size_t low = 0, high = list.size / HIGH_BYTES;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if ((uint8_t)list.data[middle * HIGH_BYTES] < (uint8_t)db) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low * HIGH_BYTES;
}

struct stamp
floors_high_find(struct bytes list, uint32_t db)
{
    size_t at = seek(list, db);

    if (at < list.size && (uint8_t)list.data[at] == db)
        return decode(list.data + at).stamp;
    return list.size > 0 && list.data[0] == 0 ? decode(list.data).stamp
                                              : STAMP_NEVER;
}

void
floors_high_write_without(struct bytes list, uint32_t db, struct buf *out)
{
    for (uint32_t i = STORE_LOW_DBS; i < STORE_DBS; i++) {
        const struct db_floor floor = {i, floors_high_find(list, i)};

        if (i != db && floor.stamp.bits != 0) encode(out, floor);
    }
}

/* Write the list with one floor raised. Return the change of its digest. */
static uint64_t
raise_high(struct bytes list, struct db_floor raised, struct buf *out)
{
    size_t at = seek(list, raised.db);
    struct bytes rest = bytes_of(list.data + at, list.size - at);
    uint64_t change = digest_of(raised);
    struct db_floor floor;

    buf_must_add(out, list.data, at);
    encode(out, raised);
    while (floors_high_next(&rest, &floor)) {
        if (floor.db <= raised.db && floor.stamp.bits <= raised.stamp.bits) {
            change ^= digest_of(floor);
        } else {
            encode(out, floor);
        }
        if (raised.db != STORE_ALL_HIGH_DBS) break;
    }
    buf_must_add(out, rest.data, rest.size);
    return change;
}

/* ---- all floors of a slot ---- */

struct stamp
store_floor(const struct store *store, uint32_t slot, uint32_t db)
{
    return slot_floor(store, slot, db);
}

uint32_t
floors_list(const struct store *store, uint32_t slot,
            struct db_floor out[FLOORS_MAX])
{
    struct bytes high = floors_high(store, slot);
    uint32_t count = 0;

    if (floors_of(store, slot) == NULL) return 0;
    for (uint32_t db = 0; db < STORE_LOW_DBS; db++) {
        out[count] = (struct db_floor){db, slot_floor(store, slot, db)};
        count += out[count].stamp.bits != 0;
    }
    while (floors_high_next(&high, &out[count]))
        count++;
    return count;
}

uint64_t
floors_digest(const struct store *store, uint32_t slot)
{
    struct db_floor all[FLOORS_MAX];
    uint32_t count = floors_list(store, slot, all);
    uint64_t digest = 0;

    for (uint32_t i = 0; i < count; i++)
        digest ^= digest_of(all[i]);
    return digest;
}

static void
replace(struct ring_slot *ring, const struct stamp low[STORE_LOW_DBS],
        struct bytes high)
{
    uint32_t last = STORE_LOW_DBS - 1;
    struct floors *floors;
    size_t size;

    while (last > 0 && low[last - 1].bits == low[last].bits)
        last--;
    size = (last + 1) * sizeof(*low);
    floors = mem_must(sizeof(*floors) + size + high.size);
    floors->last = last;
    floors->high_bytes = (uint32_t)high.size;
    memcpy(floors->of, low, size);
    memcpy(&floors->of[last + 1], high.data, high.size);
    mem_free(ring->floors);
    ring->floors = floors;
}

/* Return false if the database has no floor of its own to overwrite. */
static bool
raise_in_place(struct store *store, uint32_t slot, struct db_floor raised)
{
    struct floors *floors = store->ring->slots[slot].floors;
    struct db_floor old = {raised.db, slot_floor(store, slot, raised.db)};

    if (floors == NULL || raised.db == STORE_ALL_HIGH_DBS) return false;
    if (raised.db >= STORE_LOW_DBS) {
        char *list = (char *)&floors->of[floors->last + 1];
        size_t at = seek(floors_high(store, slot), raised.db);

        if (at == floors->high_bytes || (uint8_t)list[at] != raised.db)
            return false;
        bytes_put_little(list + at + 1, raised.stamp.bits, 8);
    } else if (raised.db < floors->last || floors->last == STORE_LOW_DBS - 1) {
        floors->of[raised.db] = raised.stamp;
    } else {
        return false;
    }
    store->slots[slot].digest ^= digest_of(old) ^ digest_of(raised);
    return true;
}

bool
floors_raise(struct store *store, uint32_t slot, int32_t db, struct stamp stamp)
{
    uint64_t *digest = &store->slots[slot].digest;
    struct bytes high = floors_high(store, slot);
    struct stamp low[STORE_LOW_DBS];
    char space[FLOORS_MAX * HIGH_BYTES];
    struct buf raised = {space, 0, sizeof(space)};
    bool has_risen = db >= STORE_LOW_DBS;

    ASSERT(db <= STORE_ALL_HIGH_DBS);
    if (db >= 0 && stamp.bits <= slot_floor(store, slot, (uint32_t)db).bits)
        return false;
    if (db >= 0 &&
        raise_in_place(store, slot, (struct db_floor){(uint32_t)db, stamp}))
        return true;
    if (db >= STORE_LOW_DBS) {
        *digest ^=
            raise_high(high, (struct db_floor){(uint32_t)db, stamp}, &raised);
        high = buf_bytes(&raised);
    }
    for (uint32_t i = 0; i < STORE_LOW_DBS; i++) {
        low[i] = slot_floor(store, slot, i);
        if ((db >= 0 && i != (uint32_t)db) || stamp.bits <= low[i].bits)
            continue;
        *digest ^= digest_of((struct db_floor){i, low[i]}) ^
                   digest_of((struct db_floor){i, stamp});
        low[i] = stamp;
        has_risen = true;
    }
    if (has_risen) replace(&store->ring->slots[slot], low, high);
    return has_risen;
}

void
floors_clear(struct store *store, uint32_t slot)
{
    store->slots[slot].digest ^= floors_digest(store, slot);
    mem_free(store->ring->slots[slot].floors);
    store->ring->slots[slot].floors = NULL;
}
