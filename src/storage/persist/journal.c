/*
 * A key's frame is the object itself, so a change costs one copy and one
 * checksum. While a command runs on several slots, they all point to one group,
 * which collects its frames and is appended at the end.
 */
#include "storage/persist/journal.h"

#include "base/memory.h"
#include "storage/object/codec.h"
#include "storage/persist/coalesce.h"
#include "storage/persist/journal_format.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/preload.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/shed.h"
#include "storage/store/tier.h"
#include "storage/types/image.h"

#include <string.h>

enum {
    EXPIRY_LEAST = 256, /* a smaller object is written whole */
    KEY_SMALL = 512,
    GROUP_MOST = 64 * 1024 * 1024, /* bytes; more is appended in parts */
    COALESCE_FROM = 1024 * 1024,
    ROOM_LEAST = 16 * 1024, /* smaller objects find room */
};

struct group {
    struct buf frames;
    const uint16_t *slots; /* borrowed */
    uint32_t slot_count;
    bool is_marked;   /* it may be discarded, so nothing is appended early */
    size_t last_mark; /* frames before it must stay where they are */
    size_t coalesced; /* its size after the last coalesce_frames() */
    size_t last_at;   /* of the frame that was added last */
    uint16_t last_slot;
};

struct journal {
    struct store_observer observer; /* must be first */
    struct log *log;                /* borrowed */
    struct group **groups; /* owned; per slot, under its lock; NULL: none */
    bool *is_muted;        /* owned; likewise */
    /* Open groups and muted slots. A follower has none, and saves a cache miss
     * for each frame by not looking. */
    _Atomic uint32_t exceptions;
    _Atomic uint64_t next_id; /* of PIECE frames */
    struct relog relog;
};

/* NULL without a log. */
static struct journal *
journal_of(const struct store *store)
{
    return (struct journal *)store->observer;
}

struct log *
journal_log(const struct store *store)
{
    return store->observer != NULL ? journal_of(store)->log : NULL;
}

/* ---- groups ---- */

/* Record the log position of an OBJECT frame that is still current. */
static void
place_entry(struct store *store, const struct log_frame *frame, uint64_t place)
{
    struct journal_image image;
    struct store_key key;
    struct found found;
    struct object *object;

    if (!journal_image(frame->payload, &image)) return;
    key = store_key_in(store, frame->slot, image.db, image.key);
    found = lookup_key(store, &key);
    if (found.place.bucket == NULL) return;
    object = place_object(found.place);
    if ((object->flags & OBJECT_PLACED) &&
        object->stamp.bits == image.stamp.bits) {
        memcpy(object_place_at(object), &place, 8);
    }
}

/* The same for the first piece of a collection. One that was preloaded has an
 * earlier place already. */
static void
place_collection(struct store *store, const struct log_frame *frame,
                 uint64_t place)
{
    struct journal_collection piece;
    struct store_key key;
    struct found found;
    struct object *object;

    if (!journal_collection_read(frame, &piece) || piece.number > 0) return;
    key = store_key_in(store, frame->slot, piece.db, piece.key);
    found = lookup_key(store, &key);
    if (found.place.bucket == NULL) return;
    object = place_object(found.place);
    if ((object->flags & OBJECT_PLACED) && object_is_indirect(object) &&
        object_place(object) == 0)
        memcpy(object_place_at(object), &place, 8);
}

/* The objects of a group that was appended at `place` are there now. */
static void
place_group(struct store *store, struct bytes frames, uint64_t place)
{
    struct journal_reader reader = {frames};
    struct log_frame frame;

    while (journal_next(&reader, &frame)) {
        uint64_t at = place + (uint64_t)(frame.payload.data - frames.data);

        if (frame.kind == JOURNAL_OBJECT) place_entry(store, &frame, at);
        if (frame.kind == JOURNAL_PIECE) place_collection(store, &frame, at);
    }
}

/* Append the first frames, up to GROUP_MOST bytes. Return the rest. One change
 * alone needs no group. */
static struct bytes
append_some(struct store *store, const struct group *group, struct bytes frames)
{
    struct journal_reader reader = {frames};
    struct log_frame frame, next;
    uint64_t place;

    (void)journal_next(&reader, &frame);
    for (;;) {
        struct journal_reader ahead = reader;

        if (!journal_next(&ahead, &next) ||
            frames.size - ahead.rest.size > GROUP_MOST)
            break;
        reader = ahead;
        frame = (struct log_frame){
            .slot = LOG_ANY_SLOT,
            .kind = JOURNAL_GROUP,
            .payload = bytes_of(frames.data, frames.size - reader.rest.size)};
    }
    order_before_logging(store);
    place = log_append(journal_of(store)->log, &frame, group->slots,
                       group->slot_count);
    if (place > 0) {
        place_group(store,
                    bytes_of(frames.data, frames.size - reader.rest.size),
                    place - (uint64_t)(frame.payload.data - frames.data));
    }
    return reader.rest;
}

