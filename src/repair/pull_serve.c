/*
 * The backlog is preferred. Otherwise the value is sent from a snapshot, and
 * the backlog is pinned, so that the asker can then fetch what changed
 * meanwhile.
 */
#include "repair/pull_serve.h"

#include "base/memory.h"
#include "replica/tenure_history.h"
#include "types/backlog.h"
#include "types/change_set.h"
#include "types/image.h"

enum { SNAPSHOTS_MAX = 32, SNAPSHOT_MS = 10 * 1000, PIECE_BYTES = 64 * 1024 };

struct snapshot {
    uint64_t id; /* 0: unused */
    uint64_t hash;
    struct stamp tenure;
    int64_t used_ms;
    struct collection collection;
};

/* Guarded by replica->snapshot_lock. */
struct snapshots {
    uint64_t last_id;
    struct snapshot all[SNAPSHOTS_MAX];
};

struct request {
    uint32_t slot;
    uint64_t hash;
    struct stamp stamp;
    uint64_t overlay_version, snapshot, position;
};

static void
drop(struct snapshot *snapshot)
{
    if (snapshot->id != 0) layout_deinit(&snapshot->collection);
    snapshot->id = 0;
}

static struct snapshot *
find(struct replica *replica, uint64_t id)
{
    uint32_t i;

    for (i = 0; replica->snapshots != NULL && i < SNAPSHOTS_MAX; i++) {
        if (replica->snapshots->all[i].id == id)
            return &replica->snapshots->all[i];
    }
    return NULL;
}

/* Return the new snapshot's id, or 0. The slot is locked. */
static uint64_t
take_snapshot(struct replica *replica, const struct request *request,
              const struct collection *collection, int64_t wall_ms)
{
    struct snapshot *snapshot;
    uint64_t id = 0;

    lock_take(&replica->snapshot_lock);
    if (replica->snapshots == NULL) {
        replica->snapshots = mem_must_zero(sizeof(*replica->snapshots));
        replica->snapshots->last_id = (uint64_t)wall_ms
                                      << 16; /* of no other run */
    }
    snapshot = find(replica, 0);
    if (snapshot != NULL) {
        snapshot->id = id = ++replica->snapshots->last_id;
        snapshot->hash = request->hash;
        snapshot->tenure =
            replica_tenure_of(replica, request->slot, collection->stamp);
        snapshot->used_ms = wall_ms;
        layout_share(&snapshot->collection, collection);
    }
    lock_drop(&replica->snapshot_lock);
    return id;
}

static void
write_piece(struct snapshot *snapshot, uint64_t position, struct buf *out)
{
    size_t start = out->used, fields;
    enum image_progress progress;

    wire_put_u8(out, PULL_PIECE);
    wire_put_u64(out, snapshot->tenure.bits);
    wire_put_u64(out, snapshot->id);
    fields = out->used;
    wire_put_u64(out, 0);
    wire_put_u8(out, 0);
    if (position == 0) image_write_header(&snapshot->collection, out);
    progress = image_write(&snapshot->collection, &position, PIECE_BYTES, out);
    bytes_put_little(out->data + fields, position, 8);
    out->data[fields + 8] = (char)(progress == IMAGE_DONE);
    if (progress != IMAGE_MORE) drop(snapshot);
    if (progress != IMAGE_NO_MEMORY) return;
    out->used = start;
    wire_put_u8(out, PULL_REFUSED);
}

static void
answer_piece(struct replica *replica, const struct request *request,
             int64_t wall_ms, struct buf *out)
{
    struct snapshot *snapshot;

    lock_take(&replica->snapshot_lock);
    snapshot = request->snapshot != 0 ? find(replica, request->snapshot) : NULL;
    if (snapshot == NULL || snapshot->hash != request->hash) {
        wire_put_u8(out, PULL_REFUSED);
    } else {
        snapshot->used_ms = wall_ms;
        write_piece(snapshot, request->position, out);
    }
    lock_drop(&replica->snapshot_lock);
}

