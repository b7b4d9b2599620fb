/*
 * The backlog is preferred. Otherwise the value is sent from a snapshot, and
 * the backlog is pinned, so that the asker can then fetch what changed
 * meanwhile.
 */
#include "repair/pull_serve.h"

#include "base/memory.h"
#include "repair/slot_locks.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "store/cold_collection.h"
#include "types/backlog.h"
#include "types/change_set.h"
#include "types/image.h"

enum { SNAPSHOTS_MAX = 32, SNAPSHOT_MS = 10 * 1000, PIECE_BYTES = 64 * 1024 };
/* Attempts to lock a growing group, before all slots are locked. */
enum { LOCK_TRIES = 4 };

struct snapshot {
    uint64_t id; /* 0: unused */
    struct key_version key;
    struct stamp tenure;
    int64_t used_ms;
    struct collection collection;
    struct buf cold; /* the pieces on disk, instead of `collection` */
};

/* Guarded by replica->snapshot_lock. */
struct snapshots {
    uint64_t last_id;
    struct snapshot all[SNAPSHOTS_MAX];
};

/* ---- snapshots ---- */

static void
drop(struct snapshot *snapshot)
{
    if (snapshot->id != 0) layout_deinit(&snapshot->collection);
    buf_deinit(&snapshot->cold);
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
take_snapshot(struct replica *replica, struct key_version key,
              const struct record *record, int64_t wall_ms)
{
    struct bytes cold = cold_pieces_of(replica->store, key.slot, key.hash);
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
        snapshot->key = key;
        snapshot->key.newest = record->stamp;
        snapshot->tenure = replica_tenure_of(replica, key.slot, record->stamp);
        snapshot->used_ms = wall_ms;
        snapshot->collection = (struct collection){0};
        if (record->source != NULL) {
            layout_share(&snapshot->collection, record->source);
        } else {
            buf_must_add(&snapshot->cold, cold.data, cold.size);
        }
    }
    lock_drop(&replica->snapshot_lock);
    return id;
}

/* The position of a cold collection counts its pieces. */
static enum image_progress
write_image(struct store *store, const struct snapshot *snapshot,
            uint64_t *position, struct buf *out)
{
    struct bytes cold = buf_bytes(&snapshot->cold);

    if (cold.size > 0) {
        if (!cold_pieces_read(store, cold, *position, out))
            return IMAGE_NO_MEMORY;
        return ++*position < cold_pieces_count(cold) ? IMAGE_MORE : IMAGE_DONE;
    }
    if (*position == 0) image_write_header(&snapshot->collection, out);
    return image_write(&snapshot->collection, position, PIECE_BYTES, out);
}

static void
write_piece(struct replica *replica, struct snapshot *snapshot,
            uint64_t position, struct buf *out)
{
    size_t start = out->used, fields;
    enum image_progress progress;

    wire_put_u8(out, PULL_PIECE);
    wire_put_u64(out, snapshot->tenure.bits);
    wire_put_u64(out, snapshot->id);
    fields = out->used;
    wire_put_u64(out, 0);
    wire_put_u8(out, PIECE_MORE);
    progress = write_image(replica->store, snapshot, &position, out);
    bytes_put_little(out->data + fields, position, 8);
    if (progress == IMAGE_DONE) {
        out->data[fields + 8] = uncommitted_is_withheld(replica, snapshot->key)
                                    ? PIECE_LAST_WITHHELD
                                    : PIECE_LAST;
    }
    if (progress != IMAGE_MORE) drop(snapshot);
    if (progress != IMAGE_NO_MEMORY) return;
    out->used = start;
    wire_put_u8(out, PULL_REFUSED);
}

/* Return true, and its header, if the key is a large collection. The slot is
 * locked. */
static bool
pin_large(struct replica *replica, struct key_version key, int64_t wall_ms,
          struct record *record)
{
    replica_note_shown(replica, key.slot);
    if (!store_head_of(replica->store, key.slot, key.hash, wall_ms, record) ||
        !record->is_header)
        return false;
    if (record->source != NULL)
        backlog_pin(record->source, wall_ms + SNAPSHOT_MS);
    return true;
}

