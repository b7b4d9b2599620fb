#include "storage/persist/extract.h"

#include "base/err.h"
#include "bus/wire.h"
#include "storage/persist/inspect.h"
#include "storage/persist/set_format.h"
#include "storage/rdb/walker.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/compression/compression.h"
#include "storage/store/replicate.h"

enum { SCAN_KEYS = 256 };

/* ---- Frames ---- */

struct choice {
    const uint8_t *slots;
    bool (*visit)(void *context, const struct log_frame *frame);
    void *context;
};

/* ONLY frames need the hash seed of the node that wrote them. */
static enum extract_result
choose(const struct choice *choice, const struct log_frame *frame)
{
    if (frame->kind >= SET_RECORD_ENTRY) return EXTRACT_OK;
    if (frame->slot >= SLOT_COUNT || frame->kind == JOURNAL_GROUP ||
        frame->kind == JOURNAL_SHORT)
        return EXTRACT_DAMAGED;
    if (!(choice->slots[frame->slot / 8] >> frame->slot % 8 & 1))
        return EXTRACT_OK;
    if (frame->kind == JOURNAL_ONLY) return EXTRACT_DAMAGED;
    return choice->visit(choice->context, frame) ? EXTRACT_OK : EXTRACT_STOPPED;
}

static enum extract_result
choose_all(const struct choice *choice, const struct log_frame *frame)
{
    struct journal_reader group = {frame->payload};
    enum extract_result result = EXTRACT_OK;
    struct log_frame inner;

    if (frame->kind != JOURNAL_GROUP) return choose(choice, frame);
    while (result == EXTRACT_OK && journal_next(&group, &inner))
        result = choose(choice, &inner);
    return result == EXTRACT_OK && group.rest.size > 0 ? EXTRACT_DAMAGED
                                                       : result;
}

/* A torn write is the end of an earlier run, which its successor did without.
 */
enum extract_result
extract_frames(const struct log_prefix *prefix, uint64_t id, struct bytes file,
               const uint8_t slots[SLOT_COUNT / 8],
               bool (*visit)(void *context, const struct log_frame *frame),
               void *context)
{
    const struct choice choice = {slots, visit, context};
    enum extract_result result = EXTRACT_OK;
    struct bytes frames = file;
    struct log_range range = log_take_footer(&frames);
    struct log_reader reader;
    struct log_frame frame;
    enum log_read what;
    bool is_hurt;

    if (range.to > 0 && !log_footer_is_own(file, range)) frames = file;
    if (log_reader_init(&reader, frames, &is_hurt) != ERR_OK)
        return log_is_unused(frames) ? EXTRACT_OK : EXTRACT_DAMAGED;
    while (result == EXTRACT_OK &&
           (what = log_reader_next(&reader, &frame, &range)) != LOG_READ_DONE) {
        if (what != LOG_READ_FRAME) {
            if (what == LOG_READ_DAMAGE &&
                log_prefix_keeps(prefix, log_place(id, range.from)))
                result = EXTRACT_DAMAGED;
        } else if (!log_reader_is_ok(&reader, &frame)) {
            log_reader_damaged(&reader);
        } else if (log_prefix_keeps(prefix, log_place(id, reader.frame_at))) {
            result = choose_all(&choice, &frame);
        }
    }
    return result;
}

static void
keep_summary(void *self, const struct frame_summary *summary)
{
    *(struct frame_summary *)self = *summary;
}

bool
extract_key_hash(const struct log_frame *frame, uint64_t *hash)
{
    struct frame_summary summary = {0};

    (void)inspect_frame(frame, keep_summary, &summary);
    if (summary.has_key) *hash = hash_mix(hash_plain(summary.key), summary.db);
    return summary.has_key;
}

/* ---- The store ---- */

void
extract_init(struct extract *extract, bool is_of_ring, int64_t wall_ms)
{
    *extract = (struct extract){
        .store = store_new(&(struct store_config){.slot_count = SLOT_COUNT,
                                                  .node = 1,
                                                  .wall_ms = wall_ms,
                                                  .is_single = true}),
        .recovery.parts = 1,
        .wall_ms = wall_ms,
    };
    extract->recovery.is_full = extract->store == NULL;
    if (extract->store == NULL) return;
    if (is_of_ring) store_join_ring(extract->store, 0);
    recovery_begin(extract->store, 1);
}

void
extract_deinit(struct extract *extract)
{
    recovery_deinit(&extract->recovery);
    store_free(extract->store);
}