static void
append_group(struct store *store, struct group *group)
{
    struct bytes rest = buf_bytes(&group->frames);

    while (rest.size > 0)
        rest = append_some(store, group, rest);
    group->frames.used = group->coalesced = 0;
}

/* A pipeline often writes one hot key many times in a row. */
static bool
replaces_last(const struct group *group, const struct log_frame *frame)
{
    return frame->slot == group->last_slot &&
           group->last_at >= group->last_mark &&
           group->last_at < group->frames.used &&
           coalesce_replaces(frame, buf_rest(&group->frames, group->last_at));
}

static void
group_add(struct store *store, struct group *group,
          const struct log_frame *frame)
{
    struct buf *frames = &group->frames;

    if (replaces_last(group, frame)) frames->used = group->last_at;
    if (UNLIKELY(frames->used > COALESCE_FROM + 2 * group->coalesced)) {
        coalesce_frames(store, frames, group->last_mark);
        group->coalesced = frames->used;
    }
    if (frames->used + frame->payload.size > GROUP_MOST && !group->is_marked)
        append_group(store, group);
    group->last_at = frames->used;
    group->last_slot = frame->slot;
    wire_put_u16(frames, frame->slot);
    wire_put_u8(frames, frame->kind);
    wire_put_u8(frames, frame->flags);
    wire_put_u32(frames, (uint32_t)frame->payload.size);
    buf_must_add(frames, frame->payload.data, frame->payload.size);
}

uint64_t
journal_append(struct store *store, const struct log_frame *frame)
{
    struct journal *journal = journal_of(store);
    struct group *group = NULL;

    if (atomic_load_explicit(&journal->exceptions, memory_order_relaxed) > 0) {
        if (UNLIKELY(journal->is_muted[frame->slot])) return 0;
        group = journal->groups[frame->slot];
    }
    if (group == NULL) {
        order_before_logging(store);
        return log_append(journal->log, frame, &frame->slot, 1);
    }
    group_add(store, group, frame);
    return 0;
}

static uint64_t
first_place(const struct store *store)
{
    return log_first(journal_of(store)->log);
}

void
journal_group_begin(struct store *store, const uint16_t *slots, uint32_t count)
{
    struct group *group;
    uint32_t i;

    if (journal_of(store) == NULL || count == 0) return;
    group = mem_must_zero(sizeof(*group));
    journal_of(store)->exceptions++;
    group->slots = slots;
    group->slot_count = count;
    for (i = 0; i < count; i++) {
        ASSERT(journal_of(store)->groups[slots[i]] == NULL);
        journal_of(store)->groups[slots[i]] = group;
    }
}

static struct group *
detach_group(struct store *store, const uint16_t *slots, uint32_t count)
{
    struct journal *journal = journal_of(store);
    struct group *group;
    uint32_t i;

    if (journal == NULL || count == 0) return NULL;
    group = journal->groups[slots[0]];
    if (group == NULL) return NULL; /* the log was opened in between */
    for (i = 0; i < count; i++)
        journal->groups[slots[i]] = NULL;
    journal->exceptions--;
    return group;
}

void
journal_group_end(struct store *store, const uint16_t *slots, uint32_t count)
{
    struct group *group = detach_group(store, slots, count);

    if (group == NULL) return;
    append_group(store, group);
    buf_deinit(&group->frames);
    mem_free(group);
}

static struct group *
group_of(const struct store *store, uint32_t slot)
{
    return journal_of(store) != NULL ? journal_of(store)->groups[slot] : NULL;
}

void
journal_group_extend(struct store *store, uint32_t member, uint32_t slot)
{
    struct group *group = group_of(store, member);

    if (group == NULL) return;
    journal_of(store)->groups[slot] = group;
    group->slot_count++;
}

size_t
journal_group_mark(const struct store *store, uint32_t member)
{
    struct group *group = group_of(store, member);

    if (group == NULL) return 0;
    group->is_marked = true;
    group->last_mark = group->frames.used;
    return group->frames.used;
}