static bool
serve_piece(struct replica *replica, struct wire_reader *reader,
            int64_t wall_ms, struct buf *out)
{
    struct key_version key = {.slot = wire_u16(reader)};
    struct snapshot *snapshot;
    struct record header;
    uint64_t id, position;
    bool is_large;

    key.hash = wire_u64(reader);
    id = wire_u64(reader);
    position = wire_u64(reader);
    if (!wire_is_done(reader) || key.slot >= replica->slot_count ||
        (id == 0 && position != 0))
        return false;
    store_lock(replica->store, key.slot);
    is_large = pin_large(replica, key, wall_ms, &header);
    if (id == 0 && is_large) id = take_snapshot(replica, key, &header, wall_ms);
    store_unlock(replica->store, key.slot);
    lock_take(&replica->snapshot_lock);
    snapshot = id != 0 ? find(replica, id) : NULL;
    if (snapshot != NULL && snapshot->key.hash == key.hash) {
        snapshot->used_ms = wall_ms;
        write_piece(replica, snapshot, position, out);
    } else {
        wire_put_u8(out, id == 0 && !is_large ? PULL_ABSENT : PULL_REFUSED);
    }
    lock_drop(&replica->snapshot_lock);
    return true;
}

/* ---- keys ---- */

struct request {
    struct key_version *keys; /* owned; those asked for, then their groups' */
    uint64_t *overlays;       /* owned; the asker's overlay versions */
    uint32_t asked_count, count;
    struct slot_locks locks;
    int64_t wall_ms;
};

static void
put_record(struct replica *replica, uint32_t slot, const struct record *record,
           struct buf *out)
{
    wire_put_u64(out, replica_tenure_of(replica, slot, record->stamp).bits);
    record_write(out, record);
}

/* Find about `bytes` of the change sets that continue the asker's copy of a
 * key.
 */
static bool
find_changes(const struct request *request, uint32_t at,
             const struct record *header, size_t bytes, struct record *out,
             bool *has_more)
{
    struct wire_reader reader;
    struct change_set set;

    if (at >= request->asked_count || !header->is_header ||
        header->source == NULL)
        return false;
    record_begin(out, RECORD_CHANGES, header->db, header->key, STAMP_NEVER);
    if (!backlog_since(header->source, request->keys[at].newest,
                       request->overlays[at], bytes, &out->value, has_more))
        return false;
    for (reader = wire_reader(out->value); change_set_read(&reader, &set);)
        out->stamp = set.stamp;
    return true;
}

/* If the asker is far behind on this key, answer with its next changes alone,
 * unless they are withheld. */
static bool
put_first_changes(struct replica *replica, const struct request *request,
                  uint32_t at, struct buf *out)
{
    struct key_version key = request->keys[at];
    struct record header, changes;
    bool is_far = false;

    store_lock(replica->store, key.slot);
    if (pin_large(replica, key, request->wall_ms, &header) &&
        find_changes(request, at, &header, PIECE_BYTES, &changes, &is_far)) {
        key.newest = changes.stamp;
        is_far = is_far && !uncommitted_is_withheld(replica, key);
    }
    if (is_far) {
        wire_put_u8(out, PULL_KEYS);
        wire_put_u8(out, 1);
        put_record(replica, key.slot, &header, out);
        put_record(replica, key.slot, &changes, out);
    }
    store_unlock(replica->store, key.slot);
    return is_far;
}

/* Lock the slots of the keys and their groups. A group cannot grow then. */
static void
lock_groups(struct replica *replica, struct request *request)
{
    struct slot_locks *locks = &request->locks;
    uint32_t tries, i;

    for (tries = 0;; tries++) {
        request->count = request->asked_count;
        if (!uncommitted_close(replica, &request->keys, &request->count,
                               PULL_GROUP_KEYS_MAX))
            uncommitted_dissolve(replica, request->keys, request->count);
        for (i = 0; i < request->count; i++)
            slot_locks_add(locks, request->keys[i].slot);
        if (locks->set_count == locks->locked_count) return;
        slot_locks_drop(locks, replica->store);
        for (i = 0; tries == LOCK_TRIES && i < replica->slot_count; i++)
            slot_locks_add(locks, i);
        slot_locks_take(locks, replica->store);
    }
}