/* Places matter only with a disk tier, so all frames get the same. */
void
extract_apply(struct extract *extract, const struct log_frame *frame)
{
    const struct log_reader reader = {.id = 1, .bytes = frame->payload};

    if (extract->recovery.is_full) return;
    ASSERT(frame->slot < SLOT_COUNT);
    extract->slots[frame->slot / 64] |= UINT64_C(1) << frame->slot % 64;
    recovery_apply(extract->store, &extract->recovery, &reader, frame,
                   extract->wall_ms);
}

/* ---- Keys ---- */

struct walk {
    struct extract *extract;
    const struct extract_visitor *visitor;
    struct buf names; /* of one step of the scan */
    struct rdb_key key;
    bool is_stopped;
};

static void
note_name(void *context, const struct object *object)
{
    struct walk *walk = context;

    if (walk->visitor->wants(walk->visitor->context, object))
        wire_put_bytes(&walk->names, object_key(object));
}

static bool
pass_item(void *context, const struct rdb_item *item)
{
    struct walk *walk = context;
    struct rdb_item named = *item;

    if (item->kind == RDB_KEY) {
        named.key.name = walk->key.name;
        named.key.db = walk->key.db;
        named.key.expire_ms = walk->key.expire_ms;
    }
    walk->is_stopped = !walk->visitor->visit(walk->visitor->context, &named);
    return !walk->is_stopped;
}

static bool
walk_value(struct walk *walk, const struct object *object)
{
    struct stream_id cursor = STREAM_ID_MIN;
    char scratch[OBJECT_TEXT_ROOM];
    struct collection *collection;
    struct collection_view view;
    bool is_ok;

    if (object_type(object) == TYPE_STRING) {
        return pass_item(walk, &(struct rdb_item){.kind = RDB_KEY,
                                                  .key.type = TYPE_STRING}) &&
               pass_item(walk, &(struct rdb_item){.kind = RDB_STRING,
                                                  .text = object_text(
                                                      object, scratch)}) &&
               pass_item(walk, &(struct rdb_item){.kind = RDB_KEY_END});
    }
    collection = collection_view_open(&view, walk->extract->store, object);
    collection->now_ms = walk->extract->wall_ms;
    is_ok = rdb_walk(collection, &cursor, UINT64_MAX, pass_item, walk);
    collection_view_close(&view);
    return is_ok;
}

static enum extract_result
walk_key(struct walk *walk, const struct store_key *key)
{
    struct store *store = walk->extract->store;
    int64_t wall_ms = walk->extract->wall_ms;
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH, wall_ms);

    if (object == NULL) return EXTRACT_OK;
    if (!object_is_readable(object)) return EXTRACT_DAMAGED;
    walk->key = (struct rdb_key){.name = key->name,
                                 .db = key->db,
                                 .expire_ms = store_key_expiry_ms(object)};
    if (!walk_value(walk, object))
        return walk->is_stopped ? EXTRACT_STOPPED : EXTRACT_NO_MEMORY;
    compression_drop_copies(store, key->slot);
    return EXTRACT_OK;
}

static enum extract_result
walk_slot(struct walk *walk, uint32_t db, uint32_t slot)
{
    struct store_span span = {.cursor = (uint64_t)slot << 32, .end = slot + 1};
    struct store *store = walk->extract->store;
    enum extract_result result = EXTRACT_OK;

    do {
        struct wire_reader names;

        walk->names.used = 0;
        span.cursor = store_scan(store, db, span, SCAN_KEYS, false,
                                 walk->extract->wall_ms, note_name, walk);
        names = wire_reader(buf_bytes(&walk->names));
        while (result == EXTRACT_OK && !wire_is_done(&names)) {
            struct store_key key =
                store_key_in(store, slot, db, wire_bytes(&names));

            store_lock(store, slot);
            result = walk_key(walk, &key);
            store_unlock(store, slot);
        }
    } while (result == EXTRACT_OK && span.cursor != 0 &&
             span.cursor >> 32 == slot);
    return result;
}

enum extract_result
extract_keys(struct extract *extract, const struct extract_visitor *visitor)
{
    struct walk walk = {.extract = extract, .visitor = visitor};
    enum extract_result result = EXTRACT_OK;

    if (extract->recovery.is_full) return EXTRACT_NO_MEMORY;
    recovery_end(extract->store);
    if (extract->recovery.unknown > 0) return EXTRACT_DAMAGED;
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (store_count(extract->store, db) == 0) continue;
        for (uint32_t slot = 0; slot < SLOT_COUNT && result == EXTRACT_OK;
             slot++) {
            if (extract->slots[slot / 64] >> slot % 64 & 1)
                result = walk_slot(&walk, db, slot);
        }
    }
    buf_deinit(&walk.names);
    return result;
}