size_t
journal_group_bytes(const struct store *store, uint32_t member)
{
    const struct group *group = group_of(store, member);

    return group != NULL ? group->frames.used : 0;
}

void
journal_group_discard(struct store *store, uint32_t member, size_t mark)
{
    struct group *group = group_of(store, member);

    if (group != NULL) group->frames.used = group->last_mark = mark;
}

void
journal_mute(struct store *store, uint32_t slot, bool is_muted)
{
    struct journal *journal = journal_of(store);

    if (journal == NULL || journal->is_muted[slot] == is_muted) return;
    journal->is_muted[slot] = is_muted;
    journal->exceptions += is_muted ? 1 : UINT32_MAX;
}

/* ---- collections ---- */

static void
put_key(struct buf *out, uint32_t db, struct bytes name)
{
    wire_put_u8(out, (uint8_t)db);
    wire_put_bytes(out, name);
}

uint64_t
journal_piece(struct store *store, const struct store_key *key,
              struct piece_log *pieces, const struct collection *first,
              struct bytes operations, uint8_t flags)
{
    struct log_frame frame = {
        .slot = (uint16_t)key->slot, .kind = JOURNAL_PIECE, .flags = flags};
    struct buf payload = {0};
    uint64_t place;
    size_t lead;

    if (pieces->count == 0) {
        pieces->id = atomic_fetch_add(&journal_of(store)->next_id, 1);
    }
    buf_must_reserve(&payload, key->name.size + operations.size + 96);
    put_key(&payload, key->db, key->name);
    wire_put_u64(&payload, pieces->id);
    wire_put_u32(&payload, pieces->count);
    lead = payload.used;
    if (first != NULL) image_write_header(first, &payload);
    wire_put_raw(&payload, operations);
    frame.payload = buf_bytes(&payload);
    /* A preload's elements change no key, and need their place now. */
    place = flags == JOURNAL_IS_PRELOADED
                ? log_append(journal_log(store), &frame, &frame.slot, 1)
                : journal_append(store, &frame);
    if (pieces->list != NULL)
        cold_pieces_add(pieces->list, place + lead, buf_rest(&payload, lead));
    buf_deinit(&payload);
    if (pieces->count++ == 0 || place == 0) pieces->first_place = place;
    return pieces->first_place;
}

struct relog *
journal_relog(const struct store *store)
{
    return store->observer != NULL ? &journal_of(store)->relog : NULL;
}

void
journal_end_relog(struct relog *relog)
{
    if (!relog->is_active) return;
    atomic_store(&relog->snapshot.pool->anchored, NULL);
    layout_deinit(&relog->snapshot);
    buf_deinit(&relog->name);
    buf_deinit(&relog->list);
    buf_deinit(&relog->cold);
    relog->is_active = false;
}

static void
on_preload(struct store *store, struct preload *preload,
           struct bytes operations)
{
    struct piece_log *pieces = &preload->logged;
    bool is_first = preload->rank == 0 && operations.size > 0;

    /* Recovery keeps even an incomplete one until it reads the drop. */
    if (operations.size == 0 ? pieces->count == 0
                             : !is_first && pieces->first_place == 0)
        return;
    if (!log_has_room(journal_log(store),
                      operations.size + preload->name.used + 128)) {
        pieces->first_place = 0;
        return;
    }
    (void)journal_piece(store, &preload->key, pieces,
                        is_first ? &preload->collection : NULL, operations,
                        JOURNAL_IS_PRELOADED |
                            (operations.size == 0 ? JOURNAL_IS_LAST : 0));
}

/* Return the place of the first piece. */
static uint64_t
append_image(struct store *store, uint32_t slot, const struct object *object)
{
    struct collection *collection = object_indirect(object).collection;
    const struct store_key key = {
        .name = object_key(object), .slot = slot, .db = object_db(object)};
    enum image_progress progress;
    struct buf piece = {0}, list = {0};
    struct piece_log pieces = {.list = store->tier != NULL ? &list : NULL};
    uint64_t position = 0;

    layout_drop_logged(collection);
    if (journal_of(store)->is_muted[slot]) return 0;
    if (preload_take_logged(store, &key, collection, &pieces)) {
        uint64_t place = pieces.first_place;

        (void)journal_piece(store, &key, &pieces, collection, bytes_of(NULL, 0),
                            JOURNAL_IS_PRELOADED | JOURNAL_IS_LAST);
        return place;
    }
    do {
        piece.used = 0;
        progress =
            image_write(collection, &position, JOURNAL_PIECE_BYTES, &piece);
        ASSERT(progress != IMAGE_NO_MEMORY); /* as for any other frame */
        (void)journal_piece(
            store, &key, &pieces, pieces.count == 0 ? collection : NULL,
            buf_bytes(&piece), progress == IMAGE_DONE ? JOURNAL_IS_LAST : 0);
    } while (progress == IMAGE_MORE);
    if (pieces.first_place != 0) cold_note_image(collection, buf_bytes(&list));
    buf_deinit(&piece);
    buf_deinit(&list);
    return pieces.first_place;
}