static void
put_record(struct replica *replica, uint32_t slot, const struct record *record,
           struct buf *out)
{
    wire_put_u64(out, replica_tenure_of(replica, slot, record->stamp).bits);
    record_write(out, record);
}

static bool
answer_changes(struct replica *replica, const struct record *header,
               const struct request *request, struct buf *out)
{
    struct wire_reader reader;
    struct change_set set;
    struct record record;
    bool has_more;

    if (header->stamp.bits == request->stamp.bits &&
        overlay_version(header->source) == request->overlay_version) {
        wire_put_u8(out, PULL_SAME);
        return true;
    }
    record_begin(&record, RECORD_CHANGES, header->db, header->key, STAMP_NEVER);
    if (!backlog_since(header->source, request->stamp, request->overlay_version,
                       PIECE_BYTES, &record.value, &has_more)) {
        return false;
    }
    for (reader = wire_reader(record.value); change_set_read(&reader, &set);)
        record.stamp = set.stamp;
    wire_put_u8(out, PULL_CHANGES);
    wire_put_u8(out, has_more);
    put_record(replica, request->slot, &record, out);
    return true;
}

/* Return false if the answer is a piece of request->snapshot. The slot is
 * locked. */
static bool
answer_at_once(struct replica *replica, struct request *request,
               int64_t wall_ms, struct buf *out)
{
    struct record record;
    bool is_there = store_record_of(replica->store, request->slot,
                                    request->hash, wall_ms, &record);

    replica_note_shown(replica, request->slot);
    if (is_there && record.is_header)
        backlog_pin(record.source, wall_ms + SNAPSHOT_MS);
    if (request->snapshot != 0) return false;
    if (!is_there) {
        wire_put_u8(out, store_head_of(replica->store, request->slot,
                                       request->hash, wall_ms, &record)
                             ? PULL_REFUSED /* its value cannot be read */
                             : PULL_ABSENT);
        return true;
    }
    if (!record.is_header) {
        wire_put_u8(out, PULL_RECORD);
        put_record(replica, request->slot, &record, out);
        return true;
    }
    if (answer_changes(replica, &record, request, out)) return true;
    request->snapshot = take_snapshot(replica, request, record.source, wall_ms);
    request->position = 0;
    return false;
}

bool
pull_serve(struct replica *replica, struct bytes payload, int64_t wall_ms,
           struct buf *out)
{
    struct wire_reader reader = wire_reader(payload);
    struct request request = {.slot = wire_u16(&reader)};
    size_t start = out->used;
    bool is_answered;

    request.hash = wire_u64(&reader);
    request.stamp.bits = wire_u64(&reader);
    request.overlay_version = wire_u64(&reader);
    request.snapshot = wire_u64(&reader);
    request.position = wire_u64(&reader);
    if (!wire_is_done(&reader) || request.slot >= replica->slot_count)
        return false;
    store_lock(replica->store, request.slot);
    is_answered = answer_at_once(replica, &request, wall_ms, out);
    store_unlock(replica->store, request.slot);
    if (!is_answered) answer_piece(replica, &request, wall_ms, out);
    atomic_fetch_add_explicit(&replica->record_bytes_sent, out->used - start,
                              memory_order_relaxed);
    return true;
}

void
pull_serve_tick(struct replica *replica, int64_t wall_ms)
{
    uint32_t i;

    lock_take(&replica->snapshot_lock);
    for (i = 0; replica->snapshots != NULL && i < SNAPSHOTS_MAX; i++) {
        int64_t idle_ms = wall_ms - replica->snapshots->all[i].used_ms;

        if (idle_ms > SNAPSHOT_MS || idle_ms < -SNAPSHOT_MS)
            drop(&replica->snapshots->all[i]);
    }
    lock_drop(&replica->snapshot_lock);
}

void
pull_serve_free(struct replica *replica)
{
    uint32_t i;

    for (i = 0; replica->snapshots != NULL && i < SNAPSHOTS_MAX; i++)
        drop(&replica->snapshots->all[i]);
    mem_free(replica->snapshots);
    replica->snapshots = NULL;
}
