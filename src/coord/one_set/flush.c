#include "coord/one_set/flush.h"

#include "base/number.h"
#include "coord/state.h"
#include "storage/store/reclaim.h"

enum { ARGS = 5, SETS_MAX = 4096 };

struct flush {
    int64_t db, from, until, set;
};

static void
add_part(struct parts *parts, const struct flush *flush)
{
    const int64_t numbers[ARGS - 1] = {flush->db, flush->from, flush->until,
                                       flush->set};
    struct bytes args[ARGS] = {BYTES_LIT("kula.flush")};
    char text[ARGS - 1][24];

    for (uint32_t i = 0; i < ARGS - 1; i++)
        args[i + 1] = bytes_of(text[i], number_format_int(text[i], numbers[i]));
    parts_add_command(parts, RING_NOBODY, 0, args, ARGS);
}

/* A round has the sets of one generation, so no slot is counted twice. */
struct parts *
set_flush_parts(const struct coord *coord, const struct cmd_call *call,
                int64_t db, uint32_t from, uint32_t until)
{
    struct parts *parts = parts_new(JOIN_ALL, call->client->proto);
    uint64_t epoch = ring_set_epoch(sets_id(coord->ordered.sets, from));
    uint64_t seen[SLOT_COUNT / 64] = {0};
    struct flush flush = {db, from, until, 0};

    if (coord->view->slot_count > SETS_MAX &&
        sets_status(coord->ordered.sets)->total > SETS_MAX)
        flush.until = (int64_t)min_u64(until, from + SETS_MAX);
    for (uint32_t slot = from; slot < flush.until; slot++) {
        uint64_t id = sets_id(coord->ordered.sets, slot);
        uint32_t index = ring_set_index(id);

        if (id == 0 || ring_set_epoch(id) != epoch ||
            (seen[index / 64] >> index % 64 & 1))
            continue;
        seen[index / 64] |= UINT64_C(1) << index % 64;
        flush.set = (int64_t)id;
        add_part(parts, &flush);
    }
    parts->flushed = from;
    parts->until = (uint32_t)flush.until;
    return parts;
}

static bool
read_flush(const struct coord *coord, const struct cmd_call *call,
           struct flush *flush)
{
    return call->arg_count == ARGS &&
           number_parse_int(call->args[1], &flush->db) &&
           number_parse_int(call->args[2], &flush->from) &&
           number_parse_int(call->args[3], &flush->until) &&
           number_parse_int(call->args[4], &flush->set) && flush->db >= -1 &&
           flush->db < STORE_DBS && flush->from >= 0 &&
           flush->until <= coord->view->slot_count;
}

uint64_t
set_flush_target(const struct coord *coord, const struct cmd_call *call)
{
    struct flush flush;

    return read_flush(coord, call, &flush) ? (uint64_t)flush.set : 0;
}

/* Return a stamp above all that the slot has. */
static struct stamp
mint_floor(struct coord *coord, uint32_t slot)
{
    struct stamp floor;

    store_lock_lazily(coord->store, slot);
    store_set_write_context(coord->store, slot, &coord->ordered.context);
    floor = store_mint(coord->store, slot, coord_wall(coord));
    store_set_write_context(coord->store, slot, NULL);
    store_unlock(coord->store, slot);
    return floor;
}

static void
raise_floor(struct coord *coord, uint32_t slot, uint32_t db, struct stamp floor)
{
    const struct record record = {
        .kind = RECORD_FLOOR, .db = db, .slot = slot, .stamp = floor};

    store_raise_floor_lazily(coord->store, slot, db, floor, coord_wall(coord));
    record_write(&coord->ordered.changes, &record);
}

/* FLUSHALL gives no floor to the databases that this node does not use. */
static void
flush_slot(struct coord *coord, uint32_t slot, int64_t db, struct stamp floor,
           bool is_lazy)
{
    store_lock_lazily(coord->store, slot);
    raise_floor(coord, slot, db < 0 ? 0 : (uint32_t)db, floor);
    for (uint32_t i = 1; db < 0 && i < STORE_LOW_DBS; i++) {
        if (store_count(coord->store, i) > 0 ||
            store_is_occupied(coord->store, slot, i))
            raise_floor(coord, slot, i, floor);
    }
    if (db < 0 && store_db_end(coord->store) > STORE_LOW_DBS)
        raise_floor(coord, slot, STORE_ALL_HIGH_DBS, floor);
    if (!is_lazy) store_reclaim_slot(coord->store, slot);
    store_unlock(coord->store, slot);
}

static void
begin_changes(struct coord *coord, bool is_provisional)
{
    coord->ordered.context.is_provisional = is_provisional;
    coord->ordered.context.is_numbered = false;
    coord->ordered.changes.used = 0;
    wire_put_u8(&coord->ordered.changes, 0);
}

/* The first slot's floor shows whether the set has flushed. */
static void
choose_slots(const struct coord *coord, const struct local_set *local,
             int64_t db, bool is_sparse, struct slot_bitmap *out)
{
    memset(out, is_sparse ? 0 : 0xff, sizeof(*out));
    out->words[local->slots[0] / 64] |= UINT64_C(1) << local->slots[0] % 64;
    (void)store_add_occupied(coord->store, (int32_t)db, out);
}

static bool
is_chosen(const struct slot_bitmap *chosen, uint32_t slot)
{
    return chosen->words[slot / 64] >> slot % 64 & 1;
}

struct stamp
set_flush_floor(struct coord *coord, const struct local_set *local, int64_t db,
                bool is_sparse)
{
    struct stamp floor = STAMP_NEVER;
    struct slot_bitmap chosen;

    choose_slots(coord, local, db, is_sparse, &chosen);
    coord->ordered.context.is_provisional = false;
    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        if (is_chosen(&chosen, local->slots[i]))
            floor.bits =
                max_u64(floor.bits, mint_floor(coord, local->slots[i]).bits);
    }
    return floor;
}

void
set_flush_whole(struct coord *coord, const struct local_set *local, int64_t db,
                bool is_sparse, struct stamp floor)
{
    struct slot_bitmap chosen;

    choose_slots(coord, local, db, is_sparse, &chosen);
    begin_changes(coord, false);
    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        if (is_chosen(&chosen, local->slots[i]))
            flush_slot(coord, local->slots[i], db, floor, true);
    }
}

void
set_flush_execute(struct coord *coord, struct cmd_call *call,
                  const struct local_set *local, bool is_provisional)
{
    struct flush flush = {0};
    uint32_t served = 0;

    (void)read_flush(coord, call, &flush);
    begin_changes(coord, is_provisional);
    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        if (local->slots[i] < flush.from || local->slots[i] >= flush.until)
            continue;
        flush_slot(coord, local->slots[i], flush.db,
                   mint_floor(coord, local->slots[i]), !is_provisional);
        served++;
    }
    reply_array(call->reply, 2);
    reply_int(call->reply, served);
    reply_int(call->reply, 0);
}
