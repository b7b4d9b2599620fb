/*
 * The same three passes as for a client's batch: slots, buckets, objects.
 * Malformed frames are skipped here and rejected by their handlers.
 */
#include "coord/prefetch.h"

#include "bus/wire.h"
#include "cluster/replication/host/sets.h"
#include "coord/frames.h"
#include "coord/one_set/request.h"
#include "coord/op.h"

static bool
key_of_request(const struct coord *coord, struct bytes payload,
               struct store_key *key)
{
    struct wire_reader reader = wire_reader(payload);
    struct request_head head;
    struct bytes name;

    (void)request_read_set(&reader);
    head = request_read_head(&reader);
    if (head.arg_count < 2) return false;
    (void)wire_bytes(&reader); /* the command's name */
    name = wire_bytes(&reader);
    if (reader.is_bad) return false;
    *key = store_key(coord->store, head.db, name);
    return true;
}

static void
expect_op(const struct coord *coord, uint64_t id)
{
    uint32_t place = (uint32_t)id;

    if (place < coord->pool_count) op_prefetch(coord->pool[place]);
}

static bool
key_of(const struct coord *coord, const struct frame *frame,
       struct store_key *key)
{
    switch (frame->type) {
    case FRAME_REQUEST: return key_of_request(coord, frame->payload, key);
    case FRAME_TENURE:
    case FRAME_REPLY: expect_op(coord, frame->request_id); return false;
    default: return false;
    }
}

/* Frames are read in order, so names arrive at rising addresses. The address
 * identifies a name, because the batch's bytes do not change. */
struct store_key
prefetch_key(struct coord *coord, uint32_t db, struct bytes name)
{
    const struct store_key *key;
    uint32_t at = coord->expected_at;

    while (at < coord->expected_count &&
           coord->expected[at].name.data < name.data)
        at++;
    coord->expected_at = at;
    key = &coord->expected[at];
    if (at < coord->expected_count && key->name.data == name.data &&
        key->name.size == name.size && key->db == db) {
        return *key;
    }
    return store_key(coord->store, db, name);
}

static void
prefetch_slot(const struct coord *coord, uint32_t slot)
{
    const struct ring_map *map = ring_view_map(coord->view);

    store_prefetch_write(coord->store, slot);
    sets_prefetch(coord->ordered.sets, slot);
    if (map != NULL) ring_map_prefetch(map, slot);
}

void
coord_expect(struct coord *coord, const struct frame *parts,
             uint32_t part_count)
{
    struct store_key *keys = coord->expected;
    uint32_t count = 0, i;

    ASSERT(part_count <= FRAME_BATCH_PARTS);
    for (i = 0; i < part_count; i++) {
        if (!key_of(coord, &parts[i], &keys[count])) continue;
        store_prefetch_slot(coord->store, &keys[count]);
        prefetch_slot(coord, keys[count].slot);
        count++;
    }
    coord->expected_count = count;
    coord->expected_at = 0;
    if (count > 1) store_prefetch(coord->store, keys, count);
}