static void
on_change(struct store *store, uint32_t slot, const struct object *object,
          struct bytes change_set)
{
    struct log_frame frame = {.slot = (uint16_t)slot, .kind = JOURNAL_CHANGE};
    struct bytes name = object_key(object);
    size_t size = name.size + change_set.size + 16;
    char small[KEY_SMALL];
    struct buf payload = {small, 0, sizeof(small)};
    uint64_t place;

    if (size > sizeof(small)) payload = (struct buf){mem_must(size), 0, size};
    put_key(&payload, object_db(object), name);
    wire_put_raw(&payload, change_set);
    frame.payload = buf_bytes(&payload);
    place = journal_append(store, &frame);
    if (store->tier == NULL) place = 0;
    cold_note_change(object_indirect(object).collection,
                     place != 0 ? place + payload.used - change_set.size : 0,
                     change_set);
    if (size > sizeof(small)) buf_deinit(&payload);
}

/* ---- observer callbacks ---- */

static uint64_t
append_object(struct store *store, uint32_t slot, const struct object *object)
{
    const struct log_frame frame = {
        .slot = (uint16_t)slot,
        .kind = JOURNAL_OBJECT,
        .payload = bytes_of(object, object_bytes(object)),
    };

    return journal_append(store, &frame);
}

/* A damaged value is logged as it is, and recovery rejects it. */
static NOINLINE uint64_t
append_plain(struct store *store, uint32_t slot, const struct object *object)
{
    struct object *plain = mem_must(codec_plain_bytes(object));
    uint64_t place = append_object(
        store, slot,
        codec_expand(store->compression.dictionaries, object, plain) ? plain
                                                                     : object);

    mem_free(plain);
    return place;
}

static void
on_write(struct store *store, uint32_t slot, struct object *object)
{
    uint64_t place;

    if (UNLIKELY(object_is_indirect(object))) {
        place = append_image(store, slot, object);
    } else if (codec_is_logged_plain(object)) {
        place = append_plain(store, slot, object);
    } else {
        place = append_object(store, slot, object);
    }
    if (object->flags & OBJECT_PLACED)
        memcpy(object_place_at(object), &place, 8);
}

/* A frame of `lead` bytes and a key. */
static void
append_key(struct store *store, struct log_frame *frame, struct bytes lead,
           const struct object *object)
{
    struct bytes key = object_key(object);
    char small[KEY_SMALL], *out = small;
    size_t size = lead.size + 1 + key.size;

    if (size > sizeof(small)) out = mem_must(size);
    memcpy(out, lead.data, lead.size);
    out[lead.size] = (char)object_db(object);
    memcpy(out + lead.size + 1, key.data, key.size);
    frame->payload = bytes_of(out, size);
    (void)journal_append(store, frame);
    frame->payload = bytes_of(NULL, 0);
    if (out != small) mem_free(out);
}

static void
on_expiry(struct store *store, uint32_t slot, struct object *object,
          uint64_t before)
{
    struct log_frame frame = {.slot = (uint16_t)slot, .kind = JOURNAL_EXPIRY};
    char lead[JOURNAL_EXPIRY_LEAD];

    if (object_value(object).size < EXPIRY_LEAST &&
        object_is_readable(object)) {
        on_write(store, slot, object);
        return;
    }
    bytes_put_little(lead, (uint64_t)object_expiry_ms(object), 8);
    bytes_put_little(lead + 8, object_expiry_stamp(object).bits, 8);
    bytes_put_little(lead + 16, before, 8);
    append_key(store, &frame, bytes_of(lead, sizeof(lead)), object);
}

static void
on_remove(struct store *store, uint32_t slot, const struct object *object,
          bool is_evicted)
{
    struct log_frame frame = {.slot = (uint16_t)slot,
                              .kind = JOURNAL_GONE,
                              .flags = is_evicted ? JOURNAL_IS_EVICTED : 0};
    char lead[8];

    bytes_put_little(lead, object_newest(object).bits, 8);
    append_key(store, &frame, bytes_of(lead, sizeof(lead)), object);
}