/* Append the request's keys, whose slots are locked, unless another answer is
 * due. Stop when the group's keys exceed the limit, and set *is_large. */
static enum pull_form
put_keys(struct replica *replica, const struct request *request, bool *is_large,
         struct buf *out)
{
    size_t start = out->used;
    uint32_t i;

    wire_put_u8(out, PULL_KEYS);
    wire_put_u8(out, 0);
    for (i = 0; i < request->count && !*is_large; i++) {
        struct key_version key = request->keys[i];
        struct record record, changes;
        bool has_more;

        (void)pin_large(replica, key, request->wall_ms, &record);
        if (store_record_of(replica->store, key.slot, key.hash,
                            request->wall_ms, &record)) {
            put_record(replica, key.slot, &record, out);
            if (find_changes(request, i, &record, SIZE_MAX, &changes,
                             &has_more))
                put_record(replica, key.slot, &changes, out);
        } else if (store_head_of(replica->store, key.slot, key.hash,
                                 request->wall_ms, &record)) {
            return PULL_REFUSED; /* its value cannot be read */
        } else if (i == 0) {
            return PULL_ABSENT;
        }
        *is_large = request->count > request->asked_count &&
                    out->used - start > PULL_GROUP_BYTES_MAX;
    }
    return PULL_KEYS;
}

static void
answer_keys(struct replica *replica, struct request *request, struct buf *out)
{
    size_t start = out->used;
    bool is_large = false;
    enum pull_form form;
    uint32_t i;

    for (i = 0; i < request->asked_count; i++) {
        if (put_first_changes(replica, request, i, out)) return;
    }
    lock_groups(replica, request);
    form = put_keys(replica, request, &is_large, out);
    if (is_large) {
        uncommitted_dissolve(replica, request->keys, request->asked_count);
        request->count = request->asked_count;
        out->used = start;
        is_large = false;
        form = put_keys(replica, request, &is_large, out);
    }
    slot_locks_drop(&request->locks, replica->store);
    if (form == PULL_KEYS) return;
    out->used = start;
    wire_put_u8(out, (uint8_t)form);
}

static bool
serve_keys(struct replica *replica, struct wire_reader *reader, int64_t wall_ms,
           struct buf *out)
{
    struct request request = {.wall_ms = wall_ms};
    uint64_t count = wire_varint(reader);
    bool is_fine = true;
    uint32_t i;

    if (count == 0 || count > PULL_ASKED_KEYS_MAX) return false;
    request.asked_count = (uint32_t)count;
    request.keys = mem_must_array(NULL, count, sizeof(*request.keys));
    request.overlays = mem_must_array(NULL, count, sizeof(*request.overlays));
    for (i = 0; i < count; i++) {
        request.keys[i].slot = wire_u16(reader);
        request.keys[i].hash = wire_u64(reader);
        request.keys[i].newest.bits = wire_u64(reader);
        request.overlays[i] = wire_u64(reader);
        is_fine &= request.keys[i].slot < replica->slot_count;
    }
    is_fine &= wire_is_done(reader);
    if (is_fine) answer_keys(replica, &request, out);
    mem_free(request.keys);
    mem_free(request.overlays);
    return is_fine;
}

bool
pull_serve(struct replica *replica, struct bytes payload, int64_t wall_ms,
           struct buf *out)
{
    struct wire_reader reader = wire_reader(payload);
    uint8_t form = wire_u8(&reader);
    size_t start = out->used;
    bool is_fine =
        form == PULL_KEYS
            ? serve_keys(replica, &reader, wall_ms, out)
            : form == PULL_PIECE && serve_piece(replica, &reader, wall_ms, out);

    atomic_fetch_add_explicit(&replica->record_bytes_sent, out->used - start,
                              memory_order_relaxed);
    return is_fine;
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