static void
append_stamp(struct store *store, uint32_t slot, enum journal_kind kind,
             struct stamp stamp, int32_t db)
{
    char out[10];
    struct log_frame frame = {.slot = (uint16_t)slot, .kind = (uint8_t)kind};

    bytes_put_little(out, stamp.bits, 8);
    frame.payload = bytes_of(out, 8);
    if (kind == JOURNAL_FLOOR)
        frame.payload.size += journal_write_dbs(out + 8, db);
    (void)journal_append(store, &frame);
}

static void
on_floor(struct store *store, uint32_t slot, int32_t db, struct stamp floor)
{
    append_stamp(store, slot, JOURNAL_FLOOR, floor, db);
}

static void
on_evicted_through(struct store *store, uint32_t slot, struct stamp stamp)
{
    append_stamp(store, slot, JOURNAL_EVICTED, stamp, -1);
}

static void
on_forgotten_through(struct store *store, uint32_t slot, struct stamp stamp)
{
    struct stamp shed = shed_through(store, slot);
    struct log_frame frame = {.slot = (uint16_t)slot,
                              .kind = JOURNAL_FORGOTTEN};
    char out[16];

    bytes_put_little(out, stamp.bits, 8);
    bytes_put_little(out + 8, shed.bits, 8);
    frame.payload = bytes_of(out, shed.bits != 0 ? 16 : 8);
    (void)journal_append(store, &frame);
}

static void
on_wipe(struct store *store, uint32_t slot, int32_t db)
{
    char out[2];
    size_t size = journal_write_dbs(out, db);
    const struct log_frame frame = {.slot = (uint16_t)slot,
                                    .kind = JOURNAL_WIPE,
                                    .payload = bytes_of(out, size)};

    (void)journal_append(store, &frame);
}

bool
journal_is_long_copy(const struct object *object)
{
    enum { AT_ONCE = 256 * 1024 };

    return object_external_bytes(object) > AT_ONCE &&
           !cold_has_changes(object) &&
           cold_pieces_count(cold_pieces(object)) > 1;
}

bool
journal_has_room(const struct store *store, const struct object *object)
{
    uint64_t size =
        LOG_FRAME_BYTES + object_bytes(object) + object_external_bytes(object);

    if (object_is_cold_collection(object) && journal_is_long_copy(object)) {
        size = LOG_FRAME_BYTES + object_bytes(object) +
               cold_pieces_at(cold_pieces(object), 0).bytes;
    } else if (codec_is_used(object)) {
        size = LOG_FRAME_BYTES + codec_logged_bytes(object);
    } else if (object_is_stub(object)) {
        size -= object_external_bytes(object);
    } else if (object_is_indirect(object)) {
        size += min_u64(image_bytes(object_indirect(object).collection),
                        JOURNAL_PIECE_BYTES);
    }
    return size <= ROOM_LEAST || log_has_room(journal_of(store)->log, size);
}

/* ---- attaching ---- */

static void
free_journal(struct store_observer *observer)
{
    struct journal *journal = (struct journal *)observer;

    journal_end_relog(&journal->relog);
    mem_free(journal->groups);
    mem_free(journal->is_muted);
    mem_free(journal);
}

static const struct store_observer OBSERVER = {
    .write = on_write,
    .change = on_change,
    .preload = on_preload,
    .expiry = on_expiry,
    .remove = on_remove,
    .wipe = on_wipe,
    .floor = on_floor,
    .evicted_through = on_evicted_through,
    .forgotten_through = on_forgotten_through,
    .first_place = first_place,
    .free = free_journal,
};

void
journal_attach(struct store *store, struct log *log)
{
    struct store_observer *observer = NULL, *old;

    if (log != NULL) {
        struct journal *journal = mem_must_zero(sizeof(*journal));

        journal->observer = OBSERVER;
        journal->log = log;
        journal->next_id = log_here(log);
        journal->groups =
            mem_must_zero(store->slot_count * sizeof(struct group *));
        journal->is_muted = mem_must_zero(store->slot_count);
        observer = &journal->observer;
    }
    store_lock_all(store);
    for (uint32_t slot = 0; slot < store->slot_count; slot++)
        preload_lose_logged(store, slot, UINT64_MAX);
    old = store->observer;
    store->observer = observer;
    if (log != NULL) store->keeps_places = true;
    store_unlock_all(store);
    if (old != NULL) old->free(old);
    if (log != NULL) store_tier_retry(store); /* changed values needed a log */
}
